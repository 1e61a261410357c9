//! Starts stored async and class workers.

use stored_programs::Sources;
use vm::Program;

use crate::side_effects::case::Case;

const PRELUDE: &str = "const ask = (name, options) => call(Bank, name, { timeout: 50, ...options }), \
    thrice = f => attempt(f, { retry: { attempts: 3, backoff: 20, unless: () => false } }), \
    failOnce = (() => { let calls = 0; return () => { if (calls++ === 0) throw new Error('once'); }; })();";

/// Only the scripts that call it get this, because `fetch` triples the size of a program.
const POST: &str = "const post = (name, options) => fetch('https://a.example/', { method: 'POST', body: name, ...options });";

fn program(text: &str) -> Program {
    Sources::script("s.js", text).program("side-effects")
}

impl Case {
    /// Starts `act(definition)`, which is on line 2 of its script.
    pub(crate) fn of(definition: &str, reactions: &str) -> Case {
        Case::with("", definition, reactions)
    }

    /// Like `of`, for a script that starts with `top`.
    pub(crate) fn with(top: &str, definition: &str, reactions: &str) -> Case {
        let post = if definition.contains("post") {
            POST
        } else {
            ""
        };
        let text = format!("{top}{PRELUDE}{post}\nexport const Root = act({definition});");
        Case::new(&text, program, reactions)
    }

    pub(crate) fn start(body: &str, reactions: &str) -> Case {
        Case::of(&format!("async self => {{ {body} }}"), reactions)
    }
}

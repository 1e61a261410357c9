//! The global names of the script API, and hints for names that must come from a parameter.

use crate::functions::Names;
use crate::syntax::HELPERS;

/// The global functions of the script API.
pub(super) const AMBIENT: &[&str] = &[
    "act",
    "sequence",
    "send",
    "waitFor",
    "when",
    "whenState",
    "withState",
    "modifyState",
    "whileLoop",
    "spawn",
    "kill",
    "delay",
    "noop",
    "readState",
    "computeState",
    "worker",
    "sender",
    "call",
    "reply",
    "attempt",
    "parallel",
    "race",
    "forEach",
    "saga",
    "compensate",
    "reactive",
    "stateOf",
    "effect",
    "clock",
    "waitForValue",
    "cancel",
];

/// Resolves script API names for the bytecode compiler.
pub(super) struct ScriptApi(pub(super) &'static [&'static str]);

impl Names for ScriptApi {
    fn is_ambient(&self, name: &str) -> bool {
        self.0.contains(&name)
    }

    fn all(&self) -> &[&str] {
        self.0
    }

    fn hint(&self, name: &str) -> Option<String> {
        if HELPERS.contains(&name) {
            return Some(format!(
                "destructure it from the worker function's second parameter: `act((self, {{ {name} }}) => …)`"
            ));
        }
        if name == "step" {
            return Some(
                "`step` needs edition 2: start the script with `\"use edition 2\";`".to_owned(),
            );
        }
        if name == "get" {
            return Some(
                "declare it as the reactive function's first parameter: `reactive((get, user) => …)`"
                    .to_owned(),
            );
        }
        if name == "done" {
            return Some(
                "destructure it from the parameter of the sequence's function: `sequence(({ done }) => […])`"
                    .to_owned(),
            );
        }
        (name == "self").then(|| {
            "declare it as the worker function's first parameter: `act(self => …)`".to_owned()
        })
    }
}

//! Tests the calls of stored programs of editions 1 and 2.

mod attempts;
mod forks;
mod one_way;
mod timeouts;
mod values;
mod webhooks;

use stored_programs::Sources;

use super::*;

fn program(edition: u32, script: &str, semantics: Semantics) -> Program {
    let text = format!("'use edition {edition}';\n{script}");
    Sources::script("test.js", &text)
        .for_semantics(semantics)
        .program("calls")
}

impl World {
    fn stored(edition: u32, script: &str, respond: Respond) -> World {
        World::stored_under(vm::semantics::LATEST, &[(edition, script)], respond)
    }

    /// Deploys each script as its own program of an edition. The last one has `Main`.
    fn stored_under(semantics: Semantics, scripts: &[(u32, &str)], respond: Respond) -> World {
        let programs = scripts
            .iter()
            .map(|(edition, script)| program(*edition, script, semantics));
        World::with(semantics, programs.collect(), respond)
    }
}

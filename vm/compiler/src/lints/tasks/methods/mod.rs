//! Reports the methods of workflows and actors whose work can be lost.

mod classes;
mod paths;
mod unfinished;

use vm::source::diagnostic::Diagnostic;

use super::script::Script;
pub(super) use classes::methods;

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut lints = Vec::new();
    for (&body, worker) in &script.bodies {
        let Some(handlers) = &worker.handlers else {
            continue;
        };
        let methods = methods(script, body);
        if !worker.is_daemon {
            lints.extend(unfinished::check(script, &methods, handlers));
        }
    }
    lints
}

//! Reports the code that expects a failure to go elsewhere than it does.

mod calls;
mod error_classes;
mod late_catches;

use oxc_ast::ast::CallExpression;
use vm::source::diagnostic::Diagnostic;

use super::script::Script;
use calls::receiver;

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut found = late_catches::check(script);
    found.extend(error_classes::check(script));
    found
}

/// Returns whether a call waits for the answer to a request.
pub(super) fn is_request<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    receiver(script, call).is_some()
}

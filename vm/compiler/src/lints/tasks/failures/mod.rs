//! Reports the code of edition 3 that expects a failure to go elsewhere than it does.

mod calls;
mod late_catches;
mod suspending_throws;

use oxc_ast::ast::CallExpression;
use vm::source::diagnostic::Diagnostic;

use super::script::Script;
use calls::{Receiver, receiver};

pub(super) fn check(script: &Script<'_, '_, '_>, resends_requests: bool) -> Vec<Diagnostic> {
    let mut lints = suspending_throws::check(script, resends_requests);
    if resends_requests {
        lints.extend(late_catches::check(script));
    }
    lints
}

/// Returns whether the `retries` of the manifest matter to a file.
pub(super) fn has_retries(script: &Script<'_, '_, '_>) -> bool {
    script.calls.iter().any(|call| {
        matches!(script.callee(call), Some("step" | "service"))
            || receiver(script, call).is_some_and(Receiver::is_retried)
    })
}

/// Returns whether a call waits for the answer to a request.
pub(super) fn is_request<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    receiver(script, call).is_some()
}

//! Reports requests that succeed, and are then sent again because something after them fails and is retried.

use oxc_ast::AstKind;
use oxc_ast::ast::CallExpression;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{Retry, RetryKind, reached};
use super::requests::request;
use super::script::{Script, argument, method};

pub(super) fn check(script: &Script<'_, '_, '_>, retries: &[Retry]) -> Vec<Diagnostic> {
    let mut lints = Vec::new();
    for retry in retries {
        let calls = reached(script, retry.body, |call| {
            matches!(script.callee(call), Some("saga" | "step"))
        });
        for (at, &call) in calls.iter().enumerate() {
            let is_followed = || may_fail_after(script, call, &calls[at + 1..], retry.body);
            lints.extend(match retry.kind {
                RetryKind::Loop => in_loop(script, call)
                    .filter(|_| is_followed() || is_step_before_throw(script, call, retry.body)),
                RetryKind::Attempt if !script.program.edition.never_guesses_keys() => {
                    request(script, call)
                        .filter(|request| request.has_effect && request.route.is_worker())
                        .filter(|request| request.route.has_timeout || is_followed())
                        .map(|request| worker_lint(call, &request.route.name))
                }
                RetryKind::Attempt | RetryKind::Step => None,
            });
        }
    }
    lints
}

fn in_loop<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> Option<Diagnostic> {
    let is_repeated = match request(script, call) {
        Some(request) => {
            request.has_effect && !(request.route.is_service() && request.route.may_have_key)
        }
        None => {
            script.callee(call) == Some("step") && script.given(argument(call, 2), "key").is_none()
        }
    };
    is_repeated.then(|| {
        let message = "if this succeeds and a later call fails, the loop performs it again";
        Diagnostic::lint(codes::REPEATED_EFFECT, call.span.into(), message).with_hint(
            "replace the loop with `attempt(…, { retry })`, or retry each call separately",
        )
    })
}

/// Unlike a plain request, whose reply a `throw` often checks, a step that has returned has succeeded.
fn is_step_before_throw<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
    body: Span,
) -> bool {
    let mut throws = script
        .nodes()
        .iter()
        .filter_map(|node| node.kind().as_throw_statement());
    script.callee(call) == Some("step")
        && throws
            .any(|throw| body.contains_inclusive(throw.span) && throw.span.start >= call.span.end)
}

/// Describes a request to a worker that `attempt` repeats in edition 1.
pub(super) fn worker_lint(call: &CallExpression<'_>, worker: &str) -> Diagnostic {
    let message = format!("each try of `attempt` makes `{worker}` do this again");
    let hint = "move it out of the `attempt`, or use edition 2, which performs it once";
    Diagnostic::lint(codes::REPEATED_EFFECT, call.span.into(), message).with_hint(hint)
}

/// Returns whether `body` can fail after `call` has succeeded. `later` are the calls that follow it.
pub(super) fn may_fail_after<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
    later: &[&'a CallExpression<'a>],
    body: Span,
) -> bool {
    let may_fail = |call| {
        matches!(script.callee(call), Some("step" | "saga"))
            || request(script, call).is_some_and(|request| !request.route.is_one_way)
    };
    let around = || {
        script
            .nodes()
            .ancestor_kinds(call.node_id.get())
            .take_while(|kind| kind.span() != body)
    };
    let is_repeated = around().any(|kind| match kind {
        AstKind::CallExpression(outer) => {
            script.callee(outer) == Some("forEach") || matches!(method(outer), Some((_, "map")))
        }
        kind => matches!(kind, AstKind::ForOfStatement(_)),
    });
    let is_alternative = |other: Span| {
        around().any(|kind| {
            let (taken, whole) = match kind {
                AstKind::IfStatement(choice) => (choice.consequent.span(), choice.span),
                AstKind::ConditionalExpression(choice) => (choice.consequent.span(), choice.span),
                AstKind::SwitchCase(case) => (
                    case.span,
                    script.nodes().parent_kind(case.node_id.get()).span(),
                ),
                AstKind::ReturnStatement(exit) if body.contains_inclusive(exit.span) => {
                    (exit.span, body)
                }
                _ => return false,
            };
            taken.contains_inclusive(call.span)
                && whole.contains_inclusive(other)
                && !taken.contains_inclusive(other)
        })
    };
    // A call among the arguments has already ended.
    let mut later = later
        .iter()
        .filter(|other| !call.span.contains_inclusive(other.span));
    (is_repeated && may_fail(call))
        || later.any(|other| may_fail(other) && !is_alternative(other.span))
}

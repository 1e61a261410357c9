//! Reports timeouts after which a retry in edition 1 repeats a side effect, or does not run at all.

use oxc_ast::AstKind;
use oxc_ast::ast::CallExpression;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{Retry, RetryKind, reached};
use super::requests::{remote, request};
use super::script::{Script, argument, method};

pub(super) fn check(script: &Script<'_, '_, '_>, retries: &[Retry]) -> Vec<Diagnostic> {
    let mut lints = Vec::new();
    if !script.program.edition.aborts_timed_out_attempts() {
        lints.extend(
            script
                .calls
                .iter()
                .filter_map(|call| joined_retry(script, call)),
        );
    }
    if !script.program.edition.never_guesses_keys() {
        let loops = retries.iter().filter(|retry| retry.kind == RetryKind::Loop);
        lints.extend(loops.flat_map(|retry| wrapped_calls(script, retry.body)));
    }
    lints
}

/// Reports `timeout` with `retry` where the options are passed, so that a stub is reported once.
fn joined_retry<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let (route, options) = match script.callee(call)? {
        "call" => request(script, call).map(|request| (request.route, request.options))?,
        _ => remote(script, call)?,
    };
    script.given(options, "retry")?;
    let is_external = route.is_service() && !matches!(route.name.as_str(), "Http" | "Log" | "Bus");
    (is_external && route.has_timeout).then(|| {
        let message = format!("a retry after this timeout does not restart a handler of `{}` that hangs", route.name);
        Diagnostic::lint(codes::RETRY_JOINS_ATTEMPT, call.span.into(), message)
            .with_hint("use edition 2, where a timeout aborts its attempt, or limit the time inside the service")
    })
}

/// Reports the requests in a retry loop that a hand-written timeout abandons.
fn wrapped_calls(script: &Script<'_, '_, '_>, body: Span) -> Vec<Diagnostic> {
    let mut wrapped = Vec::new();
    for call in reached(script, body, |_| false) {
        wrapped.extend(timed_promise(script, call));
        let Some(function) = script.function(&call.callee) else {
            continue;
        };
        let inside = script.calls_in(script.nodes().kind(function).span());
        if inside
            .iter()
            .any(|inner| timed_promise(script, inner).is_some())
        {
            let arguments = (0..call.arguments.len()).filter_map(|at| argument(call, at));
            let spans = arguments.map(|value| script.value(value).span());
            // A promise from before the loop is awaited again, not requested again.
            wrapped.extend(spans.filter(|span| {
                body.contains_inclusive(*span) || call.span.contains_inclusive(*span)
            }));
        }
    }
    let calls = wrapped
        .into_iter()
        .flat_map(|code| reached(script, code, |_| false));
    let requests = calls.filter_map(|call| request(script, call));
    let repeated = requests.filter(|request| {
        request.has_effect && request.route.is_service() && !request.route.may_have_key
    });
    repeated.map(|request| {
        let message = "after the hand-written timeout, the loop sends this request again with a new idempotency key";
        Diagnostic::lint(codes::REPEATED_EFFECT, request.call.span.into(), message)
            .with_hint("use the `timeout` option of the call, or `step` with `timeout` and `retry` in edition 2")
    }).collect()
}

/// If a call starts a timer in a `new Promise` that also forwards another promise, returns that expression. A promise
/// with only a timer is used in `Promise.race`, whose losers Troupe tracks.
fn timed_promise<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> Option<Span> {
    let own_listeners = match script.callee(call)? {
        "setTimeout" => 0,
        "sleep" => 1,
        _ => return None,
    };
    let promise = script
        .nodes()
        .ancestor_kinds(call.node_id.get())
        .find_map(AstKind::as_new_expression)?;
    let listeners = script
        .calls_in(promise.span)
        .iter()
        .filter(|inner| matches!(method(inner), Some((_, "then"))));
    let executor = script.function(promise.arguments.first()?.as_expression()?)?;
    let forwards =
        listeners.count() > own_listeners || (own_listeners == 0 && script.is_async(executor));
    (forwards && script.global(&promise.callee) == Some("Promise")).then_some(promise.span)
}

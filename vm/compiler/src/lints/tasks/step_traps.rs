//! Reports the uses of steps and idempotency keys that can repeat or lose a side effect without an error.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{callback, is_in_step, reached};
use super::script::{Script, argument};

const PORT: &str = "port the worker to edition 3";

fn is_random(call: &CallExpression<'_>) -> bool {
    let names = [
        "randomUUID",
        "getRandomValues",
        "randomBytes",
        "uuid",
        "uuidv4",
        "v4",
        "nanoid",
    ];
    call.callee_name().is_some_and(|name| names.contains(&name))
}

/// Iterates over the properties whose lower-case names have one of `parts`, each with its value.
fn properties<'a>(
    script: &Script<'_, '_, 'a>,
    parts: &[&str],
) -> Vec<(oxc_span::Span, &'a Expression<'a>)> {
    let found = script.nodes().iter().filter_map(|node| {
        let property = node.kind().as_object_property()?;
        let name = property.key.static_name()?.to_ascii_lowercase();
        (parts.iter().any(|part| name.contains(part)))
            .then(|| (property.span, script.value(&property.value)))
    });
    found.collect()
}

/// A restored run draws another value. In edition 2, one that a step draws is replaced with the step's key.
pub(super) fn random_keys(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let lints = properties(script, &["idempoten"]).into_iter().filter_map(|(span, value)| {
        let mut calls = script.calls_in(value.span()).iter();
        let call = calls.find(|call| is_random(call))?;
        let message = "this idempotency key is random, so a run that is restored from a backup sends another";
        let hint = "remove it, because Troupe adds a stable one, or derive it from an id of your own";
        (script.program.edition.records_steps() || !is_in_step(script, call))
            .then(|| Diagnostic::lint(codes::RANDOM_KEY, span.into(), message).with_hint(hint))
    });
    lints.collect()
}

/// Runs the checks of edition 2.
pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut lints = random_keys(script);
    for &call in &script.calls {
        match script.callee(call) {
            Some("saga") => lints.extend(inner_sagas(script, call)),
            Some("step") => {
                lints.extend(repeated_nonce(script, call));
                lints.extend(keyed_step(script, call));
            }
            _ => {}
        }
    }
    lints
}

fn inner_sagas<'a>(script: &Script<'_, '_, 'a>, outer: &'a CallExpression<'a>) -> Vec<Diagnostic> {
    // An `attempt` or a step around a saga makes it a unit of its own on purpose.
    let is_unit = |call| matches!(script.callee(call), Some("saga" | "step" | "attempt"));
    let calls = callback(script, outer, 0).map(|body| reached(script, body, is_unit));
    let inner = calls
        .into_iter()
        .flatten()
        .filter(|call| script.callee(call) == Some("saga"));
    let lint = |call: &CallExpression<'_>| {
        let message = "this saga discards its undos when it completes, so a later failure of the enclosing saga does not run them";
        Diagnostic::lint(codes::INNER_SAGA, call.callee.span().into(), message)
            .with_related(outer.callee.span().into(), "the enclosing saga")
            .with_hint(format!("remove the inner `saga`, or {PORT}"))
    };
    inner.map(lint).collect()
}

fn repeated_nonce<'a>(
    script: &Script<'_, '_, 'a>,
    step: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    script.given(argument(step, 2), "retry")?;
    let calls = reached(script, callback(script, step, 1)?, |_| false);
    let fresh = properties(script, &["nonce", "x-timestamp"]);
    let encrypts = calls
        .iter()
        .any(|call| matches!(call.callee_name(), Some("encrypt" | "createCipheriv")));
    let call = calls.iter().find(|call| {
        let is_sent = fresh
            .iter()
            .any(|(_, value)| value.span().contains_inclusive(call.span));
        is_random(call) && (encrypts || is_sent) || is_sent && call.callee_name() == Some("now")
    })?;
    let message =
        "each retry of the step gets the same value here, so it repeats a nonce or a timestamp";
    let hint = format!("retry in a loop that creates the value outside the step, or {PORT}");
    Some(Diagnostic::lint(codes::REPEATED_NONCE, call.span.into(), message).with_hint(hint))
}

fn keyed_step<'a>(script: &Script<'_, '_, 'a>, step: &'a CallExpression<'a>) -> Option<Diagnostic> {
    let key = script.given(argument(step, 2), "key")?;
    let class = script
        .worker_around(step.node_id.get())
        .is_some_and(|worker| worker.is_daemon);
    let mut functions = script.nodes().ancestor_kinds(step.node_id.get());
    let message = "this step stores no result, so a later message with the same key calls workers again, and repeats \
                   the requests whose key the receiver has forgotten";
    let hint = format!("record the handled keys in a field, or {PORT}, which stores the result");
    (class || functions.any(|kind| matches!(kind, AstKind::Class(_))))
        .then(|| Diagnostic::lint(codes::KEYED_STEP, key.span().into(), message).with_hint(hint))
}

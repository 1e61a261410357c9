//! Reports branches of `Promise.race` and `Promise.any` that continue to receive or call after they have lost.
//!
//! Only branches that are started inside the array are examined, because a promise in a variable can be awaited later.

use std::collections::BTreeMap;

use oxc_ast::ast::{CallExpression, Expression};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::{Script, argument, method};

/// A `receive` or a call.
#[derive(Clone, Copy)]
struct Wait {
    span: oxc_span::Span,
    is_receive: bool,
}

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    let mut waits = None;
    for &call in &script.calls {
        let (Some(("Promise", name @ ("race" | "any"))), Some(Expression::ArrayExpression(array))) =
            (script.global_method(call), argument(call, 0))
        else {
            continue;
        };
        if array.elements.len() < 2 {
            continue;
        }
        let waits = waits.get_or_insert_with(|| waits_by_function(script));
        for branch in array
            .elements
            .iter()
            .filter_map(|element| element.as_expression())
        {
            found.extend(hidden_wait(script, waits, branch).map(|wait| lint(name, branch, wait)));
        }
    }
    found
}

fn wait<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> Option<Wait> {
    let name = script.callee(call);
    let is_wait =
        matches!(name, Some("receive" | "call" | "fetch")) || script.is_waiting_stub_call(call);
    is_wait.then_some(Wait {
        span: call.span,
        is_receive: name == Some("receive"),
    })
}

/// Returns a wait for each function that has one, directly or through other functions of the file.
fn waits_by_function(script: &Script<'_, '_, '_>) -> BTreeMap<NodeId, Wait> {
    let mut callers: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
    let mut open = Vec::new();
    for &call in script.calls.iter().rev() {
        let Some(caller) = script.functions_around(call.node_id.get()).next() else {
            continue;
        };
        open.extend(wait(script, call).map(|wait| (caller, wait)));
        let callee = match script.callee(call) {
            Some("saga" | "attempt") => argument(call, 0),
            Some("forEach" | "step") => argument(call, 1),
            _ => Some(&call.callee),
        };
        if let Some(callee) = callee.and_then(|callee| script.function(callee)) {
            callers.entry(callee).or_default().push(caller);
        }
    }
    let mut waits = BTreeMap::new();
    while let Some((function, wait)) = open.pop() {
        waits.entry(function).or_insert(wait);
        let callers = callers.remove(&function).unwrap_or_default();
        open.extend(callers.into_iter().map(|caller| (caller, wait)));
    }
    waits
}

/// Returns a wait of a branch that is behind `then` or inside an async function, and so keeps its listener.
fn hidden_wait<'a>(
    script: &Script<'_, '_, 'a>,
    waits: &BTreeMap<NodeId, Wait>,
    mut branch: &'a Expression<'a>,
) -> Option<Wait> {
    let mut is_chained = false;
    while let Expression::CallExpression(call) = branch.get_inner_expression() {
        if let Some((promise, "then" | "catch" | "finally")) = method(call) {
            (branch, is_chained) = (promise, true);
            continue;
        }
        let function = script
            .function(&call.callee)
            .filter(|function| script.is_async(*function));
        let inside = function.and_then(|function| waits.get(&function).copied());
        return inside.or_else(|| wait(script, call).filter(|_| is_chained));
    }
    None
}

fn lint(combinator: &str, branch: &Expression<'_>, wait: Wait) -> Diagnostic {
    let label = if wait.is_receive {
        "this still takes a message"
    } else {
        "this call is not withdrawn"
    };
    let message = format!("this branch of `Promise.{combinator}` continues after it has lost");
    Diagnostic::lint(codes::LOSER_CONTINUES, branch.span().into(), message)
        .with_related(wait.span.into(), label)
        .with_hint("use `race([() => …, () => …])`, which cancels the losers, or the `timeout` option of the wait")
}

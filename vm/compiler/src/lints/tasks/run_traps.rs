//! Reports the async workers of edition 2 that can lose their input, or become unable to migrate.

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, Expression};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::{Script, Worker};

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let functions = script.bodies.iter().filter(|(_, it)| it.handlers.is_none());
    let lints = functions
        .flat_map(|(body, it)| [early_start(script, *body, it), endless_loop(script, *body)]);
    lints.flatten().collect()
}

/// Finds a property of `config` that is read without a check, in a worker to which messages are sent.
fn early_start(script: &Script<'_, '_, '_>, body: NodeId, worker: &Worker) -> Option<Diagnostic> {
    let nodes = script.nodes();
    let mut calls = script.calls_in(nodes.kind(body).span()).iter();
    calls.find(|call| worker.is_exported && script.callee(call) == Some("receive"))?;
    let parameters = match nodes.kind(body) {
        AstKind::Function(function) => &function.params,
        AstKind::ArrowFunctionExpression(function) => &function.params,
        _ => return None,
    };
    let BindingPattern::ObjectPattern(helpers) = &parameters.items.get(1)?.pattern else {
        return None;
    };
    let config = helpers
        .properties
        .iter()
        .find(|it| it.key.is_specific_static_name("config"))?;
    let BindingPattern::BindingIdentifier(config) = &config.value else {
        return None;
    };
    let first = script
        .semantic
        .scoping()
        .get_resolved_references(config.symbol_id.get()?)
        .next()?;
    let read = nodes
        .parent_kind(first.node_id())
        .as_static_member_expression()?;
    let message = "a message that arrives before the start begins a run in which `config` is undefined, and the start then attaches to that run";
    let hint = "send messages with `?start=never`, or port the worker to edition 3, in which they wait for the start";
    (!read.optional)
        .then(|| Diagnostic::lint(codes::EARLY_START, read.span.into(), message).with_hint(hint))
}

/// Finds a loop of steps that has no exit, in a worker that never calls `upgrade`.
fn endless_loop(script: &Script<'_, '_, '_>, body: NodeId) -> Option<Diagnostic> {
    let nodes = script.nodes();
    let own = |node: NodeId| script.functions_around(node).next() == Some(body);
    let is_true =
        |test: &Expression<'_>| matches!(test, Expression::BooleanLiteral(it) if it.value);
    let span = nodes.iter().find_map(|node| match node.kind() {
        AstKind::ForStatement(it) if it.test.is_none() && own(node.id()) => Some(it.span),
        AstKind::WhileStatement(it) if is_true(&it.test) && own(node.id()) => Some(it.span),
        _ => None,
    })?;
    let has_exit = nodes.iter().any(|node| {
        matches!(
            node.kind(),
            AstKind::BreakStatement(_) | AstKind::ReturnStatement(_)
        ) && span.contains_inclusive(node.kind().span())
            && own(node.id())
    });
    let calls = |name| {
        script
            .calls_in(span)
            .iter()
            .any(|call| script.callee(call) == Some(name))
    };
    let message = "once this loop has outgrown its history, no change of its code can be migrated without `--accept history`";
    let hint = "import `upgrade` from \"troupe\", and begin each round with `await upgrade()`";
    let keyword = oxc_span::Span::sized(span.start, 3);
    (!has_exit && calls("step") && !calls("upgrade"))
        .then(|| Diagnostic::lint(codes::ENDLESS_HISTORY, keyword.into(), message).with_hint(hint))
}

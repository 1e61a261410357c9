//! Reports a plain error that an actor's method throws after a request. It counts as a bug, and stops the whole actor.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, Statement, ThrowStatement};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::calls::{Receiver, receiver};
use crate::lints::tasks::flow::reached;
use crate::lints::tasks::script::Script;

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let suspends = |call| match receiver(script, call) {
        Some(Receiver::Server { is_write }) => is_write,
        other => other.is_some(),
    };
    let lints = script.nodes().iter().filter_map(|node| {
        let throw = node.kind().as_throw_statement()?;
        let class = plain_error(script, throw)?;
        let method = method_left_by(script, throw)?;
        let before = Span::new(script.nodes().kind(method).span().start, throw.span.start);
        let request = script.calls_in(before).iter().find(|call| {
            can_precede(script, call, throw)
                && reached(script, call.span, |_| false)
                    .into_iter()
                    .any(suspends)
        })?;
        let message =
            "after a request, this error suspends the actor instead of reaching the caller";
        let lint = Diagnostic::lint(codes::SUSPENDING_THROW, class.into(), message)
            .with_related(request.span.into(), "the request")
            .with_hint("to refuse the call, throw a `FinalError`, which \"troupe\" exports");
        Some(lint)
    });
    lints.collect()
}

/// Returns the span of the class in `throw new Error(message)`. An error with a `cause` has the kind of that cause.
fn plain_error<'a>(script: &Script<'_, '_, 'a>, throw: &'a ThrowStatement<'a>) -> Option<Span> {
    let Expression::NewExpression(new) = throw.argument.get_inner_expression() else {
        return None;
    };
    let is_plain = matches!(
        script.global(&new.callee)?,
        "Error" | "RangeError" | "TypeError"
    );
    (is_plain && new.arguments.len() < 2).then(|| new.callee.span())
}

/// Returns the function of the actor's public method that the error leaves, unless a `catch` takes it.
fn method_left_by(script: &Script<'_, '_, '_>, throw: &ThrowStatement<'_>) -> Option<NodeId> {
    let nodes = script.nodes();
    let function =
        nodes
            .ancestor_ids(throw.node_id.get())
            .find(|node| match nodes.kind(*node) {
                AstKind::TryStatement(it) => {
                    it.handler.is_some() && it.block.span.contains_inclusive(throw.span)
                }
                kind => kind.is_function_like(),
            })?;
    let method = nodes.parent_kind(function).as_method_definition()?;
    let name = method.key.static_name()?;
    let actor = script.worker_around(function).filter(|it| it.is_daemon)?;
    actor
        .handlers
        .as_ref()?
        .iter()
        .any(|it| *it == name)
        .then_some(function)
}

/// Returns whether a call that is written before a `throw` of the same function can also run before it.
fn can_precede(
    script: &Script<'_, '_, '_>,
    call: &CallExpression<'_>,
    throw: &ThrowStatement<'_>,
) -> bool {
    let exits = |last: Option<&Statement<'_>>| {
        matches!(
            last,
            Some(Statement::ReturnStatement(_) | Statement::ThrowStatement(_))
        )
    };
    let mut has_exited = false;
    for kind in script.nodes().ancestor_kinds(call.node_id.get()) {
        let is_common = kind.span().contains_inclusive(throw.span);
        match kind {
            AstKind::IfStatement(it) if is_common => {
                return it.test.span().contains_inclusive(call.span);
            }
            AstKind::SwitchStatement(it) if is_common => {
                return it.discriminant.span().contains_inclusive(call.span);
            }
            AstKind::TryStatement(_) if is_common => return true,
            _ if is_common => break,
            // The code after a function's definition does not follow its calls.
            _ if kind.is_function_like() => return false,
            AstKind::ReturnStatement(_) | AstKind::ThrowStatement(_) => has_exited = true,
            AstKind::BlockStatement(it) => has_exited |= exits(it.body.last()),
            AstKind::SwitchCase(it) => has_exited |= exits(it.consequent.last()),
            _ => {}
        }
    }
    !has_exited
}

//! Reports a `catch` inside a step that is written for transient failures, which it sees only after the last attempt.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    BinaryExpression, BinaryOperator, CallExpression, Expression, IfStatement, UnaryOperator,
};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::calls::{Receiver, receiver};
use crate::lints::tasks::flow::{callback, reached};
use crate::lints::tasks::script::{Property, Script, argument, method};

/// The options with which a step chooses how it is repeated.
const RETRY_OPTIONS: [&str; 3] = ["retry", "rerun", "idempotent"];
/// Parts of the names and codes that libraries give to transient failures.
const TRANSIENT_NAMES: [&str; 6] = [
    "RateLimit",
    "Throttl",
    "InternalServer",
    "Unavailable",
    "ConnectionError",
    "ECONN",
];

/// A `catch` clause, or a call of a promise's `catch`.
struct Catch {
    keyword: Span,
    guarded: Span,
    handler: NodeId,
}

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let is_step = |call| script.callee(call) == Some("step");
    let mut catches = BTreeMap::new();
    for &step in script.calls.iter().filter(|call| is_step(call)) {
        let lacks = |name| matches!(script.option(argument(step, 2), name), Property::Absent);
        let body = callback(script, step, 1).filter(|_| RETRY_OPTIONS.into_iter().all(lacks));
        let calls = body
            .into_iter()
            .flat_map(|body| reached(script, body, is_step));
        for catch in calls
            .flat_map(|call| [clause_around(script, call), promise_catch(script, call)])
            .flatten()
        {
            catches.entry(catch.keyword.start).or_insert((catch, step));
        }
    }
    let lints = catches.into_values().filter_map(|(catch, step)| {
        let mut guarded = reached(script, catch.guarded, is_step).into_iter();
        guarded.find(|call| receiver(script, call).is_some_and(Receiver::is_retried))?;
        let message = "this `catch` sees a transient failure only after the request's last attempt, in about 15 hours";
        let lint = Diagnostic::lint(codes::LATE_CATCH, catch.keyword.into(), message)
            .with_related(step.callee.span().into(), "this step resends the request")
            .with_hint("give the step a limit and a fallback, such as `{ retry: { attempts: 3 }, otherwise: () => null }`");
        takes_transient_failures(script, catch.handler).then_some(lint)
    });
    lints.collect()
}

fn clause_around(script: &Script<'_, '_, '_>, call: &CallExpression<'_>) -> Option<Catch> {
    let around = script.nodes().ancestor_kinds(call.node_id.get());
    around
        .take_while(|kind| !kind.is_function_like())
        .find_map(|kind| {
            let statement = kind.as_try_statement()?;
            let handler = statement.handler.as_ref()?;
            statement
                .block
                .span
                .contains_inclusive(call.span)
                .then(|| Catch {
                    keyword: Span::sized(handler.span.start, "catch".len() as u32),
                    guarded: statement.block.span,
                    handler: handler.node_id.get(),
                })
        })
}

fn promise_catch<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> Option<Catch> {
    let Expression::StaticMemberExpression(member) = &call.callee else {
        return None;
    };
    // In `(await fetch(url)).json().catch(…)`, the request is over.
    let is_of_body = member
        .span
        .source_text(script.semantic.source_text())
        .starts_with("(await");
    if member.property.name != "catch" || is_of_body {
        return None;
    }
    Some(Catch {
        keyword: member.property.span,
        guarded: member.object.span(),
        handler: script.function(argument(call, 0)?)?,
    })
}

/// Returns a node and those inside it, which are numbered consecutively.
fn subtree<'a>(script: &Script<'_, '_, 'a>, root: NodeId) -> Vec<AstKind<'a>> {
    let nodes = script.nodes();
    let span = nodes.kind(root).span();
    let kinds = (root.index()..nodes.len()).map(|at| nodes.kind(NodeId::new(at)));
    kinds
        .take_while(|kind| span.contains_inclusive(kind.span()))
        .collect()
}

fn takes_transient_failures(script: &Script<'_, '_, '_>, handler: NodeId) -> bool {
    let code = subtree(script, handler);
    let throws: Vec<Span> = code
        .iter()
        .filter(|kind| may_throw(script, **kind))
        .map(GetSpan::span)
        .collect();
    let mut branches = code.iter().filter_map(|kind| kind.as_if_statement());
    if branches.any(|branch| handles_transient(branch, &code, &throws)) {
        return true;
    }
    let tests_definite_status = code.iter().any(|kind| {
        kind.as_numeric_literal().is_some_and(|it| {
            let parent = script.nodes().parent_kind(it.node_id.get());
            (400.0..500.0).contains(&it.value)
                && !is_transient_status(it.value)
                && parent.as_call_expression().is_none()
        })
    });
    throws.is_empty() && !tests_definite_status
}

/// A function of another file may be one that rethrows.
fn may_throw<'a>(script: &Script<'_, '_, 'a>, kind: AstKind<'a>) -> bool {
    let AstKind::CallExpression(call) = kind else {
        return kind.as_throw_statement().is_some();
    };
    match script.function(&call.callee) {
        Some(function) => subtree(script, function)
            .iter()
            .any(|kind| kind.as_throw_statement().is_some()),
        None => {
            call.callee_name() == Some("reject")
                || method(call).is_none() && script.callee(call).is_none()
        }
    }
}

/// Returns whether an `if` singles out transient failures, and does not throw for them.
fn handles_transient(branch: &IfStatement<'_>, code: &[AstKind<'_>], throws: &[Span]) -> bool {
    let taken = match holds_if_transient(&branch.test) {
        Some(true) => Some(&branch.consequent),
        Some(false) => branch.alternate.as_ref(),
        None => return false,
    };
    let is_taken = |span: Span| taken.is_some_and(|it| it.span().contains_inclusive(span));
    let leaves = code.iter().any(|kind| {
        matches!(
            kind,
            AstKind::ReturnStatement(_)
                | AstKind::ContinueStatement(_)
                | AstKind::BreakStatement(_)
        ) && is_taken(kind.span())
    });
    !throws
        .iter()
        .any(|throw| is_taken(*throw) || !leaves && throw.start >= branch.span.end)
}

/// Returns the value of a condition for the transient failure that it names, if it names one.
fn holds_if_transient(test: &Expression<'_>) -> Option<bool> {
    match test.get_inner_expression() {
        Expression::UnaryExpression(not) if not.operator == UnaryOperator::LogicalNot => {
            holds_if_transient(&not.argument).map(|holds| !holds)
        }
        Expression::LogicalExpression(both) => {
            holds_if_transient(&both.left).or_else(|| holds_if_transient(&both.right))
        }
        Expression::BinaryExpression(comparison) => comparison_holds(comparison),
        Expression::CallExpression(call) if call.callee_name() == Some("includes") => {
            let Expression::ArrayExpression(list) = call.callee.as_member_expression()?.object()
            else {
                return None;
            };
            let mut items = list.elements.iter().filter_map(|item| item.as_expression());
            items.any(is_transient).then_some(true)
        }
        _ => None,
    }
}

fn comparison_holds(comparison: &BinaryExpression<'_>) -> Option<bool> {
    use BinaryOperator::{
        Equality, GreaterEqualThan, Inequality, Instanceof, LessThan, StrictEquality,
        StrictInequality,
    };
    let holds = match comparison.operator {
        Equality | StrictEquality | GreaterEqualThan | Instanceof => true,
        Inequality | StrictInequality | LessThan => false,
        _ => return None,
    };
    is_transient(&comparison.right).then_some(holds)
}

fn is_transient(value: &Expression<'_>) -> bool {
    let name = match value {
        Expression::NumericLiteral(status) => return is_transient_status(status.value),
        Expression::StringLiteral(text) => text.value.as_str(),
        Expression::Identifier(class) => class.name.as_str(),
        Expression::StaticMemberExpression(class) => class.property.name.as_str(),
        _ => return false,
    };
    TRANSIENT_NAMES.iter().any(|part| name.contains(part))
}

fn is_transient_status(status: f64) -> bool {
    matches!(status as u32, 408 | 425 | 429 | 500..=599)
}

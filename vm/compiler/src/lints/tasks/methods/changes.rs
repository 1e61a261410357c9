//! Recognizes the code that changes an instance or sends a one-way message.

use oxc_ast::AstKind;
use oxc_ast::ast::{
    AssignmentOperator, CallExpression, Expression, MemberExpression, UnaryOperator,
};

use crate::lints::tasks::requests::request;
use crate::lints::tasks::script::{Script, argument, method};

/// The number of properties and variables through which an object is traced to `this`, which also ends cycles.
const LINKS_MAX: usize = 16;

pub(super) fn is_change<'a>(script: &Script<'_, '_, 'a>, node: AstKind<'a>) -> bool {
    let is_field = |target: Option<&'a MemberExpression<'a>>| {
        target.is_some_and(|member| is_state(script, member.object()))
    };
    match node {
        AstKind::AssignmentExpression(it) => {
            // The next call creates a discarded default again.
            let is_default = matches!(
                it.operator,
                AssignmentOperator::LogicalNullish | AssignmentOperator::LogicalOr
            ) && is_initial_value(it.right.get_inner_expression());
            !is_default && is_field(it.left.as_member_expression())
        }
        AstKind::UpdateExpression(it) => is_field(it.argument.as_member_expression()),
        AstKind::UnaryExpression(it) => {
            it.operator == UnaryOperator::Delete && is_field(it.argument.get_member_expr())
        }
        AstKind::CallExpression(call) => is_changing_call(script, call),
        _ => false,
    }
}

fn is_initial_value(value: &Expression<'_>) -> bool {
    match value {
        Expression::NewExpression(it) => !it.callee.is_specific_id("Date"),
        Expression::ObjectExpression(_) | Expression::ArrayExpression(_) => true,
        other => other.is_number_0(),
    }
}

fn is_changing_call<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    let Some((object, name)) = method(call) else {
        return matches!(script.callee(call), Some("emit" | "send" | "cancel"));
    };
    if let Some(request) = request(script, call) {
        return request.route.is_one_way;
    }
    // If the result is used, `add` may be that of an immutable value, and an error may say that `pop` found nothing.
    let mut around = script.nodes().ancestor_kinds(call.node_id.get());
    let is_statement = matches!(
        around.find(|kind| !matches!(kind, AstKind::ChainExpression(_))),
        Some(AstKind::ExpressionStatement(_) | AstKind::ArrowFunctionExpression(_))
    );
    match (script.global(object), name) {
        (Some("schedule"), "set") => true,
        (Some("schedule"), "delete") => is_statement,
        (Some("Object"), "assign") => {
            argument(call, 0).is_some_and(|target| is_state(script, target))
        }
        _ if matches!(object, Expression::ThisExpression(_)) => false,
        (_, "push" | "unshift" | "clear" | "fill") => is_state(script, object),
        (_, "add" | "set" | "delete" | "pop" | "shift" | "splice") => {
            is_statement && is_state(script, object)
        }
        _ => false,
    }
}

/// Returns whether an expression is `this`, or an object that is stored in it.
fn is_state<'a>(script: &Script<'_, '_, 'a>, object: &'a Expression<'a>) -> bool {
    std::iter::successors(Some(object), |&inner| origin(script, inner))
        .take(LINKS_MAX)
        .any(|it| matches!(it.get_inner_expression(), Expression::ThisExpression(_)))
}

/// Returns the expression from whose value an object is taken without a copy.
fn origin<'a>(
    script: &Script<'_, '_, 'a>,
    object: &'a Expression<'a>,
) -> Option<&'a Expression<'a>> {
    match object.get_inner_expression() {
        Expression::Identifier(_) => script.initializer(object).or_else(|| {
            let nodes = script.nodes();
            let declaration = nodes.parent_id(script.declaration(object)?);
            Some(&nodes.parent_kind(declaration).as_for_of_statement()?.right)
        }),
        Expression::CallExpression(call) => {
            let (collection, name) = method(call)?;
            matches!(name, "get" | "at" | "find" | "findLast" | "values").then_some(collection)
        }
        Expression::LogicalExpression(it) => Some(&it.left),
        Expression::AssignmentExpression(it) => Some(it.left.as_member_expression()?.object()),
        other => Some(other.get_member_expr()?.object()),
    }
}

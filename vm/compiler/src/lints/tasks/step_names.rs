//! Reports a step of edition 3 that would suspend its run, because its name can be used twice in one run or message.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::{Property, Script, argument, method};

/// The methods that call their argument once for each item.
const ITERATORS: [&str; 4] = ["map", "flatMap", "forEach", "from"];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let (mut lints, mut seen) = (Vec::new(), BTreeSet::new());
    for &call in &script.calls {
        let Some(name) = single_use_name(script, call) else {
            continue;
        };
        let mut around = script.nodes().ancestors(call.node_id.get());
        let block = around
            .find(|node| is_branch(node.kind()) || is_choice(node.kind()))
            .map(|node| {
                if is_choice(node.kind()) {
                    call.node_id.get()
                } else {
                    node.id()
                }
            });
        let place = if is_in_loop(script, call) {
            "is in a loop"
        } else if !seen.insert((block, name)) {
            "has the name of an earlier step"
        } else {
            continue;
        };
        let message =
            format!("the step \"{name}\" {place}, so its second execution suspends the run");
        let hint = "give it a `key` that identifies each execution, or `repeat: true`; in `forEach`, it needs neither";
        lints.push(
            Diagnostic::lint(codes::STEP_NAME_REPEATS, call.callee.span().into(), message)
                .with_hint(hint),
        );
    }
    lints
}

/// Returns the constant name of a step that has neither `key` nor `repeat`.
fn single_use_name<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<&'a str> {
    let lacks = |option| matches!(script.option(argument(call, 2), option), Property::Absent);
    match script.value(argument(call, 0)?) {
        Expression::StringLiteral(name)
            if script.callee(call) == Some("step") && lacks("key") && lacks("repeat") =>
        {
            Some(name.value.as_str())
        }
        _ => None,
    }
}

/// Returns whether a node has code that other code of the same function may exclude.
fn is_branch(kind: AstKind<'_>) -> bool {
    kind.is_function_like()
        || matches!(
            kind,
            AstKind::BlockStatement(_)
                | AstKind::SwitchCase(_)
                | AstKind::ReturnStatement(_)
                | AstKind::ThrowStatement(_)
        )
}

/// Returns whether a node runs one of its parts, which need not be blocks.
fn is_choice(kind: AstKind<'_>) -> bool {
    matches!(
        kind,
        AstKind::IfStatement(_) | AstKind::ConditionalExpression(_)
    )
}

fn is_in_loop<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    let mut inner = call.span;
    for node in script.nodes().ancestors(call.node_id.get()) {
        let body = match node.kind() {
            AstKind::ForStatement(it) => it.body.span(),
            AstKind::ForOfStatement(it) => it.body.span(),
            AstKind::ForInStatement(it) => it.body.span(),
            AstKind::WhileStatement(it) => it.span,
            AstKind::DoWhileStatement(it) => it.span,
            // The step may well run at most once.
            AstKind::ReturnStatement(_) if !is_callback(script, node.id()) => return false,
            AstKind::BlockStatement(block)
                if block.body.last().is_some_and(|it| {
                    it.is_jump_statement()
                        && !matches!(it, oxc_ast::ast::Statement::ContinueStatement(_))
                }) =>
            {
                return false;
            }
            kind if kind.is_function_like() => match script.nodes().parent_kind(node.id()) {
                AstKind::CallExpression(outer)
                    if method(outer).is_some_and(|(_, name)| ITERATORS.contains(&name)) =>
                {
                    return true;
                }
                AstKind::CallExpression(outer) if script.callee(outer) == Some("saga") => continue,
                _ => return false,
            },
            _ => continue,
        };
        if body.contains_inclusive(inner) {
            return true;
        }
        inner = node.kind().span();
    }
    false
}

/// Returns whether the function around a node is an argument.
fn is_callback(script: &Script<'_, '_, '_>, node: oxc_semantic::NodeId) -> bool {
    let function = script.functions_around(node).next();
    function.is_some_and(|it| match script.nodes().parent_kind(it) {
        AstKind::CallExpression(outer) => {
            !matches!(script.callee(outer), Some("workflow" | "step"))
        }
        _ => false,
    })
}

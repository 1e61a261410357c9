//! Reports a step that would suspend its run, because its name can be used twice in one run or message.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::flow::{callback, reached};
use super::script::{Property, Script, argument, method};

/// The methods that call their argument once for each item.
const ITERATORS: [&str; 4] = ["map", "flatMap", "forEach", "from"];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let (mut lints, mut seen) = (Vec::new(), BTreeSet::new());
    for &call in &script.calls {
        let Some(name) = single_use_name(script, call) else {
            continue;
        };
        if only_reads(script, call) {
            continue;
        }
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
    let lacks = |option| {
        argument(call, 2).is_none_or(|options| {
            let names = script.property_names(options);
            names.is_some_and(|names| names.iter().all(|name| name != option))
        })
    };
    match script.value(argument(call, 0)?) {
        Expression::StringLiteral(name)
            if script.callee(call) == Some("step") && lacks("key") && lacks("repeat") =>
        {
            Some(name.value.as_str())
        }
        _ => None,
    }
}

/// Returns whether a step calls nothing but `fetch` without a method, functions of its file, and methods that read a body.
fn only_reads<'a>(script: &Script<'_, '_, 'a>, step: &'a CallExpression<'a>) -> bool {
    let is_harmless = |call: &'a CallExpression<'a>| match script.callee(call) {
        Some("fetch") => matches!(script.option(argument(call, 1), "method"), Property::Absent),
        _ => {
            script.function(&call.callee).is_some()
                || method(call).is_some_and(|(_, name)| matches!(name, "json" | "text" | "then"))
        }
    };
    callback(script, step, 1).is_some_and(|body| {
        reached(script, body, |_| false)
            .into_iter()
            .all(is_harmless)
    })
}

/// Returns whether a function can wait before it reaches a call.
fn waits_before(script: &Script<'_, '_, '_>, function: NodeId, call: &CallExpression<'_>) -> bool {
    // Nodes are numbered in source order.
    (function.index()..call.node_id.get().index()).any(|at| {
        let wait = script.nodes().kind(NodeId::new(at)).as_await_expression();
        wait.is_some_and(|wait| wait.span.end <= call.span.start)
    })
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
                    // Steps that begin together can share a name.
                    if !waits_before(script, node.id(), call) {
                        continue;
                    }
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
fn is_callback(script: &Script<'_, '_, '_>, node: NodeId) -> bool {
    let function = script.functions_around(node).next();
    function.is_some_and(|it| match script.nodes().parent_kind(it) {
        AstKind::CallExpression(outer) => {
            !matches!(script.callee(outer), Some("workflow" | "step"))
        }
        _ => false,
    })
}

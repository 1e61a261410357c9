//! Reports statements that start a wait or an async function and drop its promise. `void` marks that as intended.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::requests::acts;
use super::script::{Script, argument, method};

const NO_EFFECT: &str = "it has no effect unless it is awaited";
const WITHDRAWN: &str =
    "its errors are only logged, and a run that returns withdraws its open calls";

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let statements = script.nodes().iter().filter_map(|node| match node.kind() {
        AstKind::ExpressionStatement(statement) => {
            Some(statement.expression.get_inner_expression())
        }
        _ => None,
    });
    let lints = statements.filter_map(|expression| match expression {
        Expression::CallExpression(call) => {
            dropped(script, call).or_else(|| async_callback(script, call))
        }
        _ => None,
    });
    lints.collect()
}

fn dropped<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> Option<Diagnostic> {
    let node = call.node_id.get();
    let caller = script.functions_around(node).next()?;
    let background = "write `void` before it to run it in the background";
    // In the factory of a tree, the names that trees share create commands, for which there is another lint.
    let acts = || acts(script, call);
    let (name, note, alternative) = match script.callee(call) {
        Some(name @ ("sleep" | "until")) => (name, NO_EFFECT, "remove it"),
        Some(name @ "waitForValue") if acts() => (name, NO_EFFECT, "remove it"),
        Some(name @ "call") if acts() => (name, WITHDRAWN, "use `send` if no reply is needed"),
        Some(name @ ("saga" | "race" | "forEach" | "spawn")) if acts() => {
            (name, WITHDRAWN, background)
        }
        Some(name @ ("fetch" | "resultOf" | "start" | "step" | "upgrade")) => {
            (name, WITHDRAWN, background)
        }
        _ if script.is_waiting_stub_call(call) => (
            method(call)?.1,
            WITHDRAWN,
            "pass `wait: false` to `remote` if no reply is needed",
        ),
        // A constructor or a callback cannot await, so the work that it starts is meant for the background.
        _ if script.is_async(caller) && script.is_async(script.function(&call.callee)?) => {
            (function_name(call)?, WITHDRAWN, background)
        }
        _ => return None,
    };
    let hint = if script.is_async(caller) {
        format!("add `await`, or {alternative}")
    } else {
        format!("make the function async and add `await`, or {alternative}")
    };
    let code = match script.callee(call) {
        Some("sleep" | "until" | "waitForValue") => codes::DROPPED_WAIT,
        _ => codes::UNAWAITED,
    };
    let lint = Diagnostic::lint(code, call.span.into(), format!("`{name}` is not awaited"));
    Some(lint.with_note(note).with_hint(hint))
}

/// Returns the name by which a function is called. One that is called where it is written is meant for the background.
fn function_name<'a>(call: &'a CallExpression<'a>) -> Option<&'a str> {
    match call.callee.get_inner_expression() {
        Expression::Identifier(name) => Some(name.name.as_str()),
        Expression::PrivateFieldExpression(member) => Some(member.field.name.as_str()),
        _ => Some(method(call)?.1),
    }
}

/// Reports `items.forEach(async …)` and `items.map(async …)` as statements.
fn async_callback<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let (_, name) = method(call).filter(|(_, name)| matches!(*name, "forEach" | "map"))?;
    script
        .function(argument(call, 0)?)
        .filter(|callback| script.is_async(*callback))?;
    let message = format!("`.{name}` does not wait for an async function");
    let hint = "use a `for … of` loop, or `await forEach(items, async item => …, { concurrency })`";
    Some(
        Diagnostic::lint(codes::UNAWAITED, call.span.into(), message)
            .with_note(WITHDRAWN)
            .with_hint(hint),
    )
}

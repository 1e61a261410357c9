//! Reports the uses of the API that would always fail in a workflow or an actor, such as the commands of trees.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::requests::acts;
use super::script::{Script, Target, argument};
use crate::functions::api_hints::replacement;
use crate::syntax::TREE_ONLY;

/// The functions that only describe an address or a source, and so work anywhere.
const DESCRIPTIONS: [&str; 2] = ["stateOf", "worker"];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    // The commands inside a reported command are part of the same mistake.
    let mut reported_until = 0;
    for &call in &script.calls {
        if call.span.start >= reported_until
            && let Some(error) = tree_command(script, call)
        {
            reported_until = call.span.end;
            found.push(error);
        }
        found.extend(global_as_target(script, call));
        found.extend(saga_with_parameter(script, call));
        found.extend(getter_of_stub(script, call));
    }
    found
}

fn tree_command<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let name = script
        .callee(call)
        .filter(|name| TREE_ONLY.contains(name) && !DESCRIPTIONS.contains(name))?;
    let node = call.node_id.get();
    // An async function that is not a worker could build a tree at deploy time, but would not await its commands.
    let is_awaited = matches!(
        script.nodes().parent_kind(node),
        AstKind::AwaitExpression(_)
    ) && script.functions_around(node).next().is_some();
    if !is_awaited && script.worker_around(node).is_none() {
        return None;
    }
    let message =
        format!("`{name}` belongs to command trees, so a workflow or an actor cannot use it");
    Some(Diagnostic {
        hint: replacement(name).map(str::to_owned),
        ..Diagnostic::error(codes::STAGE, call.callee.span().into(), message)
    })
}

fn saga_with_parameter<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let parameters = match argument(call, 0).filter(|_| script.callee(call) == Some("saga"))? {
        Expression::ArrowFunctionExpression(body) if body.r#async => &body.params,
        Expression::FunctionExpression(body) if body.r#async => &body.params,
        _ => return None,
    };
    let parameter = parameters
        .items
        .first()
        .filter(|it| it.initializer.is_none())?;
    let symbol = parameter.pattern.get_binding_identifier()?.symbol_id();
    let is_call_of_parameter = |call: &&CallExpression<'a>| {
        let callee = call
            .callee
            .get_identifier_reference()
            .filter(|_| !call.optional);
        callee.is_some_and(|it| script.symbol(it) == Some(symbol))
    };
    script.calls.iter().any(is_call_of_parameter).then(|| {
        Diagnostic::error(
            codes::STAGE,
            parameter.span.into(),
            "`saga` passes nothing to its function",
        )
        .with_hint("give the step an undo: `step(name, () => …, { undo: result => … })`")
    })
}

/// The runtime stops a read through a stub that is stored first.
fn getter_of_stub<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let (Target::Worker(worker), _) = script.remote(call)? else {
        return None;
    };
    let AstKind::StaticMemberExpression(member) = script.nodes().parent_kind(call.node_id.get())
    else {
        return None;
    };
    let name = member.property.name.as_str();
    worker.getters.iter().any(|it| it == name).then(|| {
        let message = format!("`{name}` is a getter, which a stub cannot read");
        Diagnostic::error(codes::NO_HANDLER, member.property.span.into(), message)
            .with_hint("call a method that returns it, or use `waitForValue(queryOf(…))`")
    })
}

fn global_as_target<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let callee = script
        .callee(call)
        .filter(|name| matches!(*name, "call" | "send" | "worker") && !acts(script, call))?;
    let target = argument(call, 0)?;
    let name = script.global(target)?;
    if !name.starts_with(char::is_uppercase) || script.program.is_address(name) {
        return None;
    }
    let message =
        format!("`{name}` is a JavaScript global, not the address of a worker or service");
    let hint = if callee == "worker" {
        format!("pass the name as a string: `worker(\"{name}\")`")
    } else {
        format!("write the address as `worker(\"{name}\")`")
    };
    Some(Diagnostic::error(codes::NOT_AN_ADDRESS, target.span().into(), message).with_hint(hint))
}

//! Reports random idempotency keys. A run that is restored from a backup draws another value.

use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::{Script, argument};

/// The number of functions through which a key is followed, which also ends recursion.
const CALLERS_MAX: usize = 4;

fn is_random(call: &CallExpression<'_>) -> bool {
    let names = [
        "random",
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

/// Returns whether a value is drawn where it is written, or is a parameter for which a caller draws one.
fn is_drawn<'a>(script: &Script<'_, '_, 'a>, value: &'a Expression<'a>, callers: usize) -> bool {
    let value = script.value(value);
    let mut calls = script.calls_in(value.span()).iter();
    calls.any(|call| is_random(call))
        || callers > 0
            && passed_for(script, value)
                .is_some_and(|all| all.into_iter().any(|it| is_drawn(script, it, callers - 1)))
}

/// Returns the arguments that the file's calls pass for a parameter.
fn passed_for<'a>(
    script: &Script<'_, '_, 'a>,
    name: &'a Expression<'a>,
) -> Option<Vec<&'a Expression<'a>>> {
    let (nodes, node) = (script.nodes(), script.declaration(name)?);
    let parameter = nodes.kind(node).as_formal_parameter()?;
    parameter.pattern.get_binding_identifier()?;
    let list = nodes.parent_kind(node).as_formal_parameters()?;
    let at = list.items.iter().position(|it| it.span == parameter.span)?;
    let function = nodes.parent_id(nodes.parent_id(node));
    let calls = script
        .calls
        .iter()
        .filter(|call| script.function(&call.callee) == Some(function));
    Some(calls.filter_map(|call| argument(call, at)).collect())
}

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let lints = script.nodes().iter().filter_map(|node| {
        let property = node.kind().as_object_property()?;
        let name = property.key.static_name()?.to_ascii_lowercase();
        if !name.contains("idempoten") || !is_drawn(script, &property.value, CALLERS_MAX) {
            return None;
        }
        let message =
            "this idempotency key is random, so a run that is restored from a backup sends another";
        let hint =
            "remove it, because Troupe adds a stable one, or derive it from an id of your own";
        Some(Diagnostic::lint(codes::RANDOM_KEY, property.span.into(), message).with_hint(hint))
    });
    lints.collect()
}

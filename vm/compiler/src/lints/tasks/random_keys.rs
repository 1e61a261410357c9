//! Reports random idempotency keys. A run that is restored from a backup draws another value.

use oxc_ast::ast::CallExpression;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::Script;

fn is_random(call: &CallExpression<'_>) -> bool {
    let names = [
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

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let lints = script.nodes().iter().filter_map(|node| {
        let property = node.kind().as_object_property()?;
        let name = property.key.static_name()?.to_ascii_lowercase();
        let calls = script.calls_in(script.value(&property.value).span());
        if !name.contains("idempoten") || !calls.iter().any(|call| is_random(call)) {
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

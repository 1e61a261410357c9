//! Gives `call`, `send`, `spawn`, `fetch` and the methods of stubs one description.

use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;

use super::script::{Route, Script, Target, argument, method};

/// The options of a request, if they are written in the same file.
pub(super) type Options<'a> = Option<&'a Expression<'a>>;

impl<'w> Route<'w> {
    fn new<'a>(
        script: &Script<'_, 'w, 'a>,
        target: Target<'w>,
        name: &str,
        options: Options<'a>,
    ) -> Route<'w> {
        Route {
            target,
            name: name.to_owned(),
            is_one_way: matches!(script.given(options, "wait"), Some(Expression::BooleanLiteral(wait)) if !wait.value),
        }
    }

    pub(super) fn is_service(&self) -> bool {
        matches!(self.target, Target::Service)
    }
}

/// Returns the name of a target, however its address is written.
fn name<'a>(script: &Script<'_, '_, 'a>, mut target: &'a Expression<'a>) -> &'a str {
    if let Expression::CallExpression(call) = script.value(target)
        && script.callee(call) == Some("worker")
    {
        target = argument(call, 0).unwrap_or(target);
    }
    match script.value(target) {
        Expression::StringLiteral(name) => name.value.as_str(),
        Expression::Identifier(name) => name.name.as_str(),
        _ => target.span().source_text(script.semantic.source_text()),
    }
}

/// Describes a call of `remote`.
pub(super) fn remote<'w, 'a>(
    script: &Script<'_, 'w, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<(Route<'w>, Options<'a>)> {
    let (target, options) = script.remote(call)?;
    Some((
        Route::new(script, target, name(script, argument(call, 0)?), options),
        options,
    ))
}

/// Describes the stub that an expression evaluates to.
pub(super) fn stub<'w, 'a>(
    script: &Script<'_, 'w, 'a>,
    stub: &'a Expression<'a>,
) -> Option<(Route<'w>, Options<'a>)> {
    match script.likely_value(stub) {
        Expression::CallExpression(call) => remote(script, call),
        other => Some((script.imported_stub(other)?, None)),
    }
}

/// Returns whether the functions that trees share with async code act at once at a call, instead of creating a command.
pub(super) fn acts(script: &Script<'_, '_, '_>, call: &CallExpression<'_>) -> bool {
    !script.program.has_trees || script.is_in_async_code(call.node_id.get())
}

/// Recognizes a message to a service or a worker, or the start of a child, in async code.
pub(super) fn request<'w, 'a>(
    script: &Script<'_, 'w, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Route<'w>> {
    match script.callee(call) {
        Some(function @ ("call" | "send" | "spawn")) if acts(script, call) => {
            let to = argument(call, 0)?;
            let mut route = Route::new(
                script,
                script.target(to),
                name(script, to),
                argument(call, 2),
            );
            route.is_one_way = function == "send";
            Some(route)
        }
        Some("fetch") => Some(Route::new(
            script,
            Target::Service,
            "Http",
            argument(call, 1),
        )),
        _ => Some(stub(script, method(call)?.0)?.0),
    }
}

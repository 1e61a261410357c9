//! Gives `call`, `send`, `spawn`, `fetch` and the methods of stubs one description.

use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;

use super::script::{Route, Script, Target, argument, method};

/// The first words of the names of requests that are taken to have no side effect.
const READS: &[&str] = &[
    "balance", "check", "count", "fetch", "find", "get", "has", "head", "is", "list", "load",
    "lookup", "options", "poll", "query", "quote", "read", "search", "status", "validate",
];

/// The options of a request, if they are written in the same file.
pub(super) type Options<'a> = Option<&'a Expression<'a>>;

/// A message to a service or a worker, or the start of a child.
pub(super) struct Request<'w> {
    pub(super) route: Route<'w>,
    /// Whether repeating it may do harm.
    pub(super) has_effect: bool,
}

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

/// Recognizes a request in async code.
pub(super) fn request<'w, 'a>(
    script: &Script<'_, 'w, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Request<'w>> {
    let text = |value: Option<&'a Expression<'a>>| match value {
        Some(Expression::StringLiteral(text)) => Some(text.value.as_str()),
        _ => None,
    };
    let (route, verb) = match script.callee(call) {
        Some(function @ ("call" | "send" | "spawn")) if acts(script, call) => {
            let (to, message, options) = (argument(call, 0)?, argument(call, 1), argument(call, 2));
            let mut route = Route::new(script, script.target(to), name(script, to), options);
            route.is_one_way = function == "send";
            let verb = if route.name == "Http" {
                text(script.given(message, "method")).or(Some("GET"))
            } else {
                text(script.given(message, "type"))
            };
            (route, verb)
        }
        Some("fetch") => {
            let options = argument(call, 1);
            let verb = text(script.given(options, "method")).or(Some("GET"));
            (Route::new(script, Target::Service, "Http", options), verb)
        }
        _ => {
            let (object, verb) = method(call)?;
            (stub(script, object)?.0, Some(verb))
        }
    };
    let has_effect = !verb.is_some_and(is_read)
        && route.name != "Log"
        && !matches!(route.target, Target::Unknown);
    Some(Request { route, has_effect })
}

/// Returns whether a name such as `getRate` or `GET_RATE` starts with one of `READS`.
pub(super) fn is_read(name: &str) -> bool {
    let is_capitals = !name.contains(char::is_lowercase);
    let mut words = name
        .split(|letter: char| !letter.is_alphabetic() || (letter.is_uppercase() && !is_capitals));
    words
        .next()
        .is_some_and(|first| READS.iter().any(|read| first.eq_ignore_ascii_case(read)))
}

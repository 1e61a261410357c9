//! Finds the source spans of a call's options and arguments, for error messages.
//!
//! The build stage knows only the spans of whole calls, so the file is parsed again. An option that comes from a
//! variable is reported at its call.

use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, CallExpression, Expression, ObjectExpression, ObjectPropertyKind};
use oxc_span::GetSpan;
use vm::source::{Lookup, Sources, Span};

use crate::syntax::parsed;

/// The spans of an option's name and value.
#[derive(Clone, Copy)]
pub(super) struct OptionSpans {
    pub(super) name: Span,
    pub(super) value: Span,
}

/// Finds an option at any depth of a call's object literal arguments.
pub(super) fn option(sources: &Sources, call: Span, option: &str) -> Option<OptionSpans> {
    let mut found = None;
    with_call(sources, call, |call, base| {
        let objects = call.arguments.iter().filter_map(Argument::as_expression);
        let mut objects: Vec<&ObjectExpression<'_>> = objects.filter_map(object).collect();
        let mut at = 0;
        while let Some(next) = objects.get(at).copied() {
            at += 1;
            for property in &next.properties {
                let ObjectPropertyKind::ObjectProperty(property) = property else {
                    continue;
                };
                if property.key.static_name().as_deref() == Some(option) {
                    let name = Span::from(property.key.span()).shifted(base);
                    let value = Span::from(property.value.span()).shifted(base);
                    found = Some(OptionSpans { name, value });
                    return;
                }
                objects.extend(object(&property.value));
            }
        }
    });
    found
}

/// Returns the span of the arguments from index `at` onward. Returns `None` for an indirect call, such as through
/// `map`.
pub(super) fn argument(sources: &Sources, call: Span, (name, at): (&str, usize)) -> Option<Span> {
    let mut found = None;
    with_call(sources, call, |call, base| {
        let is_direct = match call.callee.without_parentheses() {
            Expression::Identifier(called) => called.name.as_str() == name,
            Expression::StaticMemberExpression(member) => member.property.name.as_str() == name,
            _ => false,
        };
        let spread = call.arguments.iter().position(Argument::is_spread);
        let from = spread.map_or(at, |spread| spread.min(at));
        if let (true, Some(rest @ [first, ..])) = (is_direct, call.arguments.get(from..)) {
            let end = rest.last().map_or(first.span().end, |last| last.span().end);
            found = Some(Span::new(first.span().start, end).shifted(base));
        }
    });
    found
}

/// Passes the call at a span and the base offset of its file to `visit`.
fn with_call(sources: &Sources, call: Span, visit: impl FnOnce(&CallExpression<'_>, u32)) {
    let Some((source, base)) = sources.file_at(call.start) else {
        return;
    };
    parsed::with_file(source, |file| {
        let here = Span::new(call.start - base, call.end.saturating_sub(base));
        let whole = file.find(here, |kind| match kind {
            AstKind::CallExpression(call) => Some(call),
            _ => None,
        });
        if let Some((_, call)) = whole {
            visit(call, base);
        }
    });
}

fn object<'e>(value: &'e Expression<'e>) -> Option<&'e ObjectExpression<'e>> {
    match value.without_parentheses() {
        Expression::ObjectExpression(object) => Some(object),
        _ => None,
    }
}

//! Fixes a use of a helper such as `complete` that is missing from `act((self, { complete }) => …)`.

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, CallExpression, Expression, FormalParameters};
use oxc_span::GetSpan;
use vm::source::Span;

use super::Edits;
use crate::syntax::HELPERS;
use crate::syntax::parsed::{File, contains, point};

/// Adds the helper at `span` to the second parameter of the enclosing `act` factory.
pub(super) fn destructure_helper(file: &File<'_, '_>, span: Span) -> Option<Edits> {
    let name = file.text(span);
    if !HELPERS.contains(&name) {
        return None;
    }
    let (node, ()) = file.find(span, |kind| {
        matches!(kind, AstKind::IdentifierReference(_)).then_some(())
    })?;
    let parameters = file.ancestors(node).find_map(|kind| match kind {
        AstKind::CallExpression(call) => factory_of(call, span),
        _ => None,
    })?;
    edits(file, parameters, name, span)
}

/// Returns the factory's parameters if `call` is an `act` call whose factory contains `span`.
fn factory_of<'p, 'a>(
    call: &'p CallExpression<'a>,
    span: Span,
) -> Option<&'p FormalParameters<'a>> {
    let is_act = matches!(&call.callee, Expression::Identifier(name) if name.name == "act");
    let factory = call.arguments.first()?.as_expression()?;
    if !is_act || !contains(factory.span().into(), span) {
        return None;
    }
    match factory {
        Expression::ArrowFunctionExpression(arrow) => Some(&arrow.params),
        Expression::FunctionExpression(function) => Some(&function.params),
        _ => None,
    }
}

fn edits(
    file: &File<'_, '_>,
    parameters: &FormalParameters<'_>,
    name: &str,
    span: Span,
) -> Option<Edits> {
    if parameters.rest.is_some() {
        return None;
    }
    let all = Span::from(parameters.span);
    let has_brackets = file.text(all).starts_with('(');
    match parameters.items.as_slice() {
        [] if has_brackets => Some(vec![(all, format!("(self, {{ {name} }})"))]),
        [only] => {
            let end = Span::from(only.span).end;
            let parameter = format!(", {{ {name} }}");
            Some(if has_brackets {
                vec![(point(end), parameter)]
            } else {
                let start = Span::from(only.span).start;
                vec![
                    (point(start), "(".to_owned()),
                    (point(end), format!("{parameter})")),
                ]
            })
        }
        [_, second, ..] => match &second.pattern {
            BindingPattern::ObjectPattern(pattern) if pattern.rest.is_none() => {
                let edit = match pattern.properties.last() {
                    Some(last) => (point(Span::from(last.span).end), format!(", {name}")),
                    None => (Span::from(pattern.span), format!("{{ {name} }}")),
                };
                Some(vec![edit])
            }
            BindingPattern::BindingIdentifier(helpers) => {
                Some(vec![(point(span.start), format!("{}.", helpers.name))])
            }
            _ => None,
        },
        [] => None,
    }
}

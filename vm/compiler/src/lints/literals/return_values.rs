//! Reports a `computeState` function that must return a predicate, updater or initializer but returns a non-function.

use oxc_ast::AstKind;
use oxc_ast::ast::Expression;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::{Body, Literal};
use crate::lints::callbacks::Role;
use crate::syntax::parsed::File;

pub(super) fn check(
    file: &File<'_, '_>,
    literal: Literal<'_, '_>,
    role: Role,
) -> Option<Diagnostic> {
    let span = invalid_result_span(file, literal)?;
    let (expected, example) = match role {
        Role::Predicate => ("a predicate", "message => …"),
        Role::Initialiser => ("an initializer", "() => …"),
        _ => ("an updater", "state => …"),
    };
    let parameters = file.text(literal.parameters.span.into());
    let message = format!("this function must return {expected}");
    let hint = format!("return a function: `{parameters} => {example}`");
    Some(Diagnostic::error(codes::BAD_ARGUMENT, span, message).with_hint(hint))
}

/// Returns the span of the non-function result, or of the body if it returns nothing.
fn invalid_result_span(file: &File<'_, '_>, literal: Literal<'_, '_>) -> Option<Span> {
    let nodes = file.semantic.nodes();
    let body = match literal.body {
        Body::Value(value) => return is_not_function(value).then(|| value.span().into()),
        Body::Statements(body) => body,
    };
    let mut first = None;
    for node in nodes.iter() {
        let AstKind::ReturnStatement(returned) = node.kind() else {
            continue;
        };
        let mut around = nodes.ancestor_ids(node.id());
        let own = around.find(|id| {
            matches!(
                nodes.kind(*id),
                AstKind::Function(_) | AstKind::ArrowFunctionExpression(_)
            )
        });
        if own != Some(literal.node) {
            continue;
        }
        match &returned.argument {
            Some(value) if !is_not_function(value) => return None,
            _ => first = first.or(Some(Span::from(returned.span))),
        }
    }
    let throws = |span: Span| file.text(span).contains("throw");
    let whole = Span::from(body.span);
    first.or_else(|| (!throws(whole)).then_some(whole))
}

fn is_not_function(value: &Expression<'_>) -> bool {
    match value.without_parentheses() {
        Expression::BinaryExpression(_)
        | Expression::UnaryExpression(_)
        | Expression::UpdateExpression(_)
        | Expression::TemplateLiteral(_)
        | Expression::ObjectExpression(_)
        | Expression::ArrayExpression(_)
        | Expression::BooleanLiteral(_)
        | Expression::NullLiteral(_)
        | Expression::NumericLiteral(_)
        | Expression::StringLiteral(_)
        | Expression::RegExpLiteral(_) => true,
        Expression::ConditionalExpression(either) => {
            is_not_function(&either.consequent) && is_not_function(&either.alternate)
        }
        _ => false,
    }
}

//! Fixes property access such as `config.ms` on a ref, which is a placeholder for a value known only at run time.

use oxc_ast::AstKind;
use oxc_ast::ast::{Expression, StaticMemberExpression};
use oxc_span::GetSpan;
use vm::source::Span;

use super::Edits;
use crate::syntax::parameter_for;
use crate::syntax::parsed::File;

/// Rewrites the property access as a `readState` call, if it is a call argument or is inside a literal.
pub(super) fn read_property(file: &File<'_, '_>, span: Span) -> Option<Edits> {
    let (node, member) = file.find(span, |kind| match kind {
        AstKind::StaticMemberExpression(member) => Some(member),
        _ => None,
    })?;
    let name = object_of(member)?;
    let mut whole = span;
    for around in file.ancestors(node) {
        match around {
            AstKind::StaticMemberExpression(outer) if Span::from(outer.object.span()) == whole => {
                whole = outer.span.into();
            }
            AstKind::CallExpression(call) if Span::from(call.callee.span()) == whole => {
                return None;
            }
            AstKind::CallExpression(_)
            | AstKind::ArrayExpression(_)
            | AstKind::ObjectProperty(_) => break,
            AstKind::ArrowFunctionExpression(_) | AstKind::ParenthesizedExpression(_) => {
                return None;
            }
            _ => return None,
        }
    }
    let parameter = parameter_for(name);
    let rest = file.text(Span::new(span.start + name.len() as u32, whole.end));
    let text = format!("readState({name}, {parameter} => {parameter}{rest})");
    Some(vec![(whole, text)])
}

fn object_of<'m>(member: &'m StaticMemberExpression<'_>) -> Option<&'m str> {
    match &member.object {
        Expression::Identifier(identifier) if !member.optional => Some(identifier.name.as_str()),
        _ => None,
    }
}

//! Finds the random values that a package uses only to name its private properties.
//!
//! Such a name must differ from other names in the same process, so it does no harm that all runs share it.

use oxc_ast::AstKind;
use oxc_semantic::{NodeId, SymbolId};
use oxc_span::GetSpan;
use vm::source::Span;

use super::file::{File, STEPS_MAX};
use crate::syntax::parsed::contains;

/// The functions whose second argument is the name of a property, as it is for `hasOwnProperty.call`.
const TAKE_KEY: [&str; 5] = [
    "defineProperty",
    "getOwnPropertyDescriptor",
    "hasOwn",
    "hasOwnProperty.call",
    "Reflect.has",
];

#[derive(Debug, Default)]
pub(crate) struct Facts {
    /// The declarations of the variables that hold such values.
    declarations: Vec<Span>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>) {
        for (node, kind) in file.kinds() {
            if matches!(kind, AstKind::StaticMemberExpression(it)
                if matches!(it.property.name.as_str(), "random" | "randomUUID"))
                && let Some(declaration) = declaration_around(file, node)
                && file
                    .written(declaration)
                    .is_some_and(|it| is_only_key(file, it, 0))
            {
                self.declarations.push(file.site_of(declaration).span);
            }
        }
    }

    /// Returns whether the call at a span draws such a value.
    pub(crate) fn includes(&self, call: Span) -> bool {
        self.declarations.iter().any(|span| contains(*span, call))
    }
}

/// Returns the declaration of the string that a node is part of. A random number that serves as a key is an index.
fn declaration_around(file: &File<'_, '_>, node: NodeId) -> Option<NodeId> {
    let mut is_text = false;
    for ancestor in file.semantic.nodes().ancestor_ids(node) {
        match file.kind(ancestor) {
            AstKind::VariableDeclarator(_) => return is_text.then_some(ancestor),
            AstKind::TemplateLiteral(_) => is_text = true,
            AstKind::BinaryExpression(it) => {
                is_text |= it.left.is_string_literal() || it.right.is_string_literal();
            }
            AstKind::StaticMemberExpression(it) => is_text |= it.property.name == "toString",
            AstKind::CallExpression(_) => {}
            _ => break,
        }
    }
    None
}

fn is_only_key(file: &File<'_, '_>, symbol: SymbolId, steps: usize) -> bool {
    let is_key = |node: NodeId| {
        let (consumer, span) = file.consumer(node);
        match file.kind(consumer) {
            AstKind::ComputedMemberExpression(it) => it.expression.span() == span,
            AstKind::ObjectProperty(it) => it.value.span() != span,
            AstKind::BinaryExpression(it) if it.operator.is_in() || it.operator.is_equality() => {
                true
            }
            AstKind::CallExpression(it) => {
                let callee = file.source.slice(it.callee.span().into());
                it.arguments.get(1).is_some_and(|key| key.span() == span)
                    && TAKE_KEY.iter().any(|name| callee.ends_with(name))
            }
            _ => {
                let derived = declaration_around(file, node).and_then(|it| file.written(it));
                steps < STEPS_MAX && derived.is_some_and(|it| is_only_key(file, it, steps + 1))
            }
        }
    };
    // An exported variable has uses that this file does not show.
    let declaration = file.semantic.scoping().symbol_declaration(symbol);
    let mut ancestors = file.ancestors(declaration);
    !ancestors.any(|kind| matches!(kind, AstKind::ExportDeclaration(_)))
        && file.reads(symbol).all(is_key)
}

//! Runs the checks that need the syntax trees of run-time functions, parsing each file once.

mod mutations;
mod return_values;

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{ArrowFunctionBody, Expression, FormalParameters, FunctionBody, Statement};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::callbacks::{self, Callback};
use super::{Trees, infinite_loops};
use crate::syntax::parsed::{self, File};

/// A function literal.
#[derive(Clone, Copy)]
pub(super) struct Literal<'f, 'a> {
    pub(super) node: NodeId,
    pub(super) parameters: &'f FormalParameters<'a>,
    pub(super) body: Body<'f, 'a>,
}

/// The body of a function literal.
#[derive(Clone, Copy)]
pub(super) enum Body<'f, 'a> {
    /// `() => value`
    Value(&'f Expression<'a>),
    Statements(&'f FunctionBody<'a>),
}

impl<'a> Literal<'a, 'a> {
    fn of(node: NodeId, kind: AstKind<'a>) -> Option<Literal<'a, 'a>> {
        let (parameters, body) = match kind {
            AstKind::ArrowFunctionExpression(arrow) => {
                let body = match &arrow.body {
                    ArrowFunctionBody::FunctionBody(body) => Body::Statements(body),
                    other => Body::Value(other.as_expression()?),
                };
                (&*arrow.params, body)
            }
            AstKind::Function(function) => {
                (&*function.params, Body::Statements(function.body.as_ref()?))
            }
            _ => return None,
        };
        Some(Literal {
            node,
            parameters,
            body,
        })
    }

    /// Returns the function literal that this function returns, if any.
    fn inner(&self, literals: &BTreeMap<Span, Literal<'a, 'a>>) -> Option<Literal<'a, 'a>> {
        let value = match self.body {
            Body::Value(value) => value,
            Body::Statements(body) => match body.statements.last()? {
                Statement::ReturnStatement(last) => last.argument.as_ref()?,
                _ => return None,
            },
        };
        let span = Span::from(value.without_parentheses().span());
        literals.get(&span).copied()
    }
}

/// Checks all functions that are passed to commands.
pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let functions = callbacks::functions(trees);
    let mut found = Vec::new();
    for at in 0..trees.sources.len() {
        let Some((source, base)) = trees.sources.file(at) else {
            continue;
        };
        let end = base + source.text.len() as u32;
        let in_file = |callback: &&Callback| (base..=end).contains(&callback.span.start);
        let in_file: Vec<&Callback> = functions.iter().filter(in_file).collect();
        if in_file.is_empty() {
            continue;
        }
        parsed::with_file(source, |file| {
            for mut diagnostic in check_file(file, &in_file, base) {
                diagnostic.span = diagnostic.span.shifted(base);
                found.push(diagnostic);
            }
        });
    }
    found
}

fn check_file<'a>(file: &File<'_, 'a>, in_file: &[&Callback], base: u32) -> Vec<Diagnostic> {
    let mut literals: BTreeMap<Span, Literal<'a, 'a>> = BTreeMap::new();
    for node in file.semantic.nodes().iter() {
        let span = Span::from(node.kind().span());
        literals.extend(Literal::of(node.id(), node.kind()).map(|literal| (span, literal)));
    }
    let mut found = Vec::new();
    let mut own = Vec::new();
    for callback in in_file {
        let span = Span::new(
            callback.span.start - base,
            callback.span.end.saturating_sub(base),
        );
        let Some(literal) = literals.get(&span).copied() else {
            continue;
        };
        own.push(literal.node);
        found.extend(mutations::check(
            file,
            literal,
            callback.role,
            &callback.frozen,
        ));
        if callback.returned {
            match literal.inner(&literals) {
                Some(inner) => found.extend(mutations::check(file, inner, callback.role, &[true])),
                None => found.extend(return_values::check(file, literal, callback.role)),
            }
        }
    }
    found.extend(infinite_loops::check(file, &own));
    found
}

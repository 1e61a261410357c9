//! Finds the scripts that the restricted object model could run, but with another result than JavaScript.
//!
//! That model has no array holes, locales, set operations or iterator helpers. The search errs towards the standard model, which is only slower.

use oxc_ast::AstKind;
use oxc_ast::ast::{Argument, Expression, IdentifierReference, UnaryOperator};
use oxc_semantic::{AstNode, NodeId};
use oxc_span::GetSpan;
use vm::source::Sources;

use crate::syntax::parsed::{File, with_file};

/// The methods that a restricted program lacks, or runs without a locale.
const STANDARD_METHODS: [&str; 13] = [
    "difference",
    "intersection",
    "isDisjointFrom",
    "isSubsetOf",
    "isSupersetOf",
    "localeCompare",
    "symmetricDifference",
    "toLocaleDateString",
    "toLocaleLowerCase",
    "toLocaleString",
    "toLocaleTimeString",
    "toLocaleUpperCase",
    "union",
];

/// Returns whether any file may create an array hole, or names one of the [`STANDARD_METHODS`].
pub(super) fn needs_standard(sources: &Sources) -> bool {
    let mut is_needed = false;
    for source in sources.iter() {
        with_file(source, |file| {
            let mut nodes = file.semantic.nodes().iter();
            is_needed |= nodes.any(|node| {
                names_standard_method(node)
                    || uses_iterator_helper(node)
                    || may_create_hole(file, node)
            });
        });
    }
    is_needed
}

fn names_standard_method(node: &AstNode<'_>) -> bool {
    let name = match node.kind() {
        AstKind::IdentifierName(name) => name.name.as_str(),
        AstKind::StringLiteral(text) => text.value.as_str(),
        _ => return false,
    };
    STANDARD_METHODS.contains(&name)
}

/// Finds a member of an iterator, as in `list.values().map(…)`.
fn uses_iterator_helper(node: &AstNode<'_>) -> bool {
    let AstKind::StaticMemberExpression(member) = node.kind() else {
        return false;
    };
    let Expression::CallExpression(call) = member.object.get_inner_expression() else {
        return false;
    };
    let is_iterator = matches!(
        (call.callee_name(), call.arguments.len()),
        (Some("entries" | "keys" | "values"), 0) | (Some("matchAll"), 1)
    );
    is_iterator && member.property.name != "next"
}

fn may_create_hole(file: &File<'_, '_>, node: &AstNode<'_>) -> bool {
    let may_be_array = |object| !is_plain_object(file, object);
    match node.kind() {
        AstKind::Elision(_) => true,
        AstKind::IdentifierReference(name) if name.name == "Array" => {
            !creates_no_hole(file, node.id())
        }
        AstKind::ComputedMemberExpression(member) => {
            is_changed(file, node.id()) && may_be_array(&member.object)
        }
        AstKind::StaticMemberExpression(member) if member.property.name == "length" => {
            is_changed(file, node.id()) && may_be_array(&member.object)
        }
        AstKind::CallExpression(call)
            if call.callee.is_specific_member_access("Object", "assign") =>
        {
            let target = call.arguments.first().and_then(Argument::as_expression);
            target.is_none_or(may_be_array)
        }
        _ => false,
    }
}

/// Returns whether a use of `Array` creates no array, or one whose holes are gone at once, as in `Array(n).fill(0)`.
fn creates_no_hole(file: &File<'_, '_>, name: NodeId) -> bool {
    let mut ancestors = file.ancestors(name);
    match ancestors.next() {
        Some(
            AstKind::StaticMemberExpression(_)
            | AstKind::TSTypeReference(_)
            | AstKind::BinaryExpression(_),
        ) => true,
        Some(AstKind::CallExpression(_) | AstKind::NewExpression(_)) => {
            match (ancestors.next(), ancestors.next()) {
                (Some(AstKind::SpreadElement(_)), Some(AstKind::ArrayExpression(_))) => true,
                (
                    Some(AstKind::StaticMemberExpression(method)),
                    Some(AstKind::CallExpression(call)),
                ) => {
                    matches!(
                        (method.property.name.as_str(), call.arguments.len()),
                        ("fill", 1) | ("keys", 0)
                    )
                }
                _ => false,
            }
        }
        _ => false,
    }
}

/// Returns whether a member expression is assigned to or deleted.
fn is_changed(file: &File<'_, '_>, member: NodeId) -> bool {
    let span = file.semantic.nodes().kind(member).span();
    let is_target = |target: oxc_span::Span| target.contains_inclusive(span);
    let mut ancestors = file.ancestors(member);
    match ancestors.find(|it| !is_transparent(*it)) {
        Some(AstKind::AssignmentExpression(assignment)) => is_target(assignment.left.span()),
        Some(AstKind::AssignmentTargetWithDefault(target)) => is_target(target.binding.span()),
        Some(AstKind::ForInStatement(statement)) => is_target(statement.left.span()),
        Some(AstKind::ForOfStatement(statement)) => is_target(statement.left.span()),
        Some(AstKind::UnaryExpression(unary)) => unary.operator == UnaryOperator::Delete,
        Some(
            AstKind::UpdateExpression(_)
            | AstKind::ArrayAssignmentTarget(_)
            | AstKind::AssignmentTargetRest(_)
            | AstKind::AssignmentTargetPropertyProperty(_),
        ) => true,
        _ => false,
    }
}

fn is_transparent(kind: AstKind<'_>) -> bool {
    matches!(
        kind,
        AstKind::ParenthesizedExpression(_)
            | AstKind::ChainExpression(_)
            | AstKind::TSAsExpression(_)
            | AstKind::TSNonNullExpression(_)
            | AstKind::TSSatisfiesExpression(_)
            | AstKind::TSTypeAssertion(_)
    )
}

/// Returns whether an expression is an object literal or `new`, or a variable that can only hold one.
fn is_plain_object(file: &File<'_, '_>, expression: &Expression<'_>) -> bool {
    let value = match expression.get_inner_expression() {
        Expression::Identifier(name) => only_value(file, name),
        other => Some(other),
    };
    // A restricted program can construct only built-ins, and `new Array` is found by its name.
    matches!(
        value,
        Some(Expression::ObjectExpression(_) | Expression::NewExpression(_))
    )
}

fn only_value<'a>(
    file: &File<'_, 'a>,
    name: &IdentifierReference<'_>,
) -> Option<&'a Expression<'a>> {
    let scoping = file.semantic.scoping();
    let symbol = scoping.get_reference(name.reference_id()).symbol_id()?;
    let AstKind::VariableDeclarator(variable) = file.semantic.symbol_declaration(symbol).kind()
    else {
        return None;
    };
    let is_fixed = variable.id.is_binding_identifier()
        && scoping.symbol_redeclarations(symbol).is_empty()
        && !scoping.symbol_is_mutated(symbol);
    let initial = variable.init.as_ref().filter(|_| is_fixed)?;
    Some(initial.get_inner_expression())
}

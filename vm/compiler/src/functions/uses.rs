//! Finds what each function does with `this`, `new.target`, `super` and `arguments`, so that only those are bound.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_semantic::{AstNodes, NodeId, Semantic};
use oxc_span::{GetSpan, Span};

/// What a function may do with `arguments`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ArgumentsUse {
    #[default]
    None,
    ReadsLength,
    ReadsElements,
    ChangesElements,
}

impl ArgumentsUse {
    /// Classifies one occurrence of the name.
    fn at(nodes: &AstNodes<'_>, name: NodeId) -> ArgumentsUse {
        let parent = nodes.parent_id(name);
        let span = nodes.kind(parent).span();
        let is_changed = match (nodes.kind(parent), nodes.parent_kind(parent)) {
            (AstKind::StaticMemberExpression(it), _) if it.property.name == "length" => {
                return ArgumentsUse::ReadsLength;
            }
            (AstKind::ComputedMemberExpression(_), AstKind::AssignmentExpression(it)) => {
                it.left.span() == span
            }
            (AstKind::ComputedMemberExpression(_), AstKind::UpdateExpression(_)) => true,
            (AstKind::CallExpression(call), _) => {
                let function = call.callee.get_member_expr().map(|it| it.object());
                let method = function.and_then(|it| it.get_member_expr()?.static_property_name());
                matches!(
                    method,
                    Some("reverse" | "shift" | "sort" | "splice" | "unshift")
                )
            }
            _ => false,
        };
        if is_changed {
            ArgumentsUse::ChangesElements
        } else {
            ArgumentsUse::ReadsElements
        }
    }
}

/// The keywords that a function uses, including in its arrow functions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Uses {
    pub(super) this: bool,
    pub(super) new_target: bool,
    pub(super) arguments: ArgumentsUse,
    /// `super`
    pub(super) home: bool,
}

/// Returns the source range of a field's initialiser or of a static block.
pub(super) fn initialiser_span(kind: AstKind<'_>) -> Option<Span> {
    match kind {
        AstKind::PropertyDefinition(field) => field.value.as_ref().map(GetSpan::span),
        AstKind::StaticBlock(block) => Some(block.span),
        _ => None,
    }
}

pub(super) fn find_uses(semantic: &Semantic<'_>) -> BTreeMap<u32, Uses> {
    let mut found: BTreeMap<u32, Uses> = BTreeMap::new();
    for node in semantic.nodes().iter() {
        let mut arguments = ArgumentsUse::None;
        let mark: fn(&mut Uses) = match node.kind() {
            AstKind::ThisExpression(_) => |uses| uses.this = true,
            AstKind::Super(_) => |uses| (uses.this, uses.home) = (true, true),
            AstKind::NewTarget(_) => |uses| uses.new_target = true,
            AstKind::IdentifierReference(name) if name.name == "arguments" => {
                arguments = ArgumentsUse::at(semantic.nodes(), node.id());
                |_| {}
            }
            _ => continue,
        };
        let span = node.kind().span();
        let is_owner = |kind: &AstKind<'_>| {
            matches!(kind, AstKind::Function(_))
                || initialiser_span(*kind).is_some_and(|outer| outer.contains_inclusive(span))
        };
        if let Some(AstKind::Function(function)) =
            semantic.nodes().ancestor_kinds(node.id()).find(is_owner)
        {
            let uses = found.entry(function.span.start).or_default();
            mark(uses);
            uses.arguments = uses.arguments.max(arguments);
        }
    }
    found
}

//! Finds the methods of a class, including those that it inherits within its file.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::ast::{ClassElement, Expression, MethodDefinition, MethodDefinitionKind};
use oxc_semantic::NodeId;

use crate::lints::tasks::script::Script;

/// The methods of an object by name, except its `#methods`.
pub(in crate::lints::tasks) type Methods<'a> = BTreeMap<String, &'a MethodDefinition<'a>>;

pub(in crate::lints::tasks) fn methods<'a>(
    script: &Script<'_, '_, 'a>,
    class: NodeId,
) -> Methods<'a> {
    let mut methods = Methods::new();
    let mut seen = BTreeSet::new();
    let mut next = Some(class);
    while let Some(node) = next
        && seen.insert(node)
        && let Some(class) = script.nodes().kind(node).as_class()
    {
        for element in &class.body.body {
            if let ClassElement::MethodDefinition(method) = element
                && method.kind == MethodDefinitionKind::Method
                && !method.r#static
                && method.value.body.is_some()
                && let Some(name) = method.key.static_name()
            {
                methods.entry(name.into_owned()).or_insert(&**method);
            }
        }
        next = class
            .heritage
            .as_ref()
            .and_then(|parent| match script.value(&parent.expression) {
                Expression::ClassExpression(parent) => Some(parent.node_id.get()),
                name => script.declaration(name),
            });
    }
    methods
}

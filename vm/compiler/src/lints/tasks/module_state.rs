//! Reports a worker's changes to the variables and collections of a module. A deploy can reset them.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::Expression;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::script::{Script, method};

const MUTATORS: [&str; 5] = ["add", "set", "push", "unshift", "delete"];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let (scoping, mut seen) = (script.semantic.scoping(), BTreeSet::new());
    let changes = script.nodes().iter().filter_map(|node| {
        let name = match node.kind() {
            AstKind::IdentifierReference(name) if scoping.get_reference(name.reference_id.get()?).is_write() => name,
            AstKind::CallExpression(call) => {
                let (object, _) = method(call).filter(|(_, name)| MUTATORS.contains(name))?;
                is_collection(script.value(object)).then_some(object.get_identifier_reference()?)?
            }
            _ => return None,
        };
        let symbol = script.symbol(name)?;
        let is_state = scoping.symbol_scope_id(symbol) == scoping.root_scope_id() && script.worker_around(node.id()).is_some();
        (is_state && seen.insert(symbol)).then(|| {
            let message = format!("`{}` belongs to the module: each instance has its own copy, and a deploy can reset it", name.name);
            Diagnostic::lint(codes::MODULE_STATE, name.span().into(), message)
                .with_hint("keep it in a field of the class, or in a variable of the workflow")
        })
    });
    changes.collect()
}

fn is_collection(value: &Expression<'_>) -> bool {
    match value {
        Expression::NewExpression(new) => {
            new.callee.is_specific_id("Map") || new.callee.is_specific_id("Set")
        }
        other => matches!(other, Expression::ArrayExpression(_)),
    }
}

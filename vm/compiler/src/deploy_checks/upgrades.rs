//! Finds the calls of `upgrade`, at which a deploy must be able to move a run.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::Expression;
use vm::Program;

use crate::syntax::parsed::with_file;

/// Returns the places at which the program calls `upgrade` of `troupe`, as `FILE:LINE`.
#[must_use]
pub fn upgrade_calls(program: &Program) -> BTreeSet<String> {
    let mut places = BTreeSet::new();
    let own = program.sources().iter().filter(|source| source.is_own());
    for source in own.filter(|source| source.text.contains("upgrade")) {
        with_file(source, |file| {
            let (nodes, scoping) = (file.semantic.nodes(), file.semantic.scoping());
            let is_upgrade = |callee: &Expression<'_>| {
                let (name, member) = match callee {
                    Expression::StaticMemberExpression(it) => {
                        (&it.object, Some(it.property.name.as_str()))
                    }
                    name => (name, None),
                };
                let reference = name.get_identifier_reference()?.reference_id.get()?;
                let declaration =
                    scoping.symbol_declaration(scoping.get_reference(reference).symbol_id()?);
                let import = nodes.parent_kind(declaration).as_import_declaration()?;
                let name = match nodes.kind(declaration) {
                    AstKind::ImportSpecifier(it) if member.is_none() => it.imported.name().as_str(),
                    _ => member?,
                };
                Some(import.source.value == "troupe" && name == "upgrade")
            };
            let calls = nodes
                .iter()
                .filter_map(|node| node.kind().as_call_expression());
            for call in calls.filter(|call| is_upgrade(&call.callee) == Some(true)) {
                let line = source.text[..call.span.start as usize]
                    .matches('\n')
                    .count()
                    + 1;
                places.insert(format!("{}:{line}", source.name));
            }
        });
    }
    places
}

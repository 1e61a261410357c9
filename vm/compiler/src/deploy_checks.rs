//! Reads from the sources of a program what a deploy must check: its keyed steps, and its calls of `upgrade`.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use vm::Program;

use crate::syntax::literal_text;
use crate::syntax::parsed::with_file;

/// Returns the names under which the steps with a literal name and a `key` store their results. The value is true if
/// the step has `formerly: null`, which declares that it continues no other.
#[must_use]
pub fn keyed_steps(program: &Program) -> BTreeMap<String, bool> {
    let mut steps = BTreeMap::new();
    for source in program.sources().iter().filter(|source| source.is_own()) {
        with_file(source, |file| {
            let calls = file
                .semantic
                .nodes()
                .iter()
                .filter_map(|node| node.kind().as_call_expression());
            steps.extend(calls.filter_map(identity));
        });
    }
    steps
}

fn identity(call: &CallExpression<'_>) -> Option<(String, bool)> {
    let argument = |at: usize| {
        Some(
            call.arguments
                .get(at)?
                .as_expression()?
                .get_inner_expression(),
        )
    };
    let (Some("step"), Expression::ObjectExpression(options)) = (call.callee_name(), argument(2)?)
    else {
        return None;
    };
    let option = |name: &str| {
        let mut properties = options.properties.iter().filter_map(|it| it.as_property());
        Some(
            &properties
                .find(|it| it.key.is_specific_static_name(name))?
                .value,
        )
    };
    option("key")?;
    let former = option("formerly");
    let name = former
        .and_then(literal_text)
        .or(literal_text(argument(0)?))?;
    Some((name.to_owned(), former.is_some_and(Expression::is_null)))
}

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

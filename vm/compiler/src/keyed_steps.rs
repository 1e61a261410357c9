//! Lists the keyed steps of a program of edition 3, so that a deploy can notice that one has been renamed.

use std::collections::BTreeMap;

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

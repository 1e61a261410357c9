//! Finds the secrets that a program names, which are the only ones that its command trees can use.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{AssignmentExpression, Expression};
use vm::commands::code::ControlCode;
use vm::commands::instruction::Operand;
use vm::commands::rules::TreeRules;
use vm::data::Data;
use vm::source::Sources;

use crate::modules::Graph;
use crate::syntax::literal_text;
use crate::syntax::parsed::{File, with_file};

/// The property that names a secret in a header.
const SECRET: &str = "secret";

/// Returns rules with the secrets of the variables, and those that the script's functions name.
pub(super) fn of_program(graph: &Graph, sources: &Sources) -> TreeRules {
    let mut sites = Vec::new();
    for source in sources.iter() {
        if source.is_own() && source.text.contains(SECRET) {
            with_file(source, |file| sites.extend(names_in_source(file)));
        }
    }
    // The hash of a program must not depend on variables that it does not contain.
    let is_used = |value: &&String| {
        vm::placeholder::find(value).is_some() && sources.iter().any(|it| it.text.contains(*value))
    };
    TreeRules {
        computes_secret_names: sites.iter().any(Option::is_none),
        secret_names: sites.into_iter().flatten().collect(),
        placeholders: graph.variables.values().filter(is_used).cloned().collect(),
        ..TreeRules::default()
    }
}

/// Adds the secrets in a tree's messages, whose names the build stage may have computed or imported.
pub(super) fn add_constants(rules: &mut TreeRules, code: &ControlCode) {
    let mut names: BTreeSet<String> = rules.secret_names.drain(..).collect();
    for operand in &code.operands {
        match operand {
            Operand::Value(data) => names_in_data(data, &mut names),
            Operand::Object(properties) => {
                let named = properties.iter().filter(|(key, _)| *key == *SECRET);
                for (_, value) in named {
                    if let Some(Operand::Value(Data::Text(name))) =
                        code.operands.get(value.0 as usize)
                    {
                        names.insert(name.to_string_lossy());
                    }
                }
            }
            _ => {}
        }
    }
    rules.secret_names.extend(names);
}

fn names_in_data(data: &Data, names: &mut BTreeSet<String>) {
    let name = data.property(SECRET).and_then(Data::as_text);
    names.extend(name.map(|it| it.to_string_lossy()));
    match data {
        Data::Object(object) => {
            (object.properties().iter()).for_each(|(_, it)| names_in_data(it, names));
        }
        Data::Array(array) => array.items().iter().for_each(|it| names_in_data(it, names)),
        _ => {}
    }
}

/// Returns the values of all properties `secret`, with `None` for a computed one.
fn names_in_source(file: &File<'_, '_>) -> Vec<Option<String>> {
    let mut names = Vec::new();
    for node in file.semantic.nodes().iter() {
        match node.kind() {
            AstKind::ObjectProperty(it) if it.key.is_specific_static_name(SECRET) => {
                names.extend(possible_texts(file, &it.value));
            }
            AstKind::AssignmentExpression(it) if assigns_secret(it) && it.operator.is_assign() => {
                names.extend(possible_texts(file, &it.right));
            }
            AstKind::AssignmentExpression(it) if assigns_secret(it) => names.push(None),
            _ => {}
        }
    }
    names
}

fn assigns_secret(assignment: &AssignmentExpression<'_>) -> bool {
    let member = assignment.left.as_member_expression();
    member.is_some_and(|it| it.static_property_name() == Some(SECRET))
}

/// Returns the values of a literal, of a variable that one initialises, or of a choice between such expressions.
fn possible_texts(file: &File<'_, '_>, expression: &Expression<'_>) -> Vec<Option<String>> {
    let text = |it: &Expression<'_>| Some(literal_text(it.get_inner_expression())?.to_string());
    match expression.get_inner_expression() {
        Expression::ConditionalExpression(choice) => [&choice.consequent, &choice.alternate]
            .into_iter()
            .flat_map(|it| possible_texts(file, it))
            .collect(),
        Expression::Identifier(name) => {
            let scoping = file.semantic.scoping();
            let symbol = scoping.get_reference(name.reference_id()).symbol_id();
            let is_assigned = symbol.is_some_and(|it| scoping.symbol_is_mutated(it));
            match symbol.map(|it| file.semantic.symbol_declaration(it).kind()) {
                Some(AstKind::VariableDeclarator(variable)) if is_assigned => {
                    vec![variable.init.as_ref().and_then(text), None]
                }
                Some(AstKind::VariableDeclarator(variable)) => {
                    vec![variable.init.as_ref().and_then(text)]
                }
                _ => vec![None],
            }
        }
        other => vec![text(other)],
    }
}

//! Compiles the variables of a project into a program, as a generated file that fills `process.env`.
//!
//! The program's hash therefore covers them, and a run keeps its values until it is migrated.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, Expression};
use serde_json::json;
use vm::Program;
use vm::source::Source;

use crate::modules::{Graph, Variables};
use crate::runtime::mentions;
use crate::syntax::literal_text;
use crate::syntax::parsed::with_file;

const FILE: &str = "troupe:variables.ts";
const PREFIX: &str = "Object.assign(runtime.process.env, ";
const SUFFIX: &str = ");\n";
/// Precedes the list of the variables whose values are not those of the manifest.
const GIVEN: &str = "// Given to the deploy: ";

/// Adds the file after those of the runtime, if the program has variables or a project, and may read a variable.
pub(crate) fn add_to(graph: &mut Graph) {
    let reads = |source: &Source| !source.is_runtime() && mentions(&source.text, "process");
    if graph.project.is_none() && graph.variables.is_empty() || !graph.sources.iter().any(reads) {
        return;
    }
    let mut text = format!("{PREFIX}{}{SUFFIX}", json!(graph.variables));
    let declared = graph.declarations().values;
    let is_given = |(name, value): &(&String, &String)| {
        vm::placeholder::find(value).is_none() && declared.get(*name) != Some(*value)
    };
    let given = Vec::from_iter(
        graph
            .variables
            .iter()
            .filter(is_given)
            .map(|(name, _)| name),
    );
    if !given.is_empty() {
        text = format!("{text}{GIVEN}{}\n", json!(given));
    }
    graph.add_generated(Source::new(FILE, text));
}

/// Returns the variables of a program, and the names of those that its deploy has given.
fn read(program: &Program) -> Option<(Variables, Vec<String>)> {
    let file = program.sources().iter().find(|it| it.name == FILE)?;
    let (values, rest) = file.text.strip_prefix(PREFIX)?.split_once(SUFFIX)?;
    let given = rest.strip_prefix(GIVEN).map(serde_json::from_str);
    Some((
        serde_json::from_str(values).ok()?,
        given.and_then(Result::ok).unwrap_or_default(),
    ))
}

/// Returns the variables that an earlier deploy has given to the `old` program, and whose values the `new` one would lose
/// because they are not among those `given` now.
#[must_use]
pub fn forgotten_variables(old: &Program, new: &Program, given: &Variables) -> Vec<String> {
    let (Some((before, mut names)), Some((after, _))) = (read(old), read(new)) else {
        return Vec::new();
    };
    // An earlier release has not recorded where a value came from.
    if !old.workers().any(|it| it.is_strict(vm::semantics::LATEST)) {
        let plain = before
            .iter()
            .filter(|(_, value)| vm::placeholder::find(value).is_none());
        names = plain.map(|(name, _)| name.clone()).collect();
    }
    let is_used = |name: &str| {
        let mut sources = new.sources().iter().filter(|it| it.name != FILE);
        sources.any(|it| mentions(&it.text, name) || it.is_own() && may_read_any_variable(it))
    };
    let is_secret = |name: &String| {
        after
            .get(name)
            .is_some_and(|it| vm::placeholder::find(it).is_some())
    };
    names.retain(|name| {
        !given.contains_key(name)
            && before.get(name) != after.get(name)
            && !is_secret(name)
            && is_used(name)
    });
    names
}

/// Returns whether a file uses `process.env` other than to read a variable by its name.
fn may_read_any_variable(source: &Source) -> bool {
    let mut is_found = false;
    with_file(source, |file| {
        let nodes = file.semantic.nodes();
        is_found = nodes.iter().any(|node| {
            let is_environment = matches!(node.kind(), AstKind::StaticMemberExpression(it)
                if it.property.name == "env" && it.object.is_specific_id("process"));
            is_environment
                && match nodes.parent_kind(node.id()) {
                    AstKind::StaticMemberExpression(_) => false,
                    AstKind::ComputedMemberExpression(it) => literal_text(&it.expression).is_none(),
                    AstKind::VariableDeclarator(it) => {
                        !matches!(&it.id, BindingPattern::ObjectPattern(it) if it.rest.is_none())
                    }
                    _ => true,
                }
        });
    });
    is_found
}

/// Returns the variables that a file reads from `process.env` by their names. It must have passed the nesting check.
#[must_use]
pub fn variables_read_by(source: &Source) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let is_environment = |it: &Expression<'_>| it.is_specific_member_access("process", "env");
    with_file(source, |file| {
        for node in file.semantic.nodes().iter() {
            match node.kind() {
                AstKind::StaticMemberExpression(it) if is_environment(&it.object) => {
                    names.insert(it.property.name.to_string());
                }
                AstKind::ComputedMemberExpression(it) if is_environment(&it.object) => {
                    names.extend(literal_text(&it.expression).map(str::to_owned));
                }
                AstKind::VariableDeclarator(it)
                    if let BindingPattern::ObjectPattern(pattern) = &it.id
                        && it.init.as_ref().is_some_and(is_environment) =>
                {
                    names.extend(
                        pattern
                            .properties
                            .iter()
                            .filter_map(|it| Some(it.key.static_name()?.into_owned())),
                    );
                }
                _ => {}
            }
        }
    });
    names
}

/// Returns the values that the deploy of a program has given, as opposed to its manifest.
#[must_use]
pub fn given_variables(program: &Program) -> Variables {
    let (mut variables, given) = read(program).unwrap_or_default();
    variables.retain(|name, _| given.contains(name));
    variables
}

/// Returns a manifest with which the sources of a program get its variables and hosts, unless they have neither. It
/// requires the [`given_variables`].
#[must_use]
pub fn manifest_of(program: &Program) -> Option<String> {
    let mut manifest = serde_json::Map::new();
    if let Some((variables, given)) = read(program) {
        let mut variables = json!(variables);
        for name in given {
            variables[name] = serde_json::Value::Null;
        }
        manifest.insert("variables".to_owned(), variables);
    }
    let hosts = crate::declared_hosts(program);
    if !hosts.is_empty() {
        manifest.insert("hosts".to_owned(), json!(hosts));
    }
    (!manifest.is_empty()).then(|| format!("{:#}\n", json!(manifest)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::modules::MANIFEST;

    #[test]
    fn the_manifest_of_a_program_reproduces_its_variables() {
        let compile = |manifest: String| {
            let script = "import { workflow } from 'troupe'; export const Main = workflow(async () => process.env.A);";
            let files = BTreeMap::from([
                ("main.js".to_owned(), script.to_owned()),
                (MANIFEST.to_owned(), manifest),
            ]);
            crate::compile_files("main.js", &files, &vm::BuildLimits::default())
                .unwrap()
                .program
        };
        let program = compile(json!({ "variables": { "A": "1" }, "hosts": { "bank.example": { "idempotent": true } } }).to_string());
        let manifest = manifest_of(&program).unwrap();
        assert!(manifest.contains("bank.example"), "{manifest}");
        let again = compile(manifest);
        assert_eq!(again.hash(), program.hash());
    }
}

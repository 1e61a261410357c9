//! Compiles the variables of a project into a program, as a generated file that fills `process.env`.
//!
//! The program's hash therefore covers them, and a run keeps its values until it is migrated.

use serde_json::json;
use vm::Program;
use vm::source::Source;

use crate::modules::{Graph, Variables};
use crate::runtime::mentions;

const FILE: &str = "troupe:variables.ts";
const PREFIX: &str = "Object.assign(runtime.process.env, ";
const SUFFIX: &str = ");\n";

/// Adds the file after those of the runtime, if the program has variables or a project, and may read a variable.
pub(crate) fn add_to(graph: &mut Graph) {
    let reads = |source: &Source| !source.is_runtime() && mentions(&source.text, "process");
    if graph.project.is_none() && graph.variables.is_empty() || !graph.sources.iter().any(reads) {
        return;
    }
    let text = format!("{PREFIX}{}{SUFFIX}", json!(graph.variables));
    graph.add_generated(Source::new(FILE, text));
}

fn variables_of(program: &Program) -> Option<Variables> {
    let file = program.sources().iter().find(|it| it.name == FILE)?;
    let json = file.text.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?;
    serde_json::from_str(json).ok()
}

/// Returns a manifest with which the sources of a program get its variables and hosts, unless they have neither.
#[must_use]
pub fn manifest_of(program: &Program) -> Option<String> {
    let mut manifest = serde_json::Map::new();
    if let Some(variables) = variables_of(program) {
        manifest.insert("variables".to_owned(), json!(variables));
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

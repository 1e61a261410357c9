//! Compiles the variables of a project into a program, as a generated file that fills `process.env`.
//!
//! The program's hash therefore covers them, and a run keeps its values until it is migrated.

use serde_json::json;
use vm::source::Source;
use vm::{Edition, Program};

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

/// Returns a manifest with which the sources of a program get its edition, rules and variables, unless they need none.
#[must_use]
pub fn manifest_of(program: &Program) -> Option<String> {
    let file = program.sources().iter().find(|source| source.name == FILE);
    let variables: Option<Variables> = file.and_then(|file| {
        serde_json::from_str(file.text.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?).ok()
    });
    let edition = program.edition();
    (variables.is_some() || edition != Edition::First).then(|| {
        let mut manifest =
            json!({ "edition": edition.number(), "variables": variables.unwrap_or_default() });
        if resends_requests(program) {
            manifest["retries"] = json!("requests");
        }
        if program.confirms_changed_requests() {
            manifest["changedRequests"] = json!("confirm");
        }
        format!("{manifest:#}\n")
    })
}

fn resends_requests(program: &Program) -> bool {
    has_setting(program, r#""resendsRequests":true"#)
}

/// Returns whether a text that a program forwards can select a secret through a guessable placeholder. The runtime of
/// edition 3 prevents that, if the program was compiled for semantics version 7.
#[must_use]
pub fn accepts_guessable_placeholders(program: &Program) -> bool {
    !program.edition().has_workflows() || !has_setting(program, r#""canRecall":true"#)
}

/// Reads a setting from the generated file through which the runtime learns it.
fn has_setting(program: &Program, setting: &str) -> bool {
    let mut sources = program.sources().iter();
    sources.any(|it| it.name == "troupe:retries.cjs" && it.text.contains(setting))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::modules::MANIFEST;

    #[test]
    fn the_manifest_of_a_program_reproduces_its_rules() {
        let compile = |manifest: String| {
            let script =
                "import { workflow } from 'troupe'; export const Main = workflow(async () => 1);";
            let files = BTreeMap::from([
                ("main.js".to_owned(), script.to_owned()),
                (MANIFEST.to_owned(), manifest),
            ]);
            crate::compile_files("main.js", &files, &vm::BuildLimits::default())
                .unwrap()
                .program
        };
        for (field, value) in [
            ("retries", "requests"),
            ("retries", "functions"),
            ("changedRequests", "confirm"),
            ("changedRequests", "warn"),
        ] {
            let program = compile(json!({ "edition": 3, field: value }).to_string());
            assert_eq!(
                compile(manifest_of(&program).unwrap()).hash(),
                program.hash(),
                "{field}: {value}"
            );
        }
    }
}

//! Runs every case of a command tree again with a class and with a workflow in its file, which must change no result.

use std::collections::BTreeSet;

use compiler::compile_files;
use vm::{BuildLimits, Program};

use crate::language::cases::{Case, Document};
use crate::language::pages::{name_of, pages, run_case};

/// The cases whose output differs, by page and title.
const DIFFERENT: &[(&str, &str)] = &[
    // A restricted program fails where a standard one has the feature.
    ("32-", "bind"),
    // Both fail, and the script passes on the wording of the error.
    ("23-", "a captured Map"),
    ("31-", "ways to mutate a state"),
    ("31-", "locally created values are mutable"),
];

/// Removes the wording and the stack of each error that fails a run, and keeps its code.
fn without_wording(output: &str) -> Vec<String> {
    let cut = |line: &str, start: &str, end: &str| {
        let (before, rest) = line.split_once(start)?;
        let (code, after) = (rest.get(..4)?, rest.rsplit_once(end)?.1);
        Some(format!("{before}{start}{code}{end}{after}"))
    };
    let shorten = |line: &str| {
        if line.starts_with('#') {
            cut(line, "(E", ")")
        } else {
            cut(
                line,
                r#"{"status":"failed","error":{"code":"E"#,
                r#"},"state":"#,
            )
        }
    };
    let lines = output.lines();
    lines
        .map(|line| shorten(line).unwrap_or_else(|| line.to_owned()))
        .collect()
}

fn compiled(case: &Case) -> Option<Program> {
    let script = case.script.as_ref()?;
    let entry = format!("{}.{}", case.file_name(), script.language);
    let mut files = case.files.clone();
    files.insert(entry.clone(), script.body.clone());
    let compiled = compile_files(&entry, &files, &BuildLimits::default());
    compiled.ok().map(|it| it.program)
}

/// Appends a text to each restricted script, and compares the outputs.
fn assert_same_results(addition: &str) {
    let mut failures = Vec::new();
    let mut different = BTreeSet::new();
    let mut count = 0;
    for path in pages() {
        let page = name_of(&path);
        for mut case in Document::parse(&std::fs::read_to_string(&path).unwrap()).cases {
            case.expectations
                .retain(|(_, block)| block.language == "output");
            if case.expectations.is_empty() || compiled(&case).is_none_or(|it| it.is_standard()) {
                continue;
            }
            count += 1;
            case.script.as_mut().unwrap().body.push_str(addition);
            let expected = &case.expectations[0].1.body;
            let actual = run_case(&case).remove(0).1;
            if without_wording(&actual) == without_wording(expected) {
                continue;
            }
            let is_listed = |it: &&(&str, &str)| page.starts_with(it.0) && case.title == it.1;
            match DIFFERENT.iter().find(is_listed) {
                Some(listed) => drop(different.insert(*listed)),
                None => failures.push(format!(
                    "{page}: {}\n--- as written\n{expected}--- with the addition\n{actual}",
                    case.title
                )),
            }
        }
    }
    assert!(count > 300, "only {count} cases are restricted programs");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(different, DIFFERENT.iter().copied().collect());
}

#[test]
fn a_class_in_its_file_does_not_change_the_result_of_a_tree() {
    assert_same_results(";class Unused {}\n");
}

/// The workflow is not exported, so each case still runs the same worker.
#[test]
fn a_workflow_in_its_file_does_not_change_the_result_of_a_tree() {
    assert_same_results(
        ";import { workflow as unusedWorkflow } from 'troupe'; const Unused = unusedWorkflow(async () => 1);\n",
    );
}

//! Applies the suggested fixes to every language case. A script that compiled must still compile and behave the same,
//! and a fix must not introduce a syntax error.

use std::collections::BTreeMap;
use std::path::Path;

use compiler::{apply_fixes, compile_files};
use sandbox::run::{Run, RunOptions};
use vm::data::messages::parse_messages;
use vm::{BuildLimits, Diagnostic, Limits, Program, Sources};

use crate::language::cases::{Case, Document};

/// Maximum number of rounds of applying fixes. A script that needs more is assumed never to converge.
const PASSES_MAX: usize = 40;

type Texts = BTreeMap<String, String>;

fn compiled(entry: &str, files: &Texts) -> (Option<Program>, Sources, Vec<Diagnostic>) {
    match compile_files(entry, files, &BuildLimits::default()) {
        Ok(compiled) => (Some(compiled.program), compiled.sources, compiled.lints),
        Err(rejected) => (None, rejected.sources, rejected.diagnostics),
    }
}

/// Applies fixes until none remain.
fn fixed(entry: &str, files: &Texts) -> Texts {
    let mut files = files.clone();
    for _ in 0..PASSES_MAX {
        let (_, sources, diagnostics) = compiled(entry, &files);
        let changed = apply_fixes(&sources, &diagnostics);
        if changed.is_empty() {
            return files;
        }
        files.extend(
            changed
                .into_iter()
                .map(|changed| (changed.path, changed.text)),
        );
    }
    panic!("the fixes of {entry} do not converge:\n{}", files[entry]);
}

/// Runs a case and returns its output. Returns `None` if it cannot run or prints a stack trace, since fixes move lines.
fn output(case: &Case, program: &Program) -> Option<String> {
    let mut options = RunOptions::default();
    for (flag, value) in case.flags() {
        match flag.as_str() {
            "--worker" => options.worker = Some(value),
            "--config" => {
                options.config = vm::Data::from_json(&value, &Limits::default()).unwrap();
            }
            _ => return None,
        }
    }
    let messages = parse_messages(&case.messages, &Limits::default());
    let (events, end) = Run::new(program, options)
        .ok()?
        .execute(&messages.ok()?)
        .ok()?;
    let sent: Vec<String> = events.iter().filter_map(|event| event.to_line()).collect();
    let end = end.to_line();
    (!end.contains("\"stack\"")).then(|| format!("{}\n{end}", sent.join("\n")))
}

#[test]
fn fixes_preserve_behaviour() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/lang");
    let (mut changed, mut ran) = (0, 0);
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let document = Document::parse(&std::fs::read_to_string(&path).unwrap());
        for case in &document.cases {
            let script = case.script.as_ref().unwrap();
            let entry = format!("{}.{}", case.file_name(), script.language);
            let mut files = case.files.clone();
            files.insert(entry.clone(), script.body.clone());
            let after = fixed(&entry, &files);
            if after == files {
                continue;
            }
            changed += 1;
            let title = &case.title;
            let (before, _, _) = compiled(&entry, &files);
            let (program, sources, remaining) = compiled(&entry, &after);
            let syntax = remaining.iter().find(|found| found.code.code == "E0101");
            assert!(
                syntax.is_none(),
                "{title}: {}",
                syntax.unwrap().render(&sources, false)
            );
            let is_shorthand = |found: &&Diagnostic| matches!(found.code.code, "W0001" | "W0002");
            let remaining = remaining.iter().find(is_shorthand);
            assert!(
                remaining.is_none(),
                "{title}: a shorthand remains\n{}",
                after[&entry]
            );
            let Some(before) = before else { continue };
            let program = program.unwrap_or_else(|| panic!("{title} no longer compiles"));
            let outputs = (output(case, &before), output(case, &program));
            if let (Some(before), Some(now)) = outputs {
                ran += 1;
                assert_eq!(before, now, "{title}\n{}", after[&entry]);
            }
        }
    }
    assert!(
        changed >= 15 && ran >= 8,
        "{changed} changed, {ran} of them ran"
    );
}

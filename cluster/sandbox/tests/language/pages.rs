//! Runs the language cases in the Markdown files under `tests/lang`.
//!
//! A case is a heading with a `js` or `ts` block and its expectations: `output` (the lines of `troupe run`, with
//! standard error prefixed by `#`), `error` (diagnostics), `lints` or `ops`. A `js` block with a path after the
//! language is an additional file. A `messages` block holds the input and a `run` block the flags. A line `Rules: L1.2`
//! names the rules of `docs/reference/language.md` that the case covers.
//!
//! `TROUPE_UPDATE_CASES=1` rewrites the expectations. `TROUPE_CASES=03` runs only the pages with that name prefix.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use compiler::compile_files;
use sandbox::Event;
use sandbox::run::{Run, RunOptions};
use vm::Diagnostic;
use vm::data::messages::parse_messages;
use vm::source::Lookup as _;
use vm::{BuildLimits, Data, Limits, Sources};

use crate::language::cases::{Case, Document};
use crate::language::stored;

/// Returns the pages, sorted by name.
pub(crate) fn pages() -> Vec<PathBuf> {
    pages_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/lang"))
}

pub(crate) fn pages_in(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    paths.sort();
    assert!(!paths.is_empty(), "there are no language cases");
    paths
}

pub(crate) fn name_of(page: &Path) -> String {
    page.file_name().unwrap().to_string_lossy().into_owned()
}

#[test]
fn every_language_case_passes() {
    check_pages(&pages(), run_case);
}

/// Compares each expectation of the pages with the text that `run_case` returns for it.
pub(crate) fn check_pages(pages: &[PathBuf], run_case: fn(&Case) -> Vec<(usize, String)>) {
    let update = std::env::var_os("TROUPE_UPDATE_CASES").is_some();
    let only = std::env::var("TROUPE_CASES").unwrap_or_default();
    let mut failures = Vec::new();
    let mut count = 0;
    for path in pages {
        let name = name_of(path);
        if !name.starts_with(&only) {
            continue;
        }
        let text = std::fs::read_to_string(path).unwrap();
        let mut document = Document::parse(&text);
        for case in document.cases.clone() {
            count += 1;
            for (at, actual) in run_case(&case) {
                let expected = &document.blocks[at].body;
                if *expected != actual && !update {
                    failures.push(format!(
                        "{name}: {}\n--- expected\n{expected}--- actual\n{actual}",
                        case.title
                    ));
                }
                document.blocks[at].body = actual;
            }
        }
        if update {
            std::fs::write(path, with_blocks(&document, &text)).unwrap();
        }
    }
    assert!(
        failures.is_empty(),
        "{} of {count} cases fail:\n\n{}",
        failures.len(),
        failures.join("\n")
    );
}

/// Pages whose trees use the lints and the build-stage checks that inspect functions.
const INSPECTING_PAGES: [&str; 4] = ["08-", "19-", "32-", "36-"];

/// Adding a class makes a script a standard program, which must not change the diagnostics of its trees.
#[test]
fn trees_have_the_same_diagnostics_in_standard_programs() {
    let mut failures = Vec::new();
    for path in pages() {
        if !INSPECTING_PAGES
            .iter()
            .any(|prefix| name_of(&path).starts_with(prefix))
        {
            continue;
        }
        for mut case in Document::parse(&std::fs::read_to_string(&path).unwrap()).cases {
            case.expectations
                .retain(|(_, block)| matches!(block.language.as_str(), "lints" | "error"));
            if case.expectations.is_empty() {
                continue;
            }
            case.script
                .as_mut()
                .unwrap()
                .body
                .push_str(";class Unused {}\n");
            for ((_, expected), (_, actual)) in case.expectations.iter().zip(run_case(&case)) {
                if expected.body != actual {
                    failures.push(format!(
                        "{}: {}\n{}--- actual\n{actual}",
                        name_of(&path),
                        case.title,
                        expected.body
                    ));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Error codes that no language case can produce, with the reason.
const WITHOUT_CASE: &[(&str, &str)] = &[
    (
        "E0108",
        "a statement that only the parser's other modes allow",
    ),
    ("E0110", "an internal compiler error"),
    ("E0122", "only earlier versions report it"),
    ("E0124", "a page cannot contain a binary file"),
    ("E0126", "only earlier versions report it"),
    (
        "E0130",
        "needs a manifest; covered by the tests of projects",
    ),
    ("E0208", "the reserved names change with each version"),
    (
        "E0370",
        "cases have no store; covered by the tests of tables",
    ),
    (
        "E0371",
        "cases have no store; covered by the tests of tables",
    ),
    (
        "E0414",
        "cases have no store; covered by the tests of tables",
    ),
    ("E0380", "a node searches for deadlocks"),
    ("E0311", "a shard routes each message to an instance"),
    ("E0312", "a shard never delivers to an ended run"),
    ("E0313", "only a host can fail to start a run"),
    ("E0314", "a shard queues such messages"),
    ("E0315", "only a stored worker can be damaged"),
    ("E0319", "cases do not print labels"),
    (
        "E0352",
        "needs a second script; covered by the restart tests",
    ),
    (
        "E0407",
        "needs megabytes of source; covered by the limit tests",
    ),
    (
        "E0420",
        "needs hundreds of files; covered by the module tests",
    ),
    (
        "E0421",
        "needs megabytes of files; covered by the module tests",
    ),
    ("W0036", "covered by the compiler's tests of portability"),
    ("W0037", "covered by the compiler's tests of portability"),
    (
        "E0363",
        "only a stored program has it; covered by the released data",
    ),
    ("W0038", "covered by the compiler's tests of portability"),
    ("W0039", "covered by the compiler's tests of portability"),
    ("W0040", "covered by the compiler's tests of portability"),
    ("W0043", "covered by the compiler's tests of portability"),
    (
        "W0052",
        "needs a manifest; covered by the tests of projects",
    ),
];

#[test]
fn every_code_of_an_error_has_a_case() {
    let text: String = [pages(), stored::pages()]
        .concat()
        .iter()
        .map(|page| std::fs::read_to_string(page).unwrap())
        .collect();
    for code in vm::codes::ALL {
        let shown = text.contains(code.code);
        let excused = WITHOUT_CASE
            .iter()
            .any(|(without, _)| *without == code.code);
        assert!(
            shown != excused,
            "{}: has a case: {shown}, listed in WITHOUT_CASE: {excused}",
            code.code
        );
    }
}

/// Returns the page with its blocks replaced by those of `document`.
fn with_blocks(document: &Document, original: &str) -> String {
    let mut out = String::new();
    let mut blocks = document.blocks.iter();
    let mut inside = false;
    for line in original.lines() {
        if line.starts_with("```") {
            out.push_str(line);
            out.push('\n');
            inside = !inside;
            if inside && let Some(block) = blocks.next() {
                out.push_str(&block.body);
            }
        } else if !inside {
            out.push_str(line);
            out.push('\n');
        }
    }
    out
}

/// Returns the actual text for each expectation of a case.
pub(crate) fn run_case(case: &Case) -> Vec<(usize, String)> {
    let (entry, files) = case.sources();
    let result = compile_files(&entry, &files, &BuildLimits::default());
    let mut actual = Vec::new();
    for (at, block) in &case.expectations {
        let text = match (block.language.as_str(), &result) {
            ("error", Ok(_)) => "(the script compiles)\n".to_owned(),
            (_, Err(rejected)) => diagnostics_text(&rejected.diagnostics, &rejected.sources),
            ("lints", Ok(compiled)) => {
                diagnostics_text(&compiled.lints, compiled.program.sources())
            }
            ("ops", Ok(compiled)) => control_level(&compiled.program.disassemble()),
            (_, Ok(compiled)) => run_text(case, &compiled.program),
        };
        actual.push((*at, text));
    }
    actual
}

/// Returns the command part of a disassembly. Function bytecode is an implementation detail.
fn control_level(text: &str) -> String {
    let lines = text
        .lines()
        .take_while(|line| !line.starts_with("function "));
    lines.map(|line| format!("{line}\n")).collect()
}

fn diagnostics_text(diagnostics: &[Diagnostic], sources: &Sources) -> String {
    let mut text = String::new();
    for diagnostic in diagnostics {
        let (source, position) = sources.locate(diagnostic.span.start).unwrap();
        // Omit the file name of the main script.
        let (_, base) = sources.file(0).unwrap();
        let is_entry = sources.file_at(diagnostic.span.start).unwrap().1 == base;
        let file = if is_entry {
            String::new()
        } else {
            format!("{}:", source.name)
        };
        writeln!(
            text,
            "{} {file}{}:{} {}",
            diagnostic.code.code, position.line, position.column, diagnostic.message
        )
        .unwrap();
        for note in &diagnostic.notes {
            writeln!(text, "  note: {note}").unwrap();
        }
        if let Some(hint) = &diagnostic.hint {
            writeln!(text, "  help: {hint}").unwrap();
        }
    }
    text
}

pub(crate) fn options_of(case: &Case) -> RunOptions {
    let mut options = RunOptions {
        limits: case_limits(case),
        ..RunOptions::default()
    };
    for (flag, value) in case.flags() {
        match flag.as_str() {
            "--worker" => options.worker = Some(value),
            "--key" => options.key = Some(value),
            "--config" => options.config = Data::from_json(&value, &Limits::default()).unwrap(),
            "--until" => options.until_ms = Some(value.parse().unwrap()),
            "--seed" => options.seed = value.parse().unwrap(),
            limit if limit.starts_with("--limits.") => {}
            other => panic!("{}: unknown flag {other}", case.title),
        }
    }
    options
}

pub(crate) fn run_text(case: &Case, program: &vm::Program) -> String {
    let options = options_of(case);
    let messages = parse_messages(&case.messages, &Limits::default()).unwrap();
    let run = match Run::new(program, options) {
        Ok(run) => run,
        Err(error) => return format!("{error}\n"),
    };
    match run.execute(&messages) {
        Err(error) => format!("{error}\n"),
        Ok((events, end)) => {
            let mut text = String::new();
            for line in events.iter().filter_map(event_text) {
                writeln!(text, "{line}").unwrap();
            }
            writeln!(text, "{}", end.to_line()).unwrap();
            text
        }
    }
}

fn case_limits(case: &Case) -> Limits {
    let mut limits = Limits::default();
    for (flag, value) in case.flags() {
        let number: u64 = value.parse().unwrap_or_default();
        match flag.as_str() {
            "--limits.turn_instructions" => limits.turn_instructions = number,
            "--limits.turn_allocated_bytes" => limits.turn_allocated_bytes = number,
            "--limits.turn_regex_steps" => limits.turn_regex_steps = number,
            "--limits.turn_sends" => limits.turn_sends = number,
            "--limits.reactive_sources" => limits.reactive_sources = number as u32,
            "--limits.state_bytes" => limits.state_bytes = number,
            "--limits.value_bytes" => limits.value_bytes = number as u32,
            "--limits.message_bytes" => limits.message_bytes = number,
            "--limits.turn_console_bytes" => limits.turn_console_bytes = number,
            "--limits.value_depth" => limits.value_depth = number as u16,
            "--limits.call_depth" => limits.call_depth = number as u32,
            _ => {}
        }
    }
    limits
}

pub(crate) fn event_text(event: &Event) -> Option<String> {
    Some(match event {
        Event::Sent { .. } => event.to_line()?,
        Event::Spawned { .. } => return None,
        Event::Suspended {
            at_ms,
            worker,
            error,
        } => format!(
            "# {at_ms} {worker} suspended ({}: {})",
            error.code, error.message
        ),
        Event::DeadLetter {
            at_ms,
            to,
            message,
            cause,
            ..
        } => {
            format!(
                "# {at_ms} dead letter for {to}: {} ({}: {})",
                message.to_json(),
                cause.code,
                cause.message
            )
        }
        Event::Late { at_ms, to, message } => {
            format!("# {at_ms} late reply for {to}: {}", message.to_json())
        }
        Event::Failed {
            at_ms,
            worker,
            error,
            restarts_at_ms,
        } => {
            let next = restarts_at_ms.map_or_else(
                || "stays failed".to_owned(),
                |at| format!("goes on at {at}"),
            );
            format!(
                "# {at_ms} {worker} failed ({}: {}), {next}",
                error.code, error.message
            )
        }
        Event::Console {
            at_ms,
            worker,
            line,
        }
        | Event::Note {
            at_ms,
            worker,
            line,
        } => format!("# {at_ms} {worker} says {line}"),
    })
}

//! Compiles and runs one test262 test as a standard program.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use compiler::functions::compile_as_package;
use compiler::{FileError, Files};
use vm::data::value::Value;
use vm::error::Trap;
use vm::image::Intrinsic;
use vm::machine::Machine;
use vm::machine::host::Host;
use vm::machine::memory::Memory;
use vm::{BuildLimits, Limits};

use crate::harness::{Harness, REPORT};
use crate::suite::{self, Expected, Test};
use crate::{rewriting, worker};

/// Where a test runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Place {
    /// As it is written: a module, or the body of a function.
    #[default]
    Script,
    /// In a function, with `let` instead of `var`.
    Function,
    /// The same in an async worker that is stored and reloaded after each statement and at each `await`.
    Worker,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The test behaves as the standard specifies.
    Passed,
    /// The test is not relevant, for this reason.
    Excluded(&'static str),
    /// The test deviates from the standard. Contains the first line of the error.
    Failed(String),
}

/// A host with constant time and randomness.
pub(crate) struct FixedHost;

impl<'p> Host<'p> for FixedHost {
    fn now_ms(&self) -> Result<f64, Trap> {
        Ok(1_700_000_000_000.0)
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        Ok(0x9e37_79b9_7f4a_7c15)
    }

    fn print(&self, _: String) {}
}

/// The file that imports the test.
const ENTRY: &str = "entry.js";

/// One test with its harness, and the fixtures that it may import.
struct TestFiles<'c> {
    checkout: &'c Path,
    name: String,
    source: String,
}

impl Files for TestFiles<'_> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        match path {
            ENTRY => Ok(format!("import './{}';", self.name)),
            _ if path == self.name => Ok(self.source.clone()),
            _ => std::fs::read_to_string(self.checkout.join("test").join(path))
                .map_err(|_| FileError::Missing),
        }
    }

    fn list(&self, _: &str) -> Vec<String> {
        Vec::new()
    }
}

/// Runs the test with the given path below the checkout's `test` directory. A panic is a failure.
pub(crate) fn run(checkout: &Path, name: &str, place: Place, harness: &mut Harness<'_>) -> Verdict {
    if let Some(reason) = suite::directory_exclusion(name) {
        return Verdict::Excluded(reason);
    }
    let bytes = std::fs::read(checkout.join("test").join(name)).unwrap();
    let text = String::from_utf8_lossy(&bytes);
    let test = Test::parse(&text);
    if let Some(reason) = test.exclusion() {
        return Verdict::Excluded(reason);
    }
    if place == Place::Script {
        return run_as_script(checkout, name, &test, harness);
    }
    let is_whole_file = ["module", "raw"]
        .iter()
        .any(|flag| test.flags.contains(flag));
    if is_whole_file || test.expected == Expected::SyntaxError {
        return Verdict::Excluded(
            "are modules or syntax errors, which cannot move into a function",
        );
    }
    let text = rewriting::with_lexical_variables(test.text);
    let test = Test::parse(&text);
    if place == Place::Function {
        return run_as_script(checkout, name, &test, harness);
    }
    let Some(body) = rewriting::with_waits(test.text, test.flags.contains(&"async")) else {
        return Verdict::Excluded("use `await` as a name");
    };
    let source = harness.worker_source(&test, &body);
    verdict(
        || match (worker::run(&source, &limits(&test))?, test.expected) {
            (Some(error), Expected::Throws(name)) if error.starts_with(name) => Ok(()),
            (None, Expected::Throws(name)) => Err(format!("expected a {name}")),
            (report, _) if test.flags.contains(&"async") => async_result(report.as_deref()),
            (error, _) => error.map_or(Ok(()), Err),
        },
    )
}

fn run_as_script(
    checkout: &Path,
    name: &str,
    test: &Test<'_>,
    harness: &mut Harness<'_>,
) -> Verdict {
    let (source, harness_lines) = harness.source(test);
    let name = if test.flags.contains(&"module") {
        name.to_owned()
    } else {
        format!("{name}.cjs")
    };
    let files = TestFiles {
        checkout,
        name,
        source,
    };
    verdict(|| check(test, &files, harness_lines))
}

fn async_result(report: Option<&str>) -> Result<(), String> {
    match report {
        Some("Test262:AsyncTestComplete") => Ok(()),
        Some(failure) => Err(failure.replace("Test262:AsyncTestFailure:", "")),
        None => Err("the test did not call `$DONE`".to_owned()),
    }
}

fn verdict(check: impl FnOnce() -> Result<(), String>) -> Verdict {
    let result = catch_unwind(AssertUnwindSafe(check));
    match result.unwrap_or_else(|_| Err("panic".to_owned())) {
        Ok(()) => Verdict::Passed,
        Err(why) => Verdict::Failed(why.lines().next().unwrap_or_default().to_owned()),
    }
}

fn check(test: &Test<'_>, files: &TestFiles<'_>, harness_lines: usize) -> Result<(), String> {
    let needs_runtime = files.name.starts_with(suite::INTL) || test.needs_runtime();
    let compiled = compile_as_package(ENTRY, files, &BuildLimits::default(), needs_runtime);
    let module = match (compiled, test.expected) {
        (Ok(_), Expected::SyntaxError) => return Err("expected a syntax error".to_owned()),
        (Ok(module), _) => module,
        (Err(_), Expected::SyntaxError) => return Ok(()),
        (Err(errors), _) => return Err(format!("{} {}", errors[0].code.code, errors[0].message)),
    };
    let (limits, memory) = (limits(test), Memory::default());
    let mut machine = Machine::new(&module.code, &FixedHost, &limits, &memory);
    match (evaluate(&mut machine), test.expected) {
        (Ok(()), Expected::Throws(name)) => Err(format!("expected a {name}")),
        (Ok(()), _) if test.flags.contains(&"async") => async_result(
            property(&mut machine, Intrinsic::GlobalObject.value(), &[REPORT]).as_deref(),
        ),
        (Ok(()), _) => Ok(()),
        (Err(trap), expected) => match (describe(&mut machine, trap, harness_lines), expected) {
            (error, Expected::Throws(name)) if error.starts_with(name) => Ok(()),
            (error, _) => Err(error),
        },
    }
}

/// Returns limits that end an endless loop soon, but let a test examine every Unicode character.
fn limits(test: &Test<'_>) -> Limits {
    let is_exhaustive = ["regExpUtils.js", "decimalToHexString.js"]
        .iter()
        .any(|file| test.includes.contains(file));
    let (defaults, factor) = (Limits::default(), if is_exhaustive { 100 } else { 4 });
    Limits {
        turn_instructions: defaults.turn_instructions * factor,
        turn_allocated_bytes: defaults.turn_allocated_bytes * factor.min(32),
        turn_regex_steps: defaults.turn_regex_steps * factor,
        ..defaults
    }
}

fn evaluate(machine: &mut Machine<'_>) -> Result<(), Trap> {
    machine.run_modules()?;
    while machine.run_job()? {}
    Ok(())
}

/// Follows a path of properties and converts the value to a string, unless it is `undefined`.
fn property<'p>(machine: &mut Machine<'p>, mut value: Value<'p>, path: &[&str]) -> Option<String> {
    for key in path {
        value = machine.get(value.as_node()?, *key).ok()?;
    }
    match value {
        Value::Undefined => None,
        _ => Some(machine.to_text(&value).ok()?.to_string()),
    }
}

/// Formats a trap as `Constructor: message (line N)`, with the line in the test's file.
fn describe(machine: &mut Machine<'_>, trap: Trap, harness_lines: usize) -> String {
    let (trap, summary) = match machine.caught::<()>(Err(trap)) {
        Ok(result) => {
            let thrown = result.unwrap_err();
            let name = property(machine, thrown, &["constructor", "name"]);
            let message = property(machine, thrown, &["message"]).unwrap_or_default();
            (
                machine.throw(thrown),
                name.map(|name| format!("{name}: {message}")),
            )
        }
        Err(trap) => (trap, None),
    };
    let error = machine.script_error(trap);
    let summary = summary.unwrap_or_else(|| format!("{} {}", error.code, error.message));
    let mut lines = error.stack.iter().map(|frame| frame.line as usize);
    match lines.find(|line| *line > harness_lines) {
        Some(line) => format!("{summary} (line {})", line - harness_lines),
        None => summary,
    }
}

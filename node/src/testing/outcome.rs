//! The results of test files and tests.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

/// The result of one test file.
#[derive(Clone, Debug, Default, Serialize)]
pub struct FileOutcome {
    /// The path of the file.
    pub file: String,
    /// The errors that prevented the file from running to completion.
    pub errors: Vec<String>,
    /// Whether the file or a script under test failed to compile.
    pub broken: bool,
    /// The tests, in source order.
    pub tests: Vec<TestOutcome>,
    /// The lines printed while the file's top level ran.
    pub output: Vec<String>,
    /// The time that the file took.
    #[serde(serialize_with = "milliseconds", rename = "duration_ms")]
    pub duration: Duration,
    /// The files that this test file depends on, which `--watch` monitors.
    #[serde(skip)]
    pub read: BTreeSet<PathBuf>,
    /// Whether the scripts under test were found by searching the test file's directory, because it imports none.
    #[serde(skip)]
    pub discovered_scripts: bool,
}

/// The result of one test.
#[derive(Clone, Debug, Serialize)]
pub struct TestOutcome {
    /// The names of the enclosing `describe` blocks, followed by the test's name.
    pub name: Vec<String>,
    /// The status.
    pub status: Status,
    /// The line of the test's declaration.
    pub line: Option<u32>,
    /// The time that the test took.
    #[serde(serialize_with = "milliseconds", rename = "duration_ms")]
    pub duration: Duration,
    /// The failure, if the test failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// The lines printed by the test and its workers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
}

/// The status of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// The test passed.
    Passed,
    /// The test failed.
    Failed,
    /// The test was excluded by `.skip`, or by `.only` on another test.
    Skipped,
    /// The test was declared with `.todo`.
    Todo,
    /// The test does not match `--filter`, or follows a failure with `--bail`.
    NotRun,
}

/// The failure of a test.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Failure {
    /// The message, which may span several lines.
    pub message: String,
    /// The location in the test file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<SourceLocation>,
    /// The source line, with a marker under the column.
    #[serde(skip)]
    pub excerpt: String,
    /// The rendered script errors of workers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub worker_errors: Vec<String>,
}

/// A position in a source file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SourceLocation {
    /// The path of the file.
    pub file: String,
    /// The line, starting at 1.
    pub line: u32,
    /// The column, starting at 1.
    pub column: u32,
}

impl FileOutcome {
    /// Returns whether the file had an error or a failed test.
    #[must_use]
    pub fn failed(&self) -> bool {
        !self.errors.is_empty() || self.count(Status::Failed) > 0
    }

    /// Counts the tests with a status.
    #[must_use]
    pub fn count(&self, status: Status) -> usize {
        self.tests
            .iter()
            .filter(|test| test.status == status)
            .count()
    }
}

impl TestOutcome {
    /// Returns the test's name, prefixed with the names of the enclosing `describe` blocks.
    #[must_use]
    pub fn full_name(&self) -> String {
        self.name.join(" > ")
    }
}

impl Failure {
    /// Creates a failure without a location.
    pub(super) fn of(message: String) -> Failure {
        Failure {
            message,
            ..Failure::default()
        }
    }

    /// Formats the message, source excerpt and worker errors.
    pub(super) fn to_text(&self) -> String {
        let parts = [&self.message, &self.excerpt];
        let own = parts.into_iter().filter(|part| !part.is_empty());
        let all: Vec<&str> = own.chain(&self.worker_errors).map(String::as_str).collect();
        all.join("\n\n")
    }
}

fn milliseconds<S: serde::Serializer>(duration: &Duration, out: S) -> Result<S::Ok, S::Error> {
    out.serialize_f64((duration.as_secs_f64() * 1e6).round() / 1e3)
}

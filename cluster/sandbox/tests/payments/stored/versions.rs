//! The versions of a script that a run can deploy, and their stored programs.

use stored_programs::Sources;
use vm::{Program, Semantics};

use crate::payments::driver;
use crate::payments::stored::generate::{BUG, Script};

#[derive(Clone, Copy)]
pub(crate) enum Version {
    First,
    Fixed,
    /// The fix, with edits that make a replay necessary.
    Refactored,
    /// The refactoring, with renamed steps. These derive other keys, which is harmless unless a restore repeats them.
    Renamed,
}

impl Version {
    pub(crate) const ALL: [Version; 4] = [
        Version::First,
        Version::Fixed,
        Version::Refactored,
        Version::Renamed,
    ];

    pub(crate) fn program(self, script: &Script, semantics: Semantics) -> Program {
        let files = driver::files(&self.text(script), include_str!("library.js"));
        Sources::files(driver::ENTRY, files)
            .for_semantics(semantics)
            .program("payments")
    }

    fn text(self, script: &Script) -> String {
        let text = script.lines.join("\n");
        match self {
            Version::First => text,
            Version::Fixed => fix(&text),
            Version::Refactored => refactor(&text),
            Version::Renamed => refactor(
                &Vec::from_iter(script.lines.iter().map(|line| rename_steps(line))).join("\n"),
            ),
        }
    }
}

fn fix(text: &str) -> String {
    text.replace(BUG[0], BUG[1])
}

fn refactor(text: &str) -> String {
    fix(text)
        .replace("=> {", "=> { String();")
        .replace("buy() {", "buy() { String();")
}

/// A step with a `key` keeps its name.
fn rename_steps(line: &str) -> String {
    if line.contains("key") || line.contains("const For") {
        line.to_owned()
    } else {
        line.replace("step('", "step('new ")
    }
}

//! The source files in a recording, from which migration checks recompile the recorded programs.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use transport::RunId;
use vm::program::ProgramHash;
use vm::{BuildLimits, Program, Source};

use super::{Recording, RecordingError};

/// A script and its imports.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Script {
    /// The runs that executed this script.
    pub runs: Vec<RunId>,
    /// The script's source files, starting with the entry file.
    pub files: Vec<Source>,
}

/// The distinct scripts of the replayed runs.
#[derive(Default)]
pub(super) struct Scripts(BTreeMap<ProgramHash, Script>);

impl Scripts {
    /// Adds the program that a run starts with.
    pub(super) fn add(&mut self, run: RunId, program: &Program) {
        let script = self.0.entry(program.hash()).or_insert_with(|| Script {
            runs: Vec::new(),
            files: program.sources().iter().cloned().collect(),
        });
        script.runs.push(run);
    }

    pub(super) fn all(self) -> Vec<Script> {
        self.0.into_values().collect()
    }
}

impl Recording {
    /// Compiles the program of each run.
    pub(super) fn programs(&self) -> Result<BTreeMap<RunId, Arc<Program>>, RecordingError> {
        let mut programs = BTreeMap::new();
        for script in &self.scripts {
            let program = Arc::new(script.compile()?);
            let runs = script.runs.iter();
            programs.extend(runs.map(|run| (*run, Arc::clone(&program))));
        }
        Ok(programs)
    }
}

impl Script {
    fn compile(&self) -> Result<Program, RecordingError> {
        let entry = self.files.first().map_or("", |entry| entry.name.as_str());
        let files = self.files.iter();
        let files: BTreeMap<String, String> = files
            .map(|file| (file.name.clone(), file.text.clone()))
            .collect();
        let compiled = compiler::compile_files(entry, &files, &BuildLimits::default());
        compiled
            .map(|compiled| compiled.program)
            .map_err(|rejected| {
                let diagnostics: Vec<String> = rejected.rendered(false).collect();
                let message = format!(
                    "the recorded `{entry}` does not compile: {}",
                    diagnostics.join("\n\n")
                );
                RecordingError::Unreadable(message)
            })
    }
}

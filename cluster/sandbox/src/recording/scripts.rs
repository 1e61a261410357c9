//! The source files in a recording, from which migration checks recompile the recorded programs.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use transport::RunId;
use vm::program::ProgramHash;
use vm::{BuildLimits, Limits, Program, Source};

use super::{Recording, RecordingError};

/// A script and its imports.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Script {
    /// The runs that executed this script.
    pub runs: Vec<RunId>,
    /// The script's source files, starting with the entry file. Packages are left out.
    pub files: Vec<Source>,
    /// The encoded program in Base64, if it uses standard JavaScript. Its files do not suffice to compile it again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
}

/// The distinct scripts of the replayed runs.
#[derive(Default)]
pub(super) struct Scripts(BTreeMap<ProgramHash, Script>);

impl Scripts {
    /// Adds the program that a run starts with.
    pub(super) fn add(&mut self, run: RunId, program: &Program) {
        let script = self.0.entry(program.hash()).or_insert_with(|| Script {
            runs: Vec::new(),
            files: program.own_sources().cloned().collect(),
            program: program
                .is_standard()
                .then(|| STANDARD.encode(program.encode())),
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
    pub(super) fn compile(&self) -> Result<Program, RecordingError> {
        let entry = self.files.first().map_or("", |entry| entry.name.as_str());
        if let Some(encoded) = &self.program {
            let unreadable = |error: &dyn std::fmt::Display| {
                RecordingError::Unreadable(format!(
                    "the recorded program of `{entry}` is invalid: {error}"
                ))
            };
            let bytes = STANDARD
                .decode(encoded)
                .map_err(|error| unreadable(&error))?;
            let mut limits = Limits::default();
            limits.program_bytes *= compiler::PACKAGE_PROGRAM_FACTOR;
            return Program::decode(&bytes, &limits).map_err(|error| unreadable(&error));
        }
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

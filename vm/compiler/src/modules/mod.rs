//! Resolves imports to find the files of a program.
//!
//! Each file appears once in a program. The script's own files have relative names, and those of a package are named
//! `npm:PACKAGE/PATH`, so a program's hash depends neither on the directory in which it was built nor on where its
//! packages are installed. The caller provides file access through `Files`.

mod built_ins;
mod errors;
mod files;
mod graph;
mod hosts;
mod linker;
mod manifest;
mod path;
mod project;
mod resolve;
mod retired_fields;
mod script_names;
mod service_stubs;
mod sizes;
#[cfg(test)]
mod tests;
mod tsconfig;
pub(crate) mod unique_keys;

use vm::codes;
use vm::limits::BuildLimits;
use vm::source::Sources;
use vm::source::diagnostic::Diagnostic;

pub(crate) use built_ins::{
    is_missing as is_missing_built_in, is_supported as is_supported_built_in,
};
pub use files::{Declarations, FileError, FileSet, Files, Required, Variables};
pub use graph::FileFormat;
pub(crate) use graph::{FileKind, Graph, NodeBuild, with_relative_names};
pub use hosts::{Host, Hosts};
pub use linker::{LinkedFile, Linker};
pub(crate) use path::Package;
pub use path::{normalize, package_name};
pub use project::{MANIFEST, Process, Project, add_variables};
pub(crate) use resolve::{imported_built_ins, is_empty};
pub use script_names::{is_module, is_test};
pub(crate) use service_stubs::HEADER as SERVICE_STUBS_HEADER;
pub use service_stubs::service_stubs;
pub(crate) use sizes::PackageSizes;
pub(crate) use tsconfig::ClassSettings;

/// The error message for a program that defines no worker.
pub(crate) const NO_WORKER: &str = "the module does not define a worker";

/// A failed compilation: the diagnostics and the files that they refer to.
#[derive(Clone, Debug)]
pub struct Rejected {
    /// The files, for rendering the diagnostics.
    pub sources: Sources,
    /// The errors, in file order.
    pub diagnostics: Vec<Diagnostic>,
}

impl Rejected {
    /// Returns whether the only error is that no worker is defined, as in a library module.
    #[must_use]
    pub fn has_no_worker(&self) -> bool {
        matches!(self.diagnostics.as_slice(), [only] if only.code == codes::NO_WORKERS && only.message == NO_WORKER)
    }

    /// Renders each diagnostic as text.
    pub fn rendered(&self, colours: bool) -> impl Iterator<Item = String> {
        self.diagnostics
            .iter()
            .map(move |diagnostic| diagnostic.render(&self.sources, colours))
    }
}

/// Returns the files that are needed to compile each of `entries`.
///
/// # Errors
/// Fails if an import cannot be resolved, or if a limit is exceeded.
pub fn gather(
    entries: &[String],
    files: &dyn Files,
    limits: &BuildLimits,
) -> Result<FileSet, Box<Rejected>> {
    let recorder = files::Recorder {
        files,
        set: std::cell::RefCell::new(FileSet {
            environment: files.environment().map(str::to_owned),
            ..FileSet::default()
        }),
    };
    for entry in entries {
        let (graph, diagnostics) = Graph::load(entry, &recorder, limits)?;
        if !diagnostics.is_empty() {
            return Err(Box::new(Rejected {
                sources: graph.sources,
                diagnostics,
            }));
        }
        let mut set = recorder.set.borrow_mut();
        // The code of services stays on this machine.
        for source in graph
            .sources
            .iter()
            .filter(|it| it.text.starts_with(SERVICE_STUBS_HEADER))
        {
            if let Some(text) = set.texts.get_mut(&source.name) {
                text.clone_from(&source.text);
            }
        }
        for (name, value) in files.variables(&graph.declarations()) {
            set.variables.entry(name).or_insert(value);
        }
    }
    Ok(recorder.set.into_inner())
}

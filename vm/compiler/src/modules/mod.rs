//! Resolves imports to find the files of a program.
//!
//! Each file appears once in a program. File names are relative, so a program's hash does not depend on the directory
//! in which it was built. Cyclic imports, imports outside the root and missing files are errors. The caller provides
//! file access through `Files`.

mod errors;
mod graph;
mod path;

use std::collections::BTreeMap;

use vm::codes;
use vm::limits::BuildLimits;
use vm::source::Sources;
use vm::source::diagnostic::Diagnostic;

pub(crate) use graph::{FileFormat, FileKind, Graph, with_relative_names};
pub use path::normalize;

/// The error message for a program that never calls `act`.
pub(crate) const NO_WORKER: &str = "the module does not define a worker";

/// The files that a script can import, addressed by `/`-separated paths from a root directory.
pub trait Files {
    /// Returns the contents of a file.
    ///
    /// # Errors
    /// Returns an error if the file is missing, unreadable, outside the root or not UTF-8.
    fn read(&self, path: &str) -> Result<String, FileError>;

    /// Returns the paths of the files in a directory, for spelling suggestions. The empty string is the root.
    fn list(&self, directory: &str) -> Vec<String>;
}

/// An error reading an imported file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    /// The file does not exist.
    #[error("no such file")]
    Missing,
    /// A symbolic link points outside the root.
    #[error("the file is outside the script directory")]
    Outside,
    /// The file is not UTF-8.
    #[error("the file is not valid UTF-8")]
    NotText,
    /// The file exists but cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

impl Files for BTreeMap<String, String> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        self.get(path).cloned().ok_or(FileError::Missing)
    }

    fn list(&self, directory: &str) -> Vec<String> {
        let within = |path: &&String| path::directory(path) == directory;
        self.keys().filter(within).cloned().collect()
    }
}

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

/// Returns the entry file followed by its transitive imports, each once.
///
/// # Errors
/// Fails if an import is missing, outside the root or cyclic, or if a limit is exceeded.
pub fn gather(
    entry: &str,
    files: &dyn Files,
    limits: &BuildLimits,
) -> Result<Sources, Box<Rejected>> {
    let (graph, diagnostics) = Graph::load(entry, files, limits)?;
    if diagnostics.is_empty() {
        return Ok(graph.sources);
    }
    Err(Box::new(Rejected {
        sources: graph.sources,
        diagnostics,
    }))
}

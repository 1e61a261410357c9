//! The tables that the files of a standard program fill in together.

use std::collections::{BTreeMap, BTreeSet};

use vm::source::Span;
use vm::text::Text;

use crate::modules::{FileFormat, FileKind};

/// The state that the files of a standard program share.
#[derive(Default)]
pub(super) struct Linking {
    pub(super) kinds: Vec<FileKind>,
    /// The names of the variables in `process.env`.
    pub(super) environment: BTreeSet<String>,
    /// Those that hold the placeholder of a secret.
    pub(super) secrets: BTreeSet<String>,
    /// The files in which `Function` throws.
    pub(super) without_code_generation: BTreeSet<usize>,
    /// These are as in `Graph`.
    pub(super) imported_common_js: BTreeSet<usize>,
    pub(super) dynamic_roots: BTreeMap<usize, usize>,
    pub(super) globals: BTreeSet<&'static str>,
    pub(super) runtime_files: BTreeMap<String, usize>,
    pub(super) variables: BTreeMap<(usize, String), u32>,
    /// The location of each export of the entry file.
    pub(super) entry_spans: BTreeMap<String, Span>,
    /// The files whose namespace is used as a value.
    pub(super) namespaces: BTreeSet<usize>,
    pub(super) templates: Vec<Template>,
    /// The module body runs the declarations of all files before the statements of any. These are the pending jumps
    /// to the next part of each chain.
    pub(super) next_declarations: Option<usize>,
    pub(super) next_statements: Option<usize>,
    /// The first instruction of the second chain.
    pub(super) first_statement: Option<u32>,
}

/// The strings of a tagged template.
pub(super) struct Template {
    pub(super) file: usize,
    pub(super) variable: u32,
    /// The cooked and the raw form of each string.
    pub(super) parts: Vec<(Option<Text>, Text)>,
}

impl Linking {
    /// Returns whether a file is an ES module, as opposed to CommonJS or JSON.
    pub(super) fn is_module(&self, file: usize) -> bool {
        self.kinds
            .get(file)
            .is_none_or(|kind| kind.format == FileFormat::Module)
    }
}

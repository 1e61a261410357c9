//! Adds runtime files to a program, each after the files that it imports.

use std::collections::BTreeMap;

use vm::bytecode::standard::FileOrigin;
use vm::codes;
use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{RUNTIME_PREFIX, Source, Span};

use super::mentions::Mentions;
use super::{TASKS, TASKS_TEXT, generated};
use crate::modules::{FileFormat, FileKind, Graph, normalize};
use crate::syntax::requests;

pub(super) struct Loader<'g> {
    graph: &'g mut Graph,
    mentions: &'g Mentions,
    limits: &'g BuildLimits,
    order: Vec<usize>,
    errors: Vec<Diagnostic>,
}

impl<'g> Loader<'g> {
    pub(super) fn new(
        graph: &'g mut Graph,
        mentions: &'g Mentions,
        limits: &'g BuildLimits,
    ) -> Self {
        Loader {
            graph,
            mentions,
            limits,
            order: Vec::new(),
            errors: Vec::new(),
        }
    }

    /// Adds the file at a path in the runtime's directory, unless the program has it. Returns its index.
    pub(super) fn include(&mut self, path: &str) -> Option<usize> {
        if let Some(known) = self.graph.runtime_files.get(path) {
            return Some(*known);
        }
        let library = path.strip_prefix("libraries/");
        let own = || {
            let mut sources = runtime_files::SOURCES.iter().chain(&[(TASKS, TASKS_TEXT)]);
            Some(sources.find(|(known, _)| *known == path)?.1)
        };
        let text = match library {
            Some(name) => runtime_files::library(name),
            None => (own().map(str::to_owned))
                .or_else(|| generated::text(path, self.graph, self.mentions)),
        };
        let Some(text) = text else {
            let message =
                format!("the program needs `{RUNTIME_PREFIX}{path}`, which this binary lacks");
            let error = Diagnostic::error(codes::UNSUPPORTED_BUILT_IN, Span::default(), message);
            self.errors
                .push(error.with_hint("build Troupe on a machine that has Node.js and npm"));
            return None;
        };
        let source = Source::new(format!("{RUNTIME_PREFIX}{path}"), text);
        let found = requests(&source, self.limits);
        let file = self.graph.sources.len();
        self.graph.sources.add(source);
        self.graph.imports.push(BTreeMap::new());
        self.graph.kinds.push(FileKind {
            format: if path.ends_with(".cjs") {
                FileFormat::CommonJs
            } else {
                FileFormat::Module
            },
            origin: library.map_or(FileOrigin::Runtime, |_| FileOrigin::Package),
        });
        self.graph.runtime_files.insert(path.to_owned(), file);
        for request in found.imports.iter().chain(&found.requires) {
            if !request.is_only_type {
                self.link(file, path, &request.specifier);
            }
        }
        self.order.push(file);
        Some(file)
    }

    /// Resolves an import of the file with this index and path.
    pub(super) fn link(&mut self, file: usize, path: &str, specifier: &str) {
        let target = match specifier.split_once(':') {
            // `provide` resolves it.
            Some(("package", _)) => return,
            Some(("troupe", name)) => format!("{name}.cjs"),
            Some((_, name)) => format!("node:{name}.cjs"),
            None if specifier.starts_with('/') => normalize(specifier),
            None if specifier.starts_with('.') => normalize(&format!("{path}/../{specifier}")),
            None => format!("node:{specifier}.cjs"),
        };
        self.redirect(file, specifier, &target);
    }

    /// Makes an import of a file lead to the runtime's file at `path`.
    pub(super) fn redirect(&mut self, file: usize, specifier: &str, path: &str) {
        if let Some(target) = self.include(path) {
            self.graph.imports[file].insert(specifier.to_owned(), target);
        }
    }

    /// Makes an import of the runtime's file at `path` lead to a file of a package.
    pub(super) fn provide(&mut self, path: &str, specifier: &str, target: usize) {
        if let Some(file) = self.include(path) {
            self.graph.imports[file].insert(specifier.to_owned(), target);
        }
    }

    pub(super) fn finish(self) -> Vec<Diagnostic> {
        self.graph.order.splice(0..0, self.order);
        self.errors
    }
}

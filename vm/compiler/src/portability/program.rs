//! The view of an evaluated program: which code workers can reach, and which import leads to each package.

use std::collections::VecDeque;

use vm::bytecode::Code;
use vm::limits::BuildLimits;
use vm::source::{Source, Span};

use super::file::{Import, Site};
use crate::modules::{Graph, MANIFEST, Package};
use crate::syntax::parsed::contains;

/// A program after the build stage.
pub(crate) struct Program<'p> {
    pub(crate) graph: &'p Graph,
    pub(super) limits: &'p BuildLimits,
    /// The undeclared names that were compiled to addresses.
    pub(super) addresses: &'p [(String, Span)],
    pub(super) workers: Vec<&'p str>,
    imports: &'p [Import],
    /// The spans of the outermost functions that workers can reach, in order.
    reachable: Vec<Span>,
    /// For each file of a package, the import that leads to it.
    origins: Vec<Option<Span>>,
}

impl<'p> Program<'p> {
    pub(crate) fn new(graph: &'p Graph, imports: &'p [Import], limits: &'p BuildLimits) -> Self {
        let mut program = Program {
            graph,
            limits,
            addresses: &[],
            workers: Vec::new(),
            imports,
            reachable: Vec::new(),
            origins: Vec::new(),
        };
        program.origins = program.origins(|_| true);
        program
    }

    pub(crate) fn set_names(&mut self, addresses: &'p [(String, Span)], workers: Vec<&'p str>) {
        (self.addresses, self.workers) = (addresses, workers);
    }

    /// Records the functions that workers can reach. The first function is the module body, which has already run.
    pub(crate) fn set_reachable(&mut self, code: &Code, is_used: &[bool]) {
        let functions = code.functions.iter().zip(is_used).skip(1);
        let used = functions.filter(|(_, is_used)| **is_used);
        self.reachable = used.map(|(function, _)| function.span).collect();
        self.reachable
            .sort_by_key(|span| (span.start, std::cmp::Reverse(span.end)));
        self.reachable
            .dedup_by(|inner, outer| contains(*outer, *inner));
    }

    pub(super) fn is_reachable(&self, site: Site) -> bool {
        let before = (self.reachable).partition_point(|span| span.start <= site.span.start);
        let function = self.reachable[..before].last();
        function.is_some_and(|function| contains(*function, site.span))
    }

    /// Returns whether workers can reach any function of a file.
    pub(super) fn has_reachable_function(&self, file: usize) -> bool {
        self.graph.sources.file(file).is_some_and(|(source, base)| {
            let first = self.reachable.partition_point(|span| span.start < base);
            let function = self.reachable.get(first);
            function.is_some_and(|span| span.start < base + source.text.len() as u32)
        })
    }

    pub(super) fn source(&self, file: usize) -> Option<&'p Source> {
        Some(self.graph.sources.file(file)?.0)
    }

    pub(crate) fn package(&self, file: usize) -> Option<Package<'p>> {
        Package::of(&self.source(file)?.name)
    }

    /// Returns the import in the script's own files that is closest to a file of a package.
    pub(crate) fn origin(&self, file: usize) -> Option<Span> {
        *self.origins.get(file)?
    }

    /// Returns that import for each file. The dependencies of a package count only if `is_followed` accepts it.
    pub(super) fn origins(&self, is_followed: impl Fn(Package<'_>) -> bool) -> Vec<Option<Span>> {
        let mut origins = vec![None; self.graph.imports.len()];
        let mut open: VecDeque<Import> = self.imports.iter().copied().collect();
        while let Some(Import { span, target }) = open.pop_front() {
            let Some(package) = self.package(target).filter(|_| origins[target].is_none()) else {
                continue;
            };
            origins[target] = Some(span);
            let is_followed = is_followed(package);
            for &target in self.graph.imports[target].values() {
                // A direct import of a package must win over one that leads to it through another.
                if self.package(target) == Some(package) {
                    open.push_front(Import { span, target });
                } else if is_followed {
                    open.push_back(Import { span, target });
                }
            }
        }
        origins
    }

    /// Returns whether a span is that of an import in the script's own files.
    pub(crate) fn is_import(&self, span: Span) -> bool {
        let mut imports = self.imports.iter();
        imports.any(|import| contains(import.span, span))
    }

    /// Returns the file and line of a span. A lint does not quote a package, whose lines can be very long.
    pub(crate) fn location(&self, span: Span) -> String {
        let found = self.graph.sources.locate(span.start);
        found.map_or_else(String::new, |(source, position)| {
            format!("{}:{}", source.name, position.line)
        })
    }
}

/// Returns the instruction to add an item to a list in the manifest.
pub(super) fn list_in_manifest(graph: &Graph, field: &str, item: &str) -> String {
    match graph.project {
        Some(_) => format!("add \"{item}\" to `{field}` in `{MANIFEST}`"),
        None => format!("create `{MANIFEST}` with `{{ \"{field}\": [\"{item}\"] }}`"),
    }
}

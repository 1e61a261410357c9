//! Imports that a program can do without: `import(…)` in a package, and an import of types that may have to run.

use vm::source::Sources;

use super::{Loader, Location, ModuleRequest};

impl Loader<'_> {
    /// Loads an import with all that it leads to, or nothing if any part of that fails.
    pub(super) fn import_if_possible(
        &mut self,
        file: usize,
        from: &Location,
        request: &ModuleRequest,
    ) {
        let graph = &self.graph;
        let (files, ordered, built_ins) = (
            graph.imports.len(),
            graph.order.len(),
            graph.built_ins.len(),
        );
        let (errors, depth) = (self.diagnostics.len(), self.open.len());
        let before = (self.own, self.packages, graph.needs_standard);
        // An earlier error of a package must not hide one here.
        let reported = std::mem::take(&mut self.reported);
        self.add_import(file, from, request);
        self.follow_above(depth);
        self.reported = reported;
        let is_for_node = request.is_only_type
            && self.graph.built_ins.len() > built_ins
            && !self.graph.classes.contains_key(&file);
        if self.diagnostics.len() == errors && !is_for_node {
            return;
        }
        let graph = &mut self.graph;
        (self.own, self.packages, graph.needs_standard) = before;
        if graph.imports.len() > files {
            let mut kept = Sources::default();
            for source in graph.sources.iter().take(files) {
                kept.add(source.clone());
            }
            graph.sources = kept;
        }
        graph.imports.truncate(files);
        graph.imports[file].retain(|_, target| *target < files);
        graph.kinds.truncate(files);
        graph.api_uses.retain(|index, _| *index < files);
        graph.order.truncate(ordered);
        graph.built_ins.truncate(built_ins);
        graph.imported_common_js.retain(|index| *index < files);
        graph.classes.retain(|index, _| *index < files);
        self.diagnostics.truncate(errors);
        self.numbers.retain(|_, index| *index < files);
        self.deferred.retain(|(index, ..)| *index < files);
    }
}

//! Loads packages for another JavaScript engine, such as the one that runs tests.

use std::collections::BTreeMap;

use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use super::files::Files;
use super::graph::{FileFormat, FileKind, Graph, Loader};
use super::resolve::{Location, Unresolved};
use super::{built_ins, errors};
use crate::syntax::ModuleRequest;

/// Resolves single imports, and collects the packages and CommonJS files that they lead to.
pub struct Linker<'f>(Loader<'f>);

/// A file with its resolved imports.
#[derive(Clone, Debug)]
pub struct LinkedFile {
    /// Its name and text.
    pub source: Source,
    /// Its module system.
    pub format: FileFormat,
    /// The name of the file that each specifier refers to.
    pub imports: BTreeMap<String, String>,
}

impl<'f> Linker<'f> {
    /// Creates a linker that has loaded nothing.
    pub fn new(files: &'f dyn Files, limits: &'f BuildLimits) -> Linker<'f> {
        Linker(Loader::new(files, limits))
    }

    /// Resolves an `import` in the file at the path `from`. Returns the path of an ES module or JSON file outside any
    /// package, which the caller loads, and `None` for an import that `add` links.
    ///
    /// # Errors
    /// Fails with a diagnostic at `span` if the specifier cannot be resolved.
    pub fn own_path(
        &mut self,
        from: &str,
        specifier: &str,
        span: Span,
    ) -> Result<Option<String>, Box<Diagnostic>> {
        let (from, request, resolver) = (own(from), request(specifier, span), &mut self.0.resolver);
        match resolver.resolve(&from, specifier, request.kind) {
            Ok(target) => {
                Ok((target.package.is_none() && !target.path.ends_with(".cjs"))
                    .then_some(target.path))
            }
            Err(Unresolved::NodeModule) if built_ins::is_supported(specifier) => Ok(None),
            Err(why) => Err(Box::new(errors::unresolved(&request, why, &from, resolver))),
        }
    }

    /// Adds the caller's module at `path`, and loads those of its imports for which `own_path` has returned `None`.
    pub fn add<'i>(
        &mut self,
        path: &str,
        source: Source,
        imports: impl Iterator<Item = (&'i str, Span)>,
    ) {
        let loader = &mut self.0;
        let (file, base) = (loader.graph.sources.len(), loader.graph.sources.add(source));
        loader.graph.imports.push(BTreeMap::new());
        loader.graph.kinds.push(FileKind::default());
        for (specifier, span) in imports {
            loader.add_import(file, &own(path), &request(specifier, span.shifted(base)));
            loader.follow_all();
        }
    }

    /// Returns the files that have been added and loaded, and the errors of their imports.
    pub(crate) fn finish(self) -> (Graph, Vec<Diagnostic>) {
        (self.0.graph, self.0.diagnostics)
    }
}

fn own(path: &str) -> Location {
    Location {
        package: None,
        path: path.to_owned(),
    }
}

fn request(specifier: &str, span: Span) -> ModuleRequest {
    ModuleRequest {
        specifier: specifier.to_owned(),
        span,
        ..ModuleRequest::default()
    }
}

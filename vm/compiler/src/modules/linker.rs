//! Loads packages for another JavaScript engine, such as the one that runs tests.

use std::collections::BTreeMap;

use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use super::files::Files;
use super::graph::{FileFormat, Loader};
use super::resolve::Location;
use super::{Rejected, errors};
use crate::syntax::ModuleRequest;

/// Resolves single imports, and collects the packages and CommonJS files that they lead to.
pub struct Linker<'f>(Loader<'f>);

/// The file that an import refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkTarget {
    /// The path of a file outside any package, which the caller loads.
    Own(String),
    /// The name of a [`LinkedFile`].
    Linked(String),
}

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

    /// Resolves an `import` in the file at the path `from`. Returns `None` if it exceeds a limit, which `finish` reports.
    ///
    /// # Errors
    /// Fails with a diagnostic at `span` if the specifier cannot be resolved.
    pub fn import(
        &mut self,
        from: &str,
        specifier: &str,
        span: Span,
    ) -> Result<Option<LinkTarget>, Box<Diagnostic>> {
        let loader = &mut self.0;
        let from = Location {
            package: None,
            path: from.to_owned(),
        };
        let request = ModuleRequest {
            specifier: specifier.to_owned(),
            span,
            ..ModuleRequest::default()
        };
        let resolved = loader.resolver.resolve(&from, specifier, request.kind);
        let linked = resolved.and_then(|target| {
            if target.package.is_none() && !target.path.ends_with(".cjs") {
                return Ok(Some(LinkTarget::Own(target.path)));
            }
            let file = loader.load(&from, &request)?;
            loader.follow();
            Ok(file.map(|_| LinkTarget::Linked(loader.resolver.name(&target))))
        });
        linked.map_err(|why| Box::new(errors::unresolved(&request, why, &from, &loader.resolver)))
    }

    /// Returns the files that the imports lead to.
    ///
    /// # Errors
    /// Fails if one of their own imports cannot be resolved, or if a limit is exceeded.
    pub fn finish(self) -> Result<Vec<LinkedFile>, Box<Rejected>> {
        let (graph, diagnostics) = (self.0.graph, self.0.diagnostics);
        if !diagnostics.is_empty() {
            let sources = graph.sources;
            return Err(Box::new(Rejected {
                sources,
                diagnostics,
            }));
        }
        let names: Vec<&String> = graph.sources.iter().map(|source| &source.name).collect();
        let link = |(specifier, file): (String, usize)| (specifier, names[file].clone());
        let files = graph.sources.iter().zip(graph.kinds).zip(graph.imports);
        let files = files.map(|((source, kind), imports)| LinkedFile {
            source: source.clone(),
            format: kind.format,
            imports: imports.into_iter().map(link).collect(),
        });
        Ok(files.collect())
    }
}

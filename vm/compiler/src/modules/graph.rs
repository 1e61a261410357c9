//! Follows imports from the entry file and sorts the files into evaluation order.
//!
//! The order is that of ECMAScript: depth first, in import order. The traversal is iterative, so a long import chain
//! cannot overflow the stack. Unresolved imports are reported and skipped.

use std::collections::BTreeMap;

use vm::codes;
use vm::limits::{BuildLimit, BuildLimits};
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Sources, Span};

use super::{FileError, Files, Rejected, errors, path};
use crate::syntax::{ModuleRequest, requests};

#[derive(Debug, Default)]
pub(crate) struct Graph {
    /// The files, named by their paths from the root. The entry file is first.
    pub(crate) sources: Sources,
    /// For each file, the index of the file that each specifier resolves to.
    pub(crate) imports: Vec<BTreeMap<String, usize>>,
    /// The evaluation order. The entry file is last.
    pub(crate) order: Vec<usize>,
    /// The kind of each file.
    pub(crate) kinds: Vec<FileKind>,
    /// Whether the program needs standard JavaScript because it has packages, JSON files or an import cycle.
    pub(crate) needs_standard: bool,
}

/// The format and the source of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FileKind {
    pub(crate) format: FileFormat,
    pub(crate) origin: vm::bytecode::standard::FileOrigin,
}

/// The module system of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FileFormat {
    /// An ES module.
    #[default]
    Module,
    /// A CommonJS or UMD module. It runs when it is first imported or required.
    CommonJs,
    /// A JSON file, whose value is its default export.
    Json,
}

/// A file whose imports are being followed.
struct OpenFile {
    file: usize,
    requests: std::vec::IntoIter<ModuleRequest>,
}

struct Loader<'f> {
    files: &'f dyn Files,
    limits: &'f BuildLimits,
    graph: Graph,
    numbers: BTreeMap<String, usize>,
    bytes: u64,
    open: Vec<OpenFile>,
    diagnostics: Vec<Diagnostic>,
    full: bool,
}

impl Graph {
    /// Loads the entry file and its transitive imports. Also returns the import errors.
    pub(crate) fn load(
        entry: &str,
        files: &dyn Files,
        limits: &BuildLimits,
    ) -> Result<(Graph, Vec<Diagnostic>), Box<Rejected>> {
        let text = files.read(entry).map_err(|error| {
            let message = format!("cannot read `{entry}`: {error}");
            let code = match error {
                FileError::NotText => codes::IMPORT_NOT_TEXT,
                FileError::Outside => codes::IMPORT_OUTSIDE,
                _ => codes::IMPORT_MISSING,
            };
            Box::new(Rejected {
                sources: Source::new(entry, "").into(),
                diagnostics: vec![Diagnostic::error(code, Span::default(), message)],
            })
        })?;
        let mut loader = Loader {
            files,
            limits,
            graph: Graph::default(),
            numbers: BTreeMap::new(),
            bytes: 0,
            open: Vec::new(),
            diagnostics: Vec::new(),
            full: false,
        };
        loader.add(entry.to_owned(), text);
        loader.follow();
        Ok((loader.graph, loader.diagnostics))
    }
}

/// Renames the files to be relative to their common directory.
pub(crate) fn with_relative_names(mut sources: Sources) -> Sources {
    let shared = path::common_directory_len(sources.iter().map(|source| source.name.as_str()));
    sources.rename(|name| name[shared..].to_owned());
    sources
}

impl Loader<'_> {
    fn add(&mut self, path: String, text: String) -> usize {
        let source = Source::new(path.clone(), text);
        self.bytes += source.text.len() as u64;
        let requests = requests(&source, self.limits);
        let file = self.graph.imports.len();
        let base = self.graph.sources.add(source);
        self.graph.imports.push(BTreeMap::new());
        self.graph.kinds.push(FileKind::default());
        self.numbers.insert(path, file);
        let requests: Vec<ModuleRequest> = requests
            .into_iter()
            .map(|request| ModuleRequest {
                span: request.span.shifted(base),
                ..request
            })
            .collect();
        let requests = requests.into_iter();
        self.open.push(OpenFile { file, requests });
        file
    }

    fn follow(&mut self) {
        while let Some(open) = self.open.last_mut() {
            let from = open.file;
            match open.requests.next() {
                Some(request) => match self.resolve(from, &request) {
                    Ok(target) => {
                        self.graph.imports[from].insert(request.specifier, target);
                    }
                    Err(diagnostic) => self.diagnostics.extend(diagnostic.map(|found| *found)),
                },
                None => {
                    self.graph.order.push(from);
                    self.open.pop();
                }
            }
        }
    }

    /// Resolves an import, loading the file if it is new.
    fn resolve(
        &mut self,
        from: usize,
        request: &ModuleRequest,
    ) -> Result<usize, Option<Box<Diagnostic>>> {
        let some = |diagnostic| Some(Box::new(diagnostic));
        let from = self.path(from).to_owned();
        let specifier = &request.specifier;
        if specifier.starts_with('/') {
            return Err(some(errors::outside(request)));
        }
        if !specifier.starts_with("./") && !specifier.starts_with("../") {
            return Err(some(errors::bare(request, &from, self.files)));
        }
        let Some(path) = path::join(&from, specifier) else {
            return Err(some(errors::outside(request)));
        };
        if let Some(known) = self.known(&path) {
            return self.check_cycle(known, request);
        }
        let has_extension = path
            .rsplit('/')
            .next()
            .and_then(|name| name.rsplit_once('.'))
            .is_some_and(|(_, ending)| !ending.is_empty());
        let (path, text) = match self.read(&path) {
            Ok(found) => found,
            Err(error) => {
                let found = errors::unreadable(request, &error, &from, &path, self.files);
                return Err(some(found));
            }
        };
        let is_script = errors::EXTENSIONS.iter().any(|end| path.ends_with(end));
        if has_extension && !is_script {
            return Err(some(errors::not_a_script(request)));
        }
        if let Some(known) = self.known(&path) {
            return self.check_cycle(known, request);
        }
        self.check_limits(text.len(), request)?;
        Ok(self.add(path, text))
    }

    fn known(&self, path: &str) -> Option<usize> {
        self.numbers.get(path).copied()
    }

    /// Reads `path`. If it is missing, tries the alternatives from `fallbacks`, such as the path with an extension.
    fn read(&self, path: &str) -> Result<(String, String), FileError> {
        let error = match self.files.read(path) {
            Ok(text) => return Ok((path.to_owned(), text)),
            Err(error) => error,
        };
        if error == FileError::Missing {
            for other in path::fallbacks(path) {
                if let Ok(text) = self.files.read(&other) {
                    return Ok((other, text));
                }
            }
        }
        Err(error)
    }

    /// Fails if the file's imports are still being followed, which indicates a cycle.
    fn check_cycle(
        &self,
        file: usize,
        request: &ModuleRequest,
    ) -> Result<usize, Option<Box<Diagnostic>>> {
        let Some(at) = self.open.iter().position(|open| open.file == file) else {
            return Ok(file);
        };
        let cycle: Vec<&str> = self.open[at..]
            .iter()
            .map(|open| open.file)
            .chain([file])
            .map(|file| self.path(file))
            .collect();
        Err(Some(Box::new(errors::cycle(request, &cycle))))
    }

    /// Fails if loading one more file would exceed a build limit. Only the first failure carries a diagnostic.
    fn check_limits(
        &mut self,
        bytes: usize,
        request: &ModuleRequest,
    ) -> Result<(), Option<Box<Diagnostic>>> {
        let count = self.graph.imports.len() as u64;
        let (code, limit) = if count >= u64::from(self.limits.modules) {
            (codes::LIMIT_MODULES, BuildLimit::Modules)
        } else if self.bytes + bytes as u64 > self.limits.all_source_bytes {
            (codes::LIMIT_ALL_SOURCES, BuildLimit::AllSourceBytes)
        } else {
            return Ok(());
        };
        if std::mem::replace(&mut self.full, true) {
            return Err(None);
        }
        let diagnostic = Diagnostic::error(code, request.span, limit.message(self.limits));
        let hint = "split the code into separate programs that communicate through messages";
        Err(Some(Box::new(diagnostic.with_hint(hint))))
    }

    fn path(&self, file: usize) -> &str {
        let found = self.graph.sources.file(file);
        found.map_or("", |(source, _)| source.name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(files: &[(&str, &str)], limits: &BuildLimits) -> (Graph, Vec<Diagnostic>) {
        let map: BTreeMap<String, String> = files
            .iter()
            .map(|(path, text)| ((*path).to_owned(), (*text).to_owned()))
            .collect();
        Graph::load(files[0].0, &map, limits).unwrap()
    }

    fn codes_of(diagnostics: &[Diagnostic]) -> Vec<&'static str> {
        diagnostics.iter().map(|found| found.code.code).collect()
    }

    #[test]
    fn files_run_after_their_imports() {
        let (graph, errors) = load(
            &[
                (
                    "flows/a.js",
                    "import './b.js'; import { c } from '../lib/c.js'",
                ),
                ("flows/b.js", "export * from '../lib/c.js'; import './d.js'"),
                ("lib/c.js", "import type { T } from './missing.js'"),
                ("flows/d.ts", "import { type T, x } from '../lib/c.js'"),
            ],
            &BuildLimits::default(),
        );
        assert_eq!(codes_of(&errors), ["E0101"; 0]);
        let sources = with_relative_names(graph.sources);
        let names: Vec<&str> = graph
            .order
            .iter()
            .map(|file| sources.file(*file).unwrap().0.name.as_str())
            .collect();
        assert_eq!(
            names,
            ["lib/c.js", "flows/d.ts", "flows/b.js", "flows/a.js"]
        );
        assert_eq!(sources.iter().next().unwrap().name, "flows/a.js");
    }

    #[test]
    fn extensions_are_optional() {
        let (graph, errors) = load(
            &[
                (
                    "a.ts",
                    "import './b'; import './b.ts'; import './c.v2'; import './lib'; import './d'",
                ),
                ("b.ts", ""),
                ("c.v2.js", "import './lib/index'"),
                ("lib/index.ts", "import '../b.js'"),
                ("d.js", ""),
                ("d.ts", ""),
            ],
            &BuildLimits::default(),
        );
        assert_eq!(codes_of(&errors), ["E0101"; 0]);
        let names: Vec<&str> = graph
            .sources
            .iter()
            .map(|source| source.name.as_str())
            .collect();
        assert_eq!(names, ["a.ts", "b.ts", "c.v2.js", "lib/index.ts", "d.js"]);
    }

    #[test]
    fn a_chain_of_imports_needs_no_stack_and_has_a_limit() {
        let limits = BuildLimits {
            modules: 3000,
            ..BuildLimits::default()
        };
        let texts: Vec<(String, String)> = (0..4000)
            .map(|at| (format!("f{at}.js"), format!("import './f{}.js'", at + 1)))
            .collect();
        let files: Vec<(&str, &str)> = texts
            .iter()
            .map(|(path, text)| (path.as_str(), text.as_str()))
            .collect();
        let (graph, errors) = load(&files, &limits);
        assert_eq!(graph.order.len(), 3000);
        assert_eq!(codes_of(&errors), ["E0420"]);
    }

    #[test]
    fn total_source_size_is_limited() {
        let limits = BuildLimits {
            all_source_bytes: 60,
            ..BuildLimits::default()
        };
        let long = "// 34567890123456789012345678901234567890";
        let (_, errors) = load(
            &[
                ("a.js", "import './b.js'; import './c.js'"),
                ("b.js", long),
                ("c.js", long),
            ],
            &limits,
        );
        assert_eq!(codes_of(&errors), ["E0421"], "the limit is reported once");
    }

    #[test]
    fn a_self_import_is_a_cycle() {
        let (graph, errors) = load(&[("a.js", "import './a.js'")], &BuildLimits::default());
        assert_eq!(codes_of(&errors), ["E0122"]);
        assert_eq!(graph.order, [0]);
    }

    #[test]
    fn read_errors_have_specific_codes() {
        struct Broken;
        impl Files for Broken {
            fn read(&self, path: &str) -> Result<String, FileError> {
                match path {
                    "a.js" => Ok(
                        "import './link.js'; import './image.js'; import './locked.js'".to_owned(),
                    ),
                    "link.js" => Err(FileError::Outside),
                    "image.js" => Err(FileError::NotText),
                    _ => Err(FileError::Unreadable("permission denied".to_owned())),
                }
            }

            fn list(&self, _: &str) -> Vec<String> {
                Vec::new()
            }
        }
        let limits = BuildLimits::default();
        let (_, errors) = Graph::load("a.js", &Broken, &limits).unwrap();
        assert_eq!(codes_of(&errors), ["E0123", "E0124", "E0120"]);
        let rejected = Graph::load("image.js", &Broken, &limits).unwrap_err();
        assert_eq!(codes_of(&rejected.diagnostics), ["E0124"]);
    }
}

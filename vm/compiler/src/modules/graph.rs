//! Follows imports from the entry file and sorts the files into evaluation order.
//!
//! The order is that of ECMAScript: depth first, in import order. The traversal is iterative, so a long import chain
//! cannot overflow the stack. An unresolved `import` is reported and skipped. An unresolved `require` is only skipped,
//! because it throws when it is reached.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use vm::bytecode::standard::FileOrigin;
use vm::codes;
use vm::limits::{BuildLimit, BuildLimits};
use vm::source::diagnostic::Diagnostic;
use vm::source::{PACKAGE_PREFIX, RUNTIME_PREFIX, Source, Sources, Span};

use super::files::{FileError, Files, Variables};
use super::project::{Project, add_variables};
use super::resolve::{Location, Resolver, Unresolved};
use super::service_stubs::service_stubs;
use super::sizes::PackageSizes;
use super::tsconfig::ClassSettings;
use super::{Rejected, built_ins, errors, path};

mod aws;
mod builds;
mod optional;
use crate::syntax::{ApiUse, ModuleRequest, RequestKind, Requests, requests};
pub(crate) use builds::NodeBuild;

#[derive(Clone, Debug, Default)]
pub(crate) struct Graph {
    /// The files. The script's own are named by their paths from the root, and the entry file is first.
    pub(crate) sources: Sources,
    /// For each file, the index of the file that each specifier resolves to.
    pub(crate) imports: Vec<BTreeMap<String, usize>>,
    /// The evaluation order. The entry file is last.
    pub(crate) order: Vec<usize>,
    /// The kind of each file.
    pub(crate) kinds: Vec<FileKind>,
    /// Whether the program needs standard JavaScript because it has packages, JSON files or an import cycle.
    pub(crate) needs_standard: bool,
    /// The use of the script API, by the index of each file that has any.
    pub(crate) api_uses: BTreeMap<usize, ApiUse>,
    /// The project of the entry file.
    pub(crate) project: Option<Project>,
    /// The values of `process.env`.
    pub(crate) variables: Variables,
    /// The imports of Node.js modules, by file and specifier. They are resolved with the runtime's files.
    pub(crate) built_ins: Vec<(usize, String)>,
    /// The settings of the files whose classes are not compiled by the defaults.
    pub(crate) classes: BTreeMap<usize, ClassSettings>,
    /// For each file that only `import(…)` leads to, the file which that import names. Their errors reject it.
    pub(crate) dynamic_roots: BTreeMap<usize, usize>,
    /// The CommonJS files that an `import` declaration reaches first. They run at their place in `order`.
    pub(crate) imported_common_js: BTreeSet<usize>,
    /// The index of each runtime file that has been added, by its path.
    pub(crate) runtime_files: BTreeMap<String, usize>,
    /// The globals of the runtime files that the script's own files can name.
    pub(crate) globals: BTreeSet<&'static str>,
    /// The globals that the program loses if its reachable code does not name them.
    pub(crate) optional_globals: Vec<&'static str>,
    /// The Node.js builds of the packages that resolve to their browser builds, by the directory in the program.
    pub(crate) node_builds: BTreeMap<String, NodeBuild>,
}

/// The format and the source of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FileKind {
    pub(crate) format: FileFormat,
    pub(crate) origin: FileOrigin,
}

/// The module system of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FileFormat {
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
    location: Location,
    requests: std::vec::IntoIter<ModuleRequest>,
}

/// The number and total size of the script's own files, or of the files of its packages.
#[derive(Clone, Copy, Default)]
struct Usage {
    files: u64,
    bytes: u64,
    /// Whether a limit has been reported.
    is_full: bool,
}

pub(super) struct Loader<'f> {
    pub(super) resolver: Resolver<'f>,
    limits: &'f BuildLimits,
    pub(super) graph: Graph,
    numbers: BTreeMap<Location, usize>,
    own: Usage,
    packages: Usage,
    open: Vec<OpenFile>,
    pub(super) diagnostics: Vec<Diagnostic>,
    /// The packages with a reported import. A package that needs Node usually has many such imports.
    reported: BTreeSet<usize>,
    /// The calls of `act` that are not given a tree.
    api_errors: Vec<Diagnostic>,
    /// The uses of `import(…)` in functions, which are followed last.
    deferred: VecDeque<(usize, Location, ModuleRequest)>,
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
        let mut loader = Loader::new(files, limits);
        if let Some(project) = Project::of(entry, files)? {
            loader.graph.variables.clone_from(&project.variables);
            loader.resolver.node_builds.clone_from(&project.node_builds);
            loader.graph.project = Some(project);
        }
        // Its browser build rejects the PKCS #1 keys that GitHub issues.
        (loader.resolver.node_builds).push("universal-github-app-jwt".to_owned());
        let location = Location {
            package: None,
            path: entry.to_owned(),
        };
        loader.add(location, text, true);
        loader.follow_all();
        // The other errors of such a script would all follow from these.
        if !loader.api_errors.is_empty() {
            return Err(Box::new(Rejected {
                sources: loader.graph.sources,
                diagnostics: loader.api_errors,
            }));
        }
        let given = files.variables(&loader.graph.declarations());
        add_variables(&mut loader.graph.variables, given);
        if let Some(salt) = files.salt() {
            let values = loader.graph.variables.values_mut();
            values.for_each(|value| *value = vm::placeholder::with_tags(value, &salt));
        }
        loader.graph.needs_standard |= loader.graph.api_use().has_workflows();
        loader.compare_builds();
        Ok((loader.graph, loader.diagnostics))
    }

    pub(crate) fn declarations(&self) -> super::files::Declarations {
        let declared = self.project.as_ref().map(Project::declarations);
        declared.unwrap_or_default()
    }

    /// Returns the use of the script API by all files.
    pub(crate) fn api_use(&self) -> ApiUse {
        let mut all = ApiUse::default();
        self.api_uses.values().for_each(|one| all.add(*one));
        all
    }

    /// Adds a generated module, which runs after the files of the runtime and before those of the script.
    pub(crate) fn add_generated(&mut self, source: Source) {
        self.order
            .insert(self.runtime_files.len(), self.sources.len());
        self.sources.add(source);
        self.imports.push(BTreeMap::new());
        self.kinds.push(FileKind {
            format: FileFormat::Module,
            origin: FileOrigin::Runtime,
        });
    }

    /// Returns whether `Function` works in a file. It throws in the packages that the manifest lists.
    pub(crate) fn generates_code(&self, file: usize) -> bool {
        let source = self.sources.file(file);
        let package = source.and_then(|(source, _)| path::Package::of(&source.name));
        let mut listed = self.project.iter().flat_map(|it| &it.no_code_generation);
        !package.is_some_and(|package| listed.any(|name| name == package.name()))
    }
}

/// Renames the script's own files to be relative to their common directory.
pub(crate) fn with_relative_names(mut sources: Sources) -> Sources {
    let is_own =
        |name: &str| !name.starts_with(PACKAGE_PREFIX) && !name.starts_with(RUNTIME_PREFIX);
    let names = sources.iter().map(|source| source.name.as_str());
    let shared = path::common_directory_len(names.filter(|name| is_own(name)));
    sources.rename(|name| name[if is_own(name) { shared } else { 0 }..].to_owned());
    sources
}

impl<'f> Loader<'f> {
    pub(super) fn new(files: &'f dyn Files, limits: &'f BuildLimits) -> Loader<'f> {
        Loader {
            resolver: Resolver::new(files, limits),
            limits,
            graph: Graph::default(),
            numbers: BTreeMap::new(),
            own: Usage::default(),
            packages: Usage::default(),
            open: Vec::new(),
            diagnostics: Vec::new(),
            reported: BTreeSet::new(),
            api_errors: Vec::new(),
            deferred: VecDeque::new(),
        }
    }

    fn add(&mut self, location: Location, text: String, is_entry: bool) -> usize {
        let mut source = Source::new(self.resolver.name(&location), text);
        aws::configure(&mut source);
        if !is_entry && let Some(stubs) = service_stubs(&source, self.limits) {
            source = Source::new(source.name, stubs);
        }
        let (usage, origin) = match location.package {
            Some(_) => (&mut self.packages, FileOrigin::Package),
            None => (&mut self.own, FileOrigin::Script),
        };
        usage.files += 1;
        usage.bytes += source.text.len() as u64;
        let (format, found) = self.scan(&location, &source, is_entry);
        let mut requests = match format {
            FileFormat::CommonJs => found.requires,
            FileFormat::Module | FileFormat::Json => found.imports,
        };
        requests.extend(found.dynamic);
        // Anything else that a package hides is large or needs Node.js, and the package does without it.
        let works = |it: &str| built_ins::is_supported(it) && !built_ins::is_missing(it);
        requests.extend(found.hidden.into_iter().filter(|it| works(&it.specifier)));
        let kind = FileKind { format, origin };
        let file = self.graph.imports.len();
        let is_own_typescript = location.package.is_none() && source.is_typescript();
        let base = self.graph.sources.add(source);
        self.graph.imports.push(BTreeMap::new());
        self.graph.kinds.push(kind);
        self.graph.needs_standard |= kind != FileKind::default();
        self.numbers.insert(location.clone(), file);
        for request in &mut requests {
            request.span = request.span.shifted(base);
        }
        if found.api != ApiUse::default() {
            self.graph.api_uses.insert(file, found.api);
        }
        for mut error in found.api_errors {
            error.each_span(|span| *span = span.shifted(base));
            self.api_errors.push(error);
        }
        if is_own_typescript {
            self.apply_config(file, &location, &mut requests, found.has_decorators);
        }
        self.open.push(OpenFile {
            file,
            location,
            requests: requests.into_iter(),
        });
        file
    }

    /// Returns the format of a file and its imports. The entry file is a module, whatever its name.
    fn scan(
        &mut self,
        location: &Location,
        source: &Source,
        is_entry: bool,
    ) -> (FileFormat, Requests) {
        let extension = path::extension(&location.path);
        if extension == Some("json") && !is_entry {
            return (FileFormat::Json, Requests::default());
        }
        let found = requests(source, self.limits);
        let is_module = match extension {
            _ if is_entry => true,
            Some("cjs") => false,
            Some("mjs" | "mts" | "ts") => true,
            _ => {
                location.package.is_none()
                    || found.has_module_syntax
                    || self.resolver.is_declared_module(location)
            }
        };
        if is_module {
            (FileFormat::Module, found)
        } else {
            (FileFormat::CommonJs, found)
        }
    }

    /// Applies `tsconfig.json` to a file.
    fn apply_config(
        &mut self,
        file: usize,
        location: &Location,
        requests: &mut Vec<ModuleRequest>,
        has_decorators: bool,
    ) {
        let config = self.resolver.config(location);
        let classes = config.classes();
        if classes != ClassSettings::default() {
            self.graph.classes.insert(file, classes);
        }
        if config.keeps_imports() {
            requests
                .iter_mut()
                .for_each(|request| request.is_only_type = false);
        } else if !(has_decorators && classes.emits_metadata) {
            requests.retain(|request| !request.is_only_type);
        }
    }

    /// Follows the imports of all open files, and their uses of `import(…)`.
    pub(super) fn follow_all(&mut self) {
        self.follow_above(0);
        // Without an open entry file, nothing has followed the deferred imports yet.
        while let Some((file, from, request)) = self.deferred.pop_front() {
            self.import(file, &from, &request);
        }
    }

    /// Follows the imports of the open files after the first `depth`.
    fn follow_above(&mut self, depth: usize) {
        while let Some(open) = self.open.get_mut(depth..).and_then(<[_]>::last_mut) {
            let (file, from) = (open.file, open.location.clone());
            match open.requests.next() {
                Some(request) if request.is_deferred => {
                    self.deferred.push_back((file, from, request));
                }
                Some(request) => self.import(file, &from, &request),
                None if file == 0
                    && let Some((file, from, request)) = self.deferred.pop_front() =>
                {
                    self.import(file, &from, &request);
                }
                None => {
                    self.graph.order.push(file);
                    self.open.pop();
                }
            }
        }
    }

    fn import(&mut self, file: usize, from: &Location, request: &ModuleRequest) {
        let (is_import, first) = (
            request.kind == RequestKind::Import,
            self.graph.imports.len(),
        );
        if request.is_only_type || is_import && request.is_optional && from.package.is_some() {
            self.import_if_possible(file, from, request);
        } else {
            let depth = self.open.len();
            self.add_import(file, from, request);
            if request.is_deferred {
                self.follow_above(depth);
            }
        }
        if request.is_deferred {
            let added = first..self.graph.imports.len();
            self.graph
                .dynamic_roots
                .extend(added.map(|file| (file, first)));
        }
    }

    /// Resolves an import, and opens its file if that is new.
    pub(super) fn add_import(&mut self, file: usize, from: &Location, request: &ModuleRequest) {
        // A package often imports a module for code that a worker never runs. Using it throws.
        let is_provided = from.package.is_some() && !request.is_optional
            || built_ins::is_supported(&request.specifier);
        match self.load(from, request) {
            Ok(Some(target)) => {
                self.graph.imports[file].insert(request.specifier.clone(), target);
            }
            Err(Unresolved::NodeModule) if is_provided => {
                self.graph.needs_standard = true;
                self.graph.built_ins.push((file, request.specifier.clone()));
            }
            Err(reason) if request.kind == RequestKind::Import => {
                self.report(from, request, reason);
            }
            Ok(None) | Err(_) => {}
        }
    }

    /// Resolves an import, loading the file if it is new. Returns `None` if that would exceed a limit.
    fn load(
        &mut self,
        from: &Location,
        request: &ModuleRequest,
    ) -> Result<Option<usize>, Unresolved> {
        let target = self
            .resolver
            .resolve(from, &request.specifier, request.kind)?;
        // A restricted program must be reproducible from its own sources, without a `package.json`.
        self.graph.needs_standard |= !request.specifier.starts_with('.');
        if let Some(known) = self.numbers.get(&target) {
            // An import of a file whose own imports are still being followed closes a cycle.
            self.graph.needs_standard =
                self.graph.needs_standard || self.open.iter().any(|open| open.file == *known);
            return Ok(Some(*known));
        }
        let text = self.resolver.read(&target);
        let text = text.map_err(|error| Unresolved::File(target.clone(), error))?;
        let fits = self.check_limits(&target, text.len() as u64, request);
        let file = fits.then(|| self.add(target, text.to_string(), false));
        if request.kind == RequestKind::Import && !request.is_optional {
            let is_common_js =
                |file: &usize| self.graph.kinds[*file].format == FileFormat::CommonJs;
            let common_js = file.filter(is_common_js);
            self.graph.imported_common_js.extend(common_js);
        }
        Ok(file)
    }

    fn report(&mut self, from: &Location, request: &ModuleRequest, reason: Unresolved) {
        if from
            .package
            .is_some_and(|index| !self.reported.insert(index))
        {
            return;
        }
        let is_about_package = !matches!(
            reason,
            Unresolved::File(..) | Unresolved::Outside | Unresolved::NotScript
        );
        let mut diagnostic = errors::unresolved(request, reason, from, &self.resolver);
        if from.package.is_some() || (is_about_package && self.open.len() > 1) {
            let files = self.open.iter();
            let chain: Vec<String> = files
                .map(|open| self.resolver.name(&open.location))
                .collect();
            diagnostic = diagnostic.with_note(format!("imported through {}", chain.join(" → ")));
        }
        self.diagnostics.push(diagnostic);
    }

    /// Returns whether one more file fits within the build limits. Only the first that does not is reported.
    fn check_limits(&mut self, file: &Location, bytes: u64, request: &ModuleRequest) -> bool {
        let (usage, count, size, hint) = match file.package {
            Some(_) => (
                &mut self.packages,
                BuildLimit::PackageModules,
                BuildLimit::PackageSourceBytes,
                "import only the parts of a package that you need, as in `name/part`",
            ),
            None => (
                &mut self.own,
                BuildLimit::Modules,
                BuildLimit::AllSourceBytes,
                "split the code into separate programs that communicate through messages",
            ),
        };
        let (code, limit) = if usage.files >= count.of(self.limits) {
            (codes::LIMIT_MODULES, count)
        } else if usage.bytes + bytes > size.of(self.limits) {
            (codes::LIMIT_ALL_SOURCES, size)
        } else {
            return true;
        };
        if !std::mem::replace(&mut usage.is_full, true) {
            let mut diagnostic = Diagnostic::error(code, request.span, limit.message(self.limits));
            if file.package.is_some() {
                let mut sizes = PackageSizes::of(&self.graph.sources);
                sizes.add(&self.resolver.name(file), bytes);
                diagnostic = sizes.explain(diagnostic);
            }
            self.diagnostics.push(diagnostic.with_hint(hint));
        }
        false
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
        assert!(errors.is_empty() && graph.needs_standard);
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
                    super::super::MANIFEST => Err(FileError::Missing),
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

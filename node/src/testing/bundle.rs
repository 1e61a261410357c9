//! Loads everything that a test file needs in advance, so that the JavaScript engine never reads a file.
//!
//! Imported modules have their types erased, and scripts are compiled. The scripts under test are those that the test
//! file imports, directly or indirectly. If it imports none, they are the scripts in and below its directory.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use compiler::Rejected;
use compiler::modules::{Linker, Project, Variables, service_stubs};
use compiler::typescript::{ErasedModule, Import, erase};
use sandbox::testing::Script;
use vm::Diagnostic;
use vm::source::Span;
use vm::{BuildLimits, Source, WorkerDefinition, codes};

use super::discovery::{modules_below, plain};
use super::language::{LANGUAGE, language_names};
use super::packages::Packages;
use crate::arguments::ProjectArguments;
use crate::output;
use crate::sources::{ScriptRoot, entries_of, is_test, manifest_of, project_of};

/// A test file with its imports and the scripts under test.
pub(super) struct Bundle {
    /// The path of the test file.
    pub(super) entry: String,
    pub(super) modules: BTreeMap<String, Module>,
    pub(super) packages: Packages,
    pub(super) scripts: Vec<TestScript>,
    /// Whether the scripts were found by searching the directory, because the test file imports none.
    pub(super) discovered_scripts: bool,
    /// The variables of the first project among the scripts, or else of the test file's.
    pub(super) variables: Option<Variables>,
    /// The test file's project, if the test deploys it.
    pub(super) project: Option<Project>,
    /// The indices of the scripts that are entries of that project.
    entries: Vec<usize>,
}

/// A test file or a module that it imports.
pub(super) struct Module {
    pub(super) source: Source,
    pub(super) plain: ErasedModule,
    /// The path of each imported module of the bundle, by its specifier.
    pub(super) links: BTreeMap<String, String>,
    /// The index in `Bundle::scripts`, if the module defines workers.
    pub(super) script: Option<usize>,
}

/// A compiled script under test.
pub(super) struct TestScript {
    pub(super) path: String,
    pub(super) script: Script,
    /// The program's source files in program order, named by path.
    pub(super) files: Vec<Source>,
}

impl TestScript {
    /// Returns whether the program includes the file.
    fn has(&self, path: &str) -> bool {
        self.files.iter().any(|file| file.name == path)
    }

    /// Returns whether the program exports the worker.
    fn exports(&self, name: &str) -> bool {
        let worker = self.script.program().worker(name);
        worker.is_some_and(|worker| worker.exported)
    }

    /// Returns the worker that one of the `exports` of the script's entry file is, if any.
    pub(super) fn worker_of(&self, export: &str, exports: &[String]) -> Option<&WorkerDefinition> {
        let program = self.script.program();
        let exported = |name: &str| program.worker(name).filter(|worker| worker.exported);
        if export != "default" {
            return exported(export);
        }
        // A default export is named after its file. The compiler normalizes accents, so try each Unicode form.
        let stem = program.source().stem();
        let spellings = vm::data::spellings(stem);
        let mut names = [stem]
            .into_iter()
            .chain(spellings.iter().map(String::as_str));
        names
            .find_map(exported)
            .filter(|worker| exports.iter().all(|it| it != worker.present_name()))
    }
}

/// The rendered errors of a test file that cannot be loaded, and the files to watch for a fix.
#[derive(Debug)]
pub(super) struct LoadError {
    pub(super) errors: Vec<String>,
    pub(super) files: BTreeSet<PathBuf>,
}

impl Bundle {
    /// Reads a test file and its imports, and compiles the scripts under test.
    pub(super) fn load(path: &Path, project: &ProjectArguments) -> Result<Bundle, LoadError> {
        let (root, limits) = (ScriptRoot::file_system(), BuildLimits::default());
        let mut loading = Loader {
            linker: Linker::new(&root, &limits),
            bundle: Bundle {
                entry: name_of(path),
                modules: BTreeMap::new(),
                packages: Packages::default(),
                scripts: Vec::new(),
                discovered_scripts: false,
                variables: None,
                project: None,
                entries: Vec::new(),
            },
            project,
            errors: Vec::new(),
            waiting: VecDeque::from([(path.to_path_buf(), Role::Named)]),
        };
        while let Some((path, role)) = loading.waiting.pop_front() {
            loading.module(&path, role);
        }
        loading.check_names();
        if loading.errors.is_empty() {
            loading.load_project(path);
        }
        if loading.bundle.scripts.is_empty() && loading.errors.is_empty() {
            loading.discover_scripts(path.parent().unwrap_or(Path::new("")));
        }
        if loading.bundle.variables.is_none() {
            loading.bundle.variables = variables_of(path, project);
        }
        if loading.errors.is_empty() {
            loading.bundle.link_packages(&mut loading.linker);
            match Packages::link(loading.linker, &limits) {
                Ok(packages) => {
                    return Ok(Bundle {
                        packages,
                        ..loading.bundle
                    });
                }
                Err(rejected) => loading.errors.extend(rejected.rendered(output::colours())),
            }
        }
        Err(LoadError {
            files: loading.bundle.files(),
            errors: loading.errors,
        })
    }

    /// Returns the scripts with their indices, in the order in which they get to define the workers of a project.
    pub(super) fn deployed_scripts(&self) -> impl Iterator<Item = (usize, &TestScript)> {
        let indices = self.entries.iter().copied().chain(0..self.scripts.len());
        indices.map(|at| (at, &self.scripts[at]))
    }

    /// Returns the index of the first of those scripts that has a worker.
    pub(super) fn script_of(&self, worker: &str) -> Option<usize> {
        let exporting = self.deployed_scripts().find(|(_, it)| it.exports(worker));
        let containing = || {
            self.deployed_scripts()
                .find(|(_, it)| it.script.program().worker(worker).is_some())
        };
        exporting.or_else(containing).map(|(at, _)| at)
    }

    /// Returns whether the test's engine evaluates a module. It need not evaluate a script that exports only workers.
    pub(super) fn evaluates(&self, module: &Module) -> bool {
        let Some(script) = module.script else {
            return true;
        };
        let exports = &module.plain.exports;
        let is_other = |export: &String| self.scripts[script].worker_of(export, exports).is_none();
        module.plain.has_star_export || exports.iter().any(is_other)
    }

    /// Passes the modules that the engine evaluates to the linker, with their imports of packages and of Node.js.
    fn link_packages(&self, linker: &mut Linker<'_>) {
        let (mut seen, mut open) = (BTreeSet::new(), vec![&self.entry]);
        while let Some(name) = open.pop() {
            let module = self
                .modules
                .get(name)
                .filter(|module| self.evaluates(module));
            let Some(module) = module.filter(|_| !name.ends_with(".json") && seen.insert(name))
            else {
                continue;
            };
            open.extend(module.links.values());
            let imports = module.plain.imports.iter().filter(|import| {
                !LANGUAGE.contains(&import.specifier.as_str())
                    && !module.links.contains_key(&import.specifier)
            });
            let imports = imports.map(|import| (import.specifier.as_str(), import.span));
            linker.add(
                &linker_path(Path::new(name)),
                module.source.clone(),
                imports,
            );
        }
    }

    /// Returns all files that were read.
    pub(super) fn files(&self) -> BTreeSet<PathBuf> {
        let scripts = self.scripts.iter().flat_map(|script| &script.files);
        let scripts = scripts.map(|source| &source.name);
        self.modules
            .keys()
            .chain(scripts)
            .flat_map(|name| {
                let manifest = manifest_of(Path::new(name)).map(|path| from_here(&path));
                [PathBuf::from(name)].into_iter().chain(manifest)
            })
            .collect()
    }

    /// Maps each global name to the workers that it can refer to, as script index and worker name.
    ///
    /// A worker `X` is available as `X` and `XWorker`. A worker `XWorker` is available as `XWorker`, `XWorkerWorker`
    /// and `X`. A reactive function has only its own name. A re-exported worker is counted once.
    pub(super) fn globals(&self) -> BTreeMap<String, Vec<(usize, String)>> {
        let mut globals: BTreeMap<String, Vec<(usize, String)>> = BTreeMap::new();
        for (at, script) in self.scripts.iter().enumerate() {
            // `entry` is a script that imports this one. If two scripts import each other, the earlier is the importer.
            let is_entry = |(other, entry): &(usize, &TestScript)| {
                entry.has(&script.path) && (*other < at || !script.has(&entry.path))
            };
            let entries = || self.scripts.iter().enumerate().filter(is_entry);
            let workers = script.script.program().workers();
            for worker in workers.filter(|worker| worker.exported) {
                let name = &worker.present_name().to_owned();
                if entries().any(|(_, entry)| entry.exports(name)) {
                    continue;
                }
                if worker.options.reactive {
                    let global = globals.entry(name.clone()).or_default();
                    global.push((at, name.clone()));
                    continue;
                }
                let short = name
                    .strip_suffix("Worker")
                    .filter(|short| !short.is_empty());
                let names = [
                    Some(name.clone()),
                    Some(format!("{name}Worker")),
                    short.map(str::to_owned),
                ];
                for global in names.into_iter().flatten() {
                    globals.entry(global).or_default().push((at, name.clone()));
                }
            }
        }
        globals
    }
}

struct Loader<'f> {
    linker: Linker<'f>,
    project: &'f ProjectArguments,
    bundle: Bundle,
    errors: Vec<String>,
    waiting: VecDeque<(PathBuf, Role)>,
}

/// The kind of file that imported a module.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// The test file, or a module that it imports and that is not a script. The module's workers are under test.
    Named,
    /// A script. The module is only a part of that script's program, and may not compile on its own.
    Part,
}

impl Loader<'_> {
    fn module(&mut self, path: &Path, role: Role) {
        let name = name_of(path);
        if let Some(known) = self.bundle.modules.get(&name) {
            // If a script imported this module first, its compile errors were ignored. Compile it again to report them.
            if role == Role::Named && known.plain.defines_workers && known.script.is_none() {
                let script = self.script(path);
                if let Some(known) = self.bundle.modules.get_mut(&name) {
                    known.script = script;
                }
            }
            return;
        }
        let source = match read(path) {
            Ok(text) => Source::new(name.clone(), text),
            Err(error) => return self.errors.push(error),
        };
        let (source, role) = match service_stubs(&source, &BuildLimits::default()) {
            Some(stubs) if !is_test(path) => (Source::new(source.name, stubs), Role::Part),
            _ => (source, role),
        };
        let erased = if name.ends_with(".json") {
            json_module(&source)
        } else {
            erase(&source, &BuildLimits::default())
        };
        let mut module = match erased {
            Ok(plain) => Module {
                source,
                plain,
                links: BTreeMap::new(),
                script: None,
            },
            Err(diagnostics) => return self.report(&source, &diagnostics),
        };
        if module.plain.defines_workers {
            if is_test(path) {
                return self.report(&module.source, &[worker_in_test_file()]);
            }
            module.script = match role {
                Role::Named => self.script(path),
                Role::Part => self.compile(path).ok(),
            };
        } else if role == Role::Named && !is_test(path) && !module.plain.imports.is_empty() {
            // The module defines no workers itself, but may re-export those of other files.
            module.script = self.compile(path).ok();
        }
        let role = match module.script {
            Some(_) => Role::Part,
            None => role,
        };
        for import in &module.plain.imports {
            if LANGUAGE.contains(&import.specifier.as_str()) {
                continue;
            }
            match self.link(path, import, role) {
                Ok(target) => {
                    let link = target.map(|target| (import.specifier.clone(), target));
                    module.links.extend(link);
                }
                // If the module is a script, the compiler has already reported the unresolved import.
                Err(_) if module.plain.defines_workers => {}
                Err(diagnostic) => self.report(&module.source, &[*diagnostic]),
            }
        }
        self.bundle.modules.insert(name, module);
    }

    /// Resolves an import. If it refers to a module of the bundle, queues that file and returns its name.
    fn link(
        &mut self,
        from: &Path,
        import: &Import,
        role: Role,
    ) -> Result<Option<String>, Box<Diagnostic>> {
        let specifier = &import.specifier;
        let is_relative = specifier.starts_with("./") || specifier.starts_with("../");
        let target = if is_relative && !specifier.ends_with(".cjs") {
            resolve(from, import)?
        } else {
            match self
                .linker
                .own_path(&linker_path(from), specifier, import.span)?
            {
                Some(path) => from_here(&Path::new("/").join(path)),
                None => return Ok(None),
            }
        };
        let name = name_of(&target);
        self.waiting.push_back((target, role));
        Ok(Some(name))
    }

    /// Reports imports of names that the imported module does not export. For scripts, the compiler does this.
    fn check_names(&mut self) {
        let modules = self.bundle.modules.values();
        let mut refused = Vec::new();
        for module in modules.filter(|module| !module.plain.defines_workers) {
            for import in &module.plain.imports {
                let diagnostics = self.missing_names(module, import);
                let shown = diagnostics.map(|one| one.render(&module.source, output::colours()));
                refused.extend(shown);
            }
        }
        self.errors.extend(refused);
    }

    fn missing_names(
        &self,
        module: &Module,
        import: &Import,
    ) -> impl Iterator<Item = Diagnostic> + use<> {
        let known: Option<(&str, Vec<&str>)> = if LANGUAGE.contains(&import.specifier.as_str()) {
            Some((import.specifier.as_str(), language_names().collect()))
        } else {
            let target = module.links.get(&import.specifier);
            let target = target.and_then(|path| self.bundle.modules.get(path));
            let whole = target.filter(|target| !target.plain.has_star_export);
            whole.map(|target| {
                let exports = target.plain.exports.iter().map(String::as_str);
                (target.source.name.as_str(), exports.collect())
            })
        };
        let mut diagnostics = Vec::new();
        for (name, span) in &import.names {
            if let Some((file, exports)) = &known
                && !exports.contains(&name.as_str())
            {
                let message = format!("`{file}` does not export `{name}`");
                let hint = match vm::closest(name, exports.iter().copied()) {
                    Some(guess) => format!("did you mean `{guess}`?"),
                    None if exports.is_empty() => "it exports nothing".to_owned(),
                    None => format!("it exports {}", exports.join(", ")),
                };
                let refused = Diagnostic::error(codes::EXPORT_MISSING, *span, message);
                diagnostics.push(refused.with_hint(hint));
            }
        }
        diagnostics.into_iter()
    }

    /// Compiles a script and returns its index, or records its errors.
    fn script(&mut self, path: &Path) -> Option<usize> {
        let compiled = self.compile(path);
        compiled.map_err(|errors| self.errors.extend(errors)).ok()
    }

    /// Compiles a script and returns its index or its errors.
    fn compile(&mut self, path: &Path) -> Result<usize, Vec<String>> {
        let read = ScriptRoot::select(&[path.to_path_buf()], self.project);
        let (directory, names) = read.map_err(|error| vec![format!("error: {error:#}")])?;
        let compiled = compiler::compile_files(&names[0], &directory, &BuildLimits::default());
        let rendered = |rejected: Box<Rejected>| rejected.rendered(output::colours()).collect();
        let compiled = compiled.map_err::<Vec<String>, _>(rendered)?;
        let shown = |source: &Source| {
            let name = name_of(&from_here(&directory.path(&source.name)));
            Source::new(name, source.text.clone())
        };
        if let Some(project) = compiled.project {
            self.bundle
                .variables
                .get_or_insert(with_given(&project, &directory));
        }
        self.bundle.scripts.push(TestScript {
            path: name_of(path),
            script: Script::of(Arc::new(compiled.program)),
            files: compiled.sources.iter().map(shown).collect(),
        });
        Ok(self.bundle.scripts.len() - 1)
    }

    /// Compiles the entries of the test's project, if the test can deploy them. Other tests do not depend on them.
    fn load_project(&mut self, test: &Path) {
        let mut modules = self.bundle.modules.values();
        let deploys = modules.any(|it| it.source.text.contains("deployProject"));
        let Some(manifest) = manifest_of(test).filter(|_| deploys) else {
            return;
        };
        self.bundle.project = project_of(&manifest);
        let entries = match entries_of(&manifest) {
            Ok(entries) => entries,
            Err(error) => return self.errors.push(format!("error: {error:#}")),
        };
        for path in entries {
            let is_same = |it: &TestScript| linker_path(Path::new(&it.path)) == linker_path(&path);
            let known = self.bundle.scripts.iter().position(is_same);
            let source = Source::new(name_of(&path), read(&path).unwrap_or_default());
            let script = known.or_else(|| match erase(&source, &BuildLimits::default()) {
                // A pattern also matches modules without workers.
                Ok(plain) if !plain.defines_workers => self.compile(&from_here(&path)).ok(),
                _ => self.script(&from_here(&path)),
            });
            self.bundle.entries.extend(script);
        }
    }

    /// Loads the scripts in and below a directory.
    fn discover_scripts(&mut self, directory: &Path) {
        self.bundle.discovered_scripts = true;
        let directory = if directory.as_os_str().is_empty() {
            Path::new(".")
        } else {
            directory
        };
        for path in modules_below(directory) {
            let Ok(text) = read(&path) else { continue };
            let source = Source::new(name_of(&path), text);
            match erase(&source, &BuildLimits::default()) {
                Ok(plain) if plain.defines_workers => {
                    self.script(&path);
                }
                // Unrelated files are ignored, even if they do not parse.
                Ok(_) => {}
                Err(_)
                    if !["act(", "actor(", "workflow("]
                        .iter()
                        .any(|it| source.text.contains(it)) => {}
                Err(diagnostics) => self.report(&source, &diagnostics),
            }
        }
    }

    fn report(&mut self, source: &Source, diagnostics: &[Diagnostic]) {
        let shown = diagnostics
            .iter()
            .map(|each| each.render(source, output::colours()));
        self.errors.extend(shown);
    }
}

fn worker_in_test_file() -> Diagnostic {
    let message = "a test file cannot define workers";
    Diagnostic::error(codes::MISPLACED, Span::default(), message)
        .with_hint("move the worker into a script and import it")
}

/// Returns the variables of a file's project. An invalid manifest is reported when one of its scripts is compiled.
fn variables_of(path: &Path, project: &ProjectArguments) -> Option<Variables> {
    let given = crate::variables::Variables::read(project).ok()?;
    let Some(manifest) = manifest_of(path) else {
        let given = given.public(&compiler::modules::Declarations::default());
        return (!given.is_empty()).then_some(given);
    };
    let (root, names) = ScriptRoot::select(&[manifest], project).ok()?;
    Some(with_given(&Project::of(&names[0], &root).ok()??, &root))
}

fn with_given(project: &Project, root: &ScriptRoot) -> Variables {
    let given = root.variables.public(&project.declarations());
    let mut variables = project.variables.clone();
    compiler::modules::add_variables(&mut variables, given);
    variables
}

/// Returns the path of a file from the root of the file system, by which the linker finds its packages.
fn linker_path(path: &Path) -> String {
    let path = std::fs::canonicalize(path).unwrap_or_default();
    path.to_string_lossy().trim_start_matches('/').to_owned()
}

/// Makes an absolute path relative, if it is within the current directory.
fn from_here(path: &Path) -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here).unwrap_or(path).to_owned()
}

fn name_of(path: &Path) -> String {
    plain(path).to_string_lossy().into_owned()
}

fn read(path: &Path) -> Result<String, String> {
    let shown = path.display();
    let bytes =
        std::fs::read(path).map_err(|error| format!("error: cannot read `{shown}`: {error}"))?;
    let text = vm::data::decode_text(&bytes);
    let text = text.map_err(|error| format!("error: cannot read `{shown}`: {error}"))?;
    Ok(text.into_owned())
}

/// Resolves a relative import. Tries the path as written, with `.js` or `.ts` added, as a directory with an index file, and
/// with `.js` replaced by `.ts`.
fn resolve(from: &Path, import: &Import) -> Result<PathBuf, Box<Diagnostic>> {
    let specifier = &import.specifier;
    let refused = |message: String, hint: &str| {
        Box::new(Diagnostic::error(codes::IMPORT, import.span, message).with_hint(hint))
    };
    let target = plain(&from.parent().unwrap_or(Path::new("")).join(specifier));
    let with = |end: &str| PathBuf::from(format!("{}{end}", target.display()));
    let typescript = target.extension().is_some_and(|end| end == "js");
    let mut tried = vec![
        target.clone(),
        with(".js"),
        with(".ts"),
        target.join("index.js"),
        target.join("index.ts"),
    ];
    if typescript {
        tried.push(target.with_extension("ts"));
    }
    let found = tried.into_iter().find(|path| path.is_file());
    found.ok_or_else(|| {
        let message = format!("cannot find the file `{}`", target.display());
        refused(message, "import paths are relative to the importing file")
    })
}

/// Wraps a JSON file as a module with a default export.
fn json_module(source: &Source) -> Result<ErasedModule, Vec<Diagnostic>> {
    if let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&source.text) {
        let message = format!("invalid JSON: {error}");
        let lines = source.text.split_inclusive('\n');
        let before: usize = lines
            .take(error.line().saturating_sub(1))
            .map(str::len)
            .sum();
        let offset = before + error.column().saturating_sub(1);
        let offset = (0..=offset).rfind(|at| source.text.is_char_boundary(*at));
        let offset = offset.unwrap_or_default() as u32;
        return Err(vec![Diagnostic::error(
            codes::SYNTAX,
            Span::new(offset, offset),
            message,
        )]);
    }
    Ok(ErasedModule {
        text: format!("export default {};", source.text),
        imports: Vec::new(),
        exports: vec!["default".to_owned()],
        has_star_export: false,
        defines_workers: false,
    })
}

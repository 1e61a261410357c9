//! Reads scripts and their imports from disk.
//!
//! Only files under one root directory can be read, apart from those named on the command line. The root is the current
//! directory if it contains all named files, and otherwise their closest common ancestor. It is widened to include the
//! project manifest of each file. A script's name is its path relative to the root.
//!
//! Packages are found in `node_modules`, also above the root and through symlinks. Each one that is found is mounted at
//! a path such as `npm:zod`, so that no path of this machine reaches a program or a node.

mod project;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, bail};
use compiler::{Compiled, FileError, Files, Rejected};
use server::deployment::Scripts;
use vm::BuildLimits;

use crate::variables::{ProjectArguments, Variables};
pub(crate) use compiler::modules::{is_module, is_test};
pub(crate) use project::{
    default_env_file, entries_of, manifest_of, project_entries, project_of, with_default_env_file,
};

/// The size above which a file is not read. It far exceeds every limit on scripts.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The root directory from which scripts are read.
pub(crate) struct ScriptRoot {
    root: PathBuf,
    /// The files named on the command line, which may be symlinks to outside the root.
    named: BTreeSet<String>,
    /// The real directory of each package that has been found, by the path at which it is mounted.
    packages: RefCell<BTreeMap<String, PathBuf>>,
    /// The files and packages that were looked for, and did not exist.
    missing: RefCell<BTreeSet<PathBuf>>,
    /// The selected environment of the project manifest.
    environment: Option<String>,
    /// The variables from the command line.
    pub(crate) variables: Variables,
}

impl ScriptRoot {
    /// Returns the paths whose creation may repair a failed compilation.
    pub(crate) fn take_missing(&self) -> BTreeSet<PathBuf> {
        self.missing.take()
    }

    /// Like [`ScriptRoot::of`], with an environment. Without files, selects the entry files of the current project.
    pub(crate) fn select(
        files: &[PathBuf],
        project: &ProjectArguments,
    ) -> anyhow::Result<(ScriptRoot, Vec<String>)> {
        let (mut root, names) = if files.is_empty() {
            ScriptRoot::of(&project_entries()?)?
        } else {
            ScriptRoot::of(files)?
        };
        anyhow::ensure!(
            !names.is_empty(),
            "`troupe.project.json` has no `entries`; add them, or name the scripts"
        );
        root.environment = project.environment.clone().filter(|name| !name.is_empty());
        root.variables = Variables::read(project)?;
        Ok((root, names))
    }

    /// Returns the root directory for `files`, and their paths relative to it. Skips test files and type declarations,
    /// which a glob such as `*.ts` also matches.
    ///
    /// Fails if a file is missing, its path is not UTF-8, or no script remains.
    pub(crate) fn of(files: &[PathBuf]) -> anyhow::Result<(ScriptRoot, Vec<String>)> {
        let written: Vec<&PathBuf> = files.iter().filter(|path| !is_declaration(path)).collect();
        anyhow::ensure!(
            files.is_empty() || !written.is_empty(),
            "only type declarations were given; pass at least one script"
        );
        let scripts: Vec<&PathBuf> = written.into_iter().filter(|path| !is_test(path)).collect();
        anyhow::ensure!(
            files.is_empty() || !scripts.is_empty(),
            "only test files were given; run them with `troupe test`"
        );
        let paths = scripts
            .iter()
            .map(|file| absolute_path(file))
            .collect::<anyhow::Result<Vec<PathBuf>>>()?;
        let mut root = root(&paths)?;
        for project in paths.iter().filter_map(|path| project::directory_of(path)) {
            if root.starts_with(project) {
                project.clone_into(&mut root);
            }
        }
        let mut names = Vec::with_capacity(paths.len());
        for (file, full_path) in scripts.iter().zip(&paths) {
            let inside = full_path.strip_prefix(&root).unwrap_or(full_path);
            let Some(name) = name(inside) else {
                bail!("the path `{}` is not valid UTF-8", file.display());
            };
            names.push(name);
        }
        let named = names.iter().cloned().collect();
        let packages = RefCell::default();
        Ok((
            ScriptRoot {
                missing: RefCell::default(),
                root,
                named,
                packages,
                environment: None,
                variables: Variables::default(),
            },
            names,
        ))
    }

    /// Returns a root that contains every file. Tests are not confined to a directory.
    pub(crate) fn file_system() -> ScriptRoot {
        ScriptRoot {
            root: PathBuf::from("/"),
            named: BTreeSet::new(),
            packages: RefCell::default(),
            missing: RefCell::default(),
            environment: None,
            variables: Variables::default(),
        }
    }

    /// Returns the path of the script `name`.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        let (directory, inside) = self.split(name);
        directory.join(inside)
    }

    /// Returns the directory of the package that contains `name`, or else the root, and the path within it.
    fn split<'n>(&self, name: &'n str) -> (PathBuf, &'n str) {
        let packages = self.packages.borrow();
        let mut ends = name
            .match_indices('/')
            .map(|(at, _)| at)
            .chain([name.len()]);
        let mounted = ends.find_map(|end| {
            let directory = packages.get(&name[..end])?;
            Some((directory.clone(), name[end..].trim_start_matches('/')))
        });
        mounted.unwrap_or_else(|| (self.root.clone(), name))
    }

    /// Returns the files in `entries` that should be deployed as programs, rather than only be imported by one.
    ///
    /// A glob such as `src/*.js` also matches imported modules. This skips files without workers and files whose
    /// workers another entry re-exports, unless no entry would remain.
    pub(crate) fn programs(&self, entries: &[String]) -> Vec<String> {
        if entries.len() < 2 {
            return entries.to_vec();
        }
        let compile =
            |entry: &String| compiler::compile_files(entry, self, &BuildLimits::default());
        let compiled: Vec<_> = entries.iter().map(compile).collect();
        let is_program =
            |(entry, result): &(&String, &Result<Compiled, Box<Rejected>>)| match result {
                Ok(result) => !compiled
                    .iter()
                    .flatten()
                    .any(|by| re_exports(by, entry, result)),
                Err(rejected) => !rejected.has_no_worker(),
            };
        let programs = entries.iter().zip(&compiled).filter(is_program);
        let programs: Vec<String> = programs.map(|(entry, _)| entry.clone()).collect();
        if programs.is_empty() {
            entries.to_vec()
        } else {
            programs
        }
    }

    /// Reads the scripts and everything they import.
    pub(crate) fn gather(&self, entries: &[String]) -> Result<Scripts, Box<Rejected>> {
        Ok(Scripts {
            entries: entries.to_vec(),
            files: compiler::modules::gather(entries, self, &BuildLimits::default())?,
            ..Scripts::default()
        })
    }
}

/// Returns whether `program` imports `entry` and re-exports all its workers.
fn re_exports(program: &Compiled, entry: &str, other: &Compiled) -> bool {
    let mut imported = program.sources.iter().skip(1);
    let exports = |name: &str| program.program.worker(name).is_some_and(|own| own.exported);
    let mut workers = other.program.workers().filter(|worker| worker.exported);
    imported.any(|source| source.name == entry) && workers.all(|worker| exports(&worker.name))
}

fn is_declaration(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.ends_with(".d.ts") || name.ends_with(".d.mts")
}

impl Files for ScriptRoot {
    fn read(&self, path: &str) -> Result<String, FileError> {
        let unreadable = |error: std::io::Error| match error.kind() {
            std::io::ErrorKind::NotFound | std::io::ErrorKind::NotADirectory => FileError::Missing,
            _ => FileError::Unreadable(error.to_string()),
        };
        let (directory, inside) = self.split(path);
        let wanted = directory.join(inside);
        let absolute_path = std::fs::canonicalize(&wanted).map_err(|error| {
            self.missing.borrow_mut().insert(wanted);
            unreadable(error)
        })?;
        if !absolute_path.starts_with(&directory) && !self.named.contains(path) {
            return Err(FileError::Outside);
        }
        let data = std::fs::metadata(&absolute_path).map_err(unreadable)?;
        if !data.is_file() {
            return Err(FileError::Missing);
        }
        if data.len() > FILE_BYTES_MAX {
            let bytes = data.len();
            return Err(FileError::Unreadable(format!(
                "the file is too large ({bytes} bytes)"
            )));
        }
        let bytes = std::fs::read(absolute_path).map_err(unreadable)?;
        let text = vm::data::decode_text(&bytes).map_err(|_| FileError::NotText)?;
        Ok(text.into_owned())
    }

    fn list(&self, directory: &str) -> Vec<String> {
        let Ok(entries) = std::fs::read_dir(self.path(directory)) else {
            return Vec::new();
        };
        let names = entries
            .flatten()
            .filter_map(|entry| entry.file_name().into_string().ok());
        let mut names: Vec<String> = names
            .map(|name| match directory {
                "" => name,
                directory => format!("{directory}/{name}"),
            })
            .collect();
        names.sort_unstable();
        names
    }

    fn package(&self, directory: &str, name: &str) -> Option<String> {
        let importer = std::fs::canonicalize(self.path(directory)).ok()?;
        let candidates = importer
            .ancestors()
            .map(|parent| parent.join("node_modules").join(name));
        let Some(found) = candidates.clone().find(|path| path.is_dir()) else {
            self.missing
                .borrow_mut()
                .extend(candidates.map(|path| path.join("package.json")));
            return None;
        };
        let found = std::fs::canonicalize(found).ok()?;
        let mut packages = self.packages.borrow_mut();
        if let Some((known, _)) = packages.iter().find(|(_, real)| **real == found) {
            return Some(known.clone());
        }
        let mount = compiler::modules::package_name(name, packages.keys().map(String::as_str));
        packages.insert(mount.clone(), found);
        Some(mount)
    }

    fn environment(&self) -> Option<&str> {
        self.environment.as_deref()
    }

    fn variables(&self, declared: &compiler::modules::Declarations) -> BTreeMap<String, String> {
        self.variables.public(declared)
    }
}

/// Returns the absolute path of a file, resolving symlinks in its directory but not in its name.
fn absolute_path(file: &Path) -> anyhow::Result<PathBuf> {
    let read_error = || match similar(file) {
        Some(guess) => format!("cannot read `{}`: did you mean `{guess}`?", file.display()),
        None => format!("cannot read `{}`", file.display()),
    };
    if std::fs::metadata(file).with_context(read_error)?.is_dir() {
        let (directory, scripts) = (file.display(), file.join("*.js"));
        bail!(
            "`{directory}` is a directory; pass the scripts in it, such as `{}`",
            scripts.display()
        );
    }
    let directory = file
        .parent()
        .filter(|directory| !directory.as_os_str().is_empty());
    let directory =
        std::fs::canonicalize(directory.unwrap_or(Path::new("."))).with_context(read_error)?;
    match file.file_name() {
        Some(name) => Ok(directory.join(name)),
        None => bail!("`{}` is not a file", file.display()),
    }
}

/// Suggests a similarly named script for a missing file.
fn similar(file: &Path) -> Option<String> {
    let directory = file.parent()?;
    let here = directory.as_os_str().is_empty();
    let entries = std::fs::read_dir(if here { Path::new(".") } else { directory }).ok()?;
    let mut names: Vec<String> = entries
        .flatten()
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| {
            [".js", ".mjs", ".ts", ".mts"]
                .iter()
                .any(|end| name.ends_with(end))
        })
        .collect();
    names.sort();
    let wanted = file.file_name()?.to_str()?;
    let guess = vm::closest(wanted, names.iter().map(String::as_str))?;
    Some(directory.join(guess).display().to_string())
}

/// Returns the current directory if it contains all files, and otherwise their closest common ancestor.
fn root(paths: &[PathBuf]) -> anyhow::Result<PathBuf> {
    let here = std::fs::canonicalize(".").context("cannot read the current directory")?;
    let Some(first) = paths.first() else {
        return Ok(here);
    };
    if paths
        .iter()
        .all(|absolute_path| absolute_path.starts_with(&here))
    {
        return Ok(here);
    }
    let mut shared = first.parent().unwrap_or(first);
    while !paths
        .iter()
        .all(|absolute_path| absolute_path.starts_with(shared))
    {
        shared = shared.parent().unwrap_or(Path::new("/"));
    }
    Ok(shared.to_owned())
}

/// Converts a path relative to the root into a script name.
fn name(inside: &Path) -> Option<String> {
    let parts = inside.components().map(|component| match component {
        Component::Normal(part) => part.to_str(),
        _ => None,
    });
    Some(parts.collect::<Option<Vec<&str>>>()?.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symlinks_out_of_the_root_are_followed_only_if_named() {
        let outer = tempfile::tempdir().unwrap();
        let directory = outer.path().join("scripts");
        std::fs::create_dir_all(directory.join("lib")).unwrap();
        std::fs::write(outer.path().join("secret.js"), "export const a = 1").unwrap();
        std::fs::write(directory.join("lib/b.js"), "export const b = 1").unwrap();
        let link = directory.join("link.js");
        std::os::unix::fs::symlink(outer.path().join("secret.js"), &link).unwrap();
        std::fs::write(directory.join("main.js"), "import './link.js'").unwrap();
        std::fs::write(directory.join("bytes.js"), [0x80, 0x81]).unwrap();
        let (read, names) = ScriptRoot::of(&[directory.join("main.js")]).unwrap();
        assert_eq!(names, ["main.js"]);
        assert_eq!(read.read("link.js"), Err(FileError::Outside));
        assert_eq!(read.read("bytes.js"), Err(FileError::NotText));
        assert_eq!(read.read("lib"), Err(FileError::Missing));
        assert_eq!(read.read("main.js/x.js"), Err(FileError::Missing));
        assert_eq!(read.list("lib"), ["lib/b.js"]);
        assert_eq!(
            read.gather(&names).unwrap_err().diagnostics[0].code.code,
            "E0123"
        );
        let (read, names) = ScriptRoot::of(&[link]).unwrap();
        assert!(read.gather(&names).is_ok());
    }

    /// Installs `@s/a` and `c`, and `b`, which `@s/a` requires. Returns the script.
    fn install(project: &Path, [a, b, c]: [&str; 3], links: &[(&str, &str)]) -> PathBuf {
        let script = "import a from '@s/a'; import 'c'; export const W = act(() => delay(a))";
        for (directory, name, text) in [
            ("src/deep", "main.js", script),
            (a, "index.js", "module.exports = require('b')"),
            (b, "index.js", "module.exports = 5"),
            (c, "index.js", ""),
        ] {
            std::fs::create_dir_all(project.join(directory)).unwrap();
            std::fs::write(project.join(directory).join(name), text).unwrap();
        }
        for (link, target) in links {
            std::fs::create_dir_all(project.join(link).parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(project.join(target), project.join(link)).unwrap();
        }
        project.join("src/deep/main.js")
    }

    #[test]
    fn the_hash_does_not_depend_on_where_packages_are_installed() {
        let outer = tempfile::tempdir().unwrap();
        let flat = ["node_modules/@s/a", "node_modules/b", "src/node_modules/c"];
        let linked = [
            "node_modules/.pnpm/a@1/node_modules/@s/a",
            "node_modules/.pnpm/b@1/node_modules/b",
            "workspace/c",
        ];
        let links = [
            ("node_modules/@s/a", linked[0]),
            ("node_modules/.pnpm/a@1/node_modules/b", linked[1]),
            ("node_modules/c", linked[2]),
        ];
        let mut hashes = BTreeSet::new();
        for script in [
            install(&outer.path().join("npm"), flat, &[]),
            install(&outer.path().join("pnpm"), linked, &links),
        ] {
            let (root, names) = ScriptRoot::of(&[script]).unwrap();
            let sent = root.gather(&names).unwrap().files;
            let expected = [
                "main.js",
                "npm:@s/a/index.js",
                "npm:b/index.js",
                "npm:c/index.js",
            ];
            assert!(sent.texts.keys().eq(expected), "{sent:?}");
            for files in [&root as &dyn Files, &sent] {
                let compiled = compiler::compile_files(&names[0], files, &BuildLimits::default());
                hashes.insert(compiled.unwrap().program.hash());
            }
        }
        assert_eq!(hashes.len(), 1);
    }

    #[test]
    fn files_are_named_relative_to_their_common_ancestor() {
        let outer = tempfile::tempdir().unwrap();
        let paths = [outer.path().join("a/x.js"), outer.path().join("b/x.js")];
        for path in &paths {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        let (_, names) = ScriptRoot::of(&paths).unwrap();
        assert_eq!(names, ["a/x.js", "b/x.js"]);
        assert!(ScriptRoot::of(&[outer.path().join("c.js")]).is_err());
        let error = ScriptRoot::of(&[outer.path().join("a")]).err().unwrap();
        assert!(error.to_string().contains("is a directory"), "{error}");
    }
}

//! Finds the file that a specifier refers to.
//!
//! Packages are resolved as in Node, with additions that packages written for bundlers rely on: the `browser`
//! field applies, and an `import` may omit the extension or name a directory.

mod builds;

use std::collections::BTreeMap;
use std::rc::Rc;

use vm::limits::BuildLimits;
use vm::source::Source;

use super::files::{FileError, Files};
use super::manifest::{Manifest, Replacement};
use super::tsconfig::TsConfig;
use super::{built_ins, path};
use crate::syntax::RequestKind;
pub(crate) use builds::imported_built_ins;

/// The path in a package of the module that replaces whatever `browser` maps to `false`.
const EMPTY_MODULE: &str = "(empty).cjs";

/// Returns whether a file is that module.
pub(crate) fn is_empty(source: &Source) -> bool {
    source.is_package() && source.name.ends_with(EMPTY_MODULE)
}

/// A file or directory of the script or of a package.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Location {
    /// The index of the package, or `None` for the script's own files.
    pub(super) package: Option<usize>,
    /// The path from the package's directory, or from the root.
    pub(super) path: String,
}

impl Location {
    fn with_path(&self, path: impl Into<String>) -> Location {
        Location {
            package: self.package,
            path: path.into(),
        }
    }

    /// Resolves a relative specifier from this file.
    fn join(&self, specifier: &str) -> Result<Location, Unresolved> {
        let path = path::join(&self.path, specifier).ok_or(Unresolved::Outside)?;
        Ok(self.with_path(path))
    }

    /// Returns the location of the `package.json` in this directory.
    fn manifest(&self) -> Location {
        self.with_path(path::child(&self.path, "package.json"))
    }
}

/// The reason why a specifier refers to no usable file.
#[derive(Clone, Debug)]
pub(super) enum Unresolved {
    /// The file cannot be read.
    File(Location, FileError),
    /// The path leaves the root or the package.
    Outside,
    /// The file is neither a script nor JSON.
    NotScript,
    NativeAddon,
    NodeModule,
    /// The specifier is neither a path nor the name of a package.
    InvalidName,
    /// The package with this name is not installed.
    NotInstalled(String),
    /// The package's `exports` do not have the subpath. Holds the most similar specifier that they have.
    NotExported(Option<String>),
    /// The `imports` of the nearest `package.json` do not have the specifier.
    NotMapped,
    /// No target of the alias in `tsconfig.json` exists. Holds the first one.
    Alias(String),
    /// A `package.json` or `tsconfig.json` cannot be parsed. Holds its name and the error.
    Manifest(String, String),
}

struct Package {
    /// Its directory, as a path for `Files`.
    directory: String,
    /// Its directory in the program, such as `npm:zod`.
    name: String,
}

/// A `package.json` and its location.
type Scope = (Location, Rc<Manifest>);

pub(super) struct Resolver<'f> {
    pub(super) files: &'f dyn Files,
    /// The packages whose `browser` field and conditions do not apply.
    pub(super) node_builds: Vec<String>,
    limits: &'f BuildLimits,
    packages: Vec<Package>,
    texts: BTreeMap<Location, Result<Rc<str>, FileError>>,
    manifests: BTreeMap<Location, Result<Option<Rc<Manifest>>, Unresolved>>,
    configs: BTreeMap<String, Rc<TsConfig>>,
}

impl<'f> Resolver<'f> {
    pub(super) fn new(files: &'f dyn Files, limits: &'f BuildLimits) -> Resolver<'f> {
        Resolver {
            files,
            node_builds: Vec::new(),
            limits,
            packages: Vec::new(),
            texts: BTreeMap::new(),
            manifests: BTreeMap::new(),
            configs: BTreeMap::new(),
        }
    }

    /// Returns the TypeScript configuration of one of the script's own files.
    pub(super) fn config(&mut self, file: &Location) -> Rc<TsConfig> {
        let directory = path::directory(&file.path);
        let entry = self.configs.entry(directory.to_owned());
        Rc::clone(entry.or_insert_with(|| Rc::new(TsConfig::of(directory, self.files))))
    }

    /// Resolves a specifier that is not relative in one of the script's own files: as an alias, as a package, and then
    /// below `baseUrl`.
    fn aliased(
        &mut self,
        from: &Location,
        specifier: &str,
        kind: RequestKind,
    ) -> Result<Location, Unresolved> {
        let config = self.config(from);
        let aliases = config.aliases(specifier);
        let find = |resolver: &mut Self, target: &String| {
            resolver.file(&from.with_path(target), kind).ok()
        };
        if let Some(found) = aliases.iter().find_map(|target| find(self, target)) {
            return Ok(found);
        }
        let resolved = if specifier.starts_with('#') {
            self.mapped(from, specifier, kind)
        } else {
            self.path_or_package(from, specifier, kind)
        };
        let Err(reason @ (Unresolved::NotInstalled(_) | Unresolved::InvalidName)) = resolved else {
            return resolved;
        };
        let found = config
            .in_base(specifier)
            .and_then(|target| find(self, &target));
        found.ok_or_else(|| match (&config.error, aliases.first()) {
            (Some((name, error)), _) => Unresolved::Manifest(name.clone(), error.clone()),
            (None, Some(target)) => Unresolved::Alias(target.clone()),
            (None, None) => reason,
        })
    }

    /// Returns the name of a file in the program, which does not depend on where its package is installed.
    pub(super) fn name(&self, file: &Location) -> String {
        let package = file.package.map(|index| &self.packages[index]);
        path::child(package.map_or("", |package| &package.name), &file.path)
    }

    fn full_path(&self, file: &Location) -> String {
        let package = file.package.map(|index| &self.packages[index]);
        path::child(package.map_or("", |package| &package.directory), &file.path)
    }

    pub(super) fn read(&mut self, file: &Location) -> Result<Rc<str>, FileError> {
        if file.package.is_some() && file.path == EMPTY_MODULE {
            return Ok(Rc::from(""));
        }
        if let Some(known) = self.texts.get(file) {
            return known.clone();
        }
        let text = self.files.read(&self.full_path(file)).map(Rc::from);
        self.texts.insert(file.clone(), text.clone());
        text
    }

    /// Returns whether the nearest `package.json` declares that a file is an ES module.
    pub(super) fn is_declared_module(&mut self, file: &Location) -> bool {
        matches!(self.scope(file), Ok(Some((_, manifest))) if manifest.is_module)
    }

    /// Returns the file that `specifier` refers to in the file `from`.
    pub(super) fn resolve(
        &mut self,
        from: &Location,
        specifier: &str,
        kind: RequestKind,
    ) -> Result<Location, Unresolved> {
        let browser = self.package_manifest(from)?;
        let replaced = browser
            .as_ref()
            .filter(|_| !is_relative(specifier))
            .and_then(|(at, manifest)| Some((at, manifest.module_replacement(specifier)?)));
        let mut file = match replaced {
            Some((at, replacement)) => self.replace(at, replacement, kind)?,
            None if from.package.is_none() && !is_relative(specifier) => {
                self.aliased(from, specifier, kind)?
            }
            None if specifier.starts_with('#') => self.mapped(from, specifier, kind)?,
            None => self.path_or_package(from, specifier, kind)?,
        };
        if let Some((at, manifest)) = self.package_manifest(&file)?
            && let Some(replacement) = manifest.file_replacement(&file.path)
        {
            // The replacement may import the file that it replaces.
            let replacement = self.replace(&at, replacement, kind)?;
            if replacement != *from {
                file = replacement;
            }
        }
        match path::extension(&file.path) {
            None | Some("js" | "mjs" | "cjs" | "ts" | "mts" | "json") => Ok(file),
            Some("node") => Err(Unresolved::NativeAddon),
            Some(_) => Err(Unresolved::NotScript),
        }
    }

    fn replace(
        &mut self,
        manifest: &Location,
        replacement: &Replacement,
        kind: RequestKind,
    ) -> Result<Location, Unresolved> {
        match replacement {
            Replacement::Empty => Ok(manifest.with_path(EMPTY_MODULE)),
            Replacement::Specifier(specifier) => self
                .file(&manifest.join(specifier)?, kind)
                .or_else(|_| self.path_or_package(manifest, specifier, kind)),
        }
    }

    fn path_or_package(
        &mut self,
        from: &Location,
        specifier: &str,
        kind: RequestKind,
    ) -> Result<Location, Unresolved> {
        if specifier.starts_with('/') {
            return Err(Unresolved::Outside);
        }
        if !is_relative(specifier) {
            return self.bare(from, specifier, kind);
        }
        let target = from.join(specifier)?;
        let names_directory = matches!(specifier.rsplit('/').next(), Some("" | "." | ".."));
        if names_directory && from.package.is_some() {
            return self.directory(&target);
        }
        self.file(&target, kind)
    }

    /// Resolves a specifier that starts with `#` through the `imports` of the nearest `package.json`.
    fn mapped(
        &mut self,
        from: &Location,
        specifier: &str,
        kind: RequestKind,
    ) -> Result<Location, Unresolved> {
        let (at, manifest) = self.scope(from)?.ok_or(Unresolved::NotMapped)?;
        let imports = manifest.imports.as_ref();
        let target = imports.and_then(|imports| imports.target(specifier, kind));
        self.path_or_package(&at, &target.ok_or(Unresolved::NotMapped)?, kind)
    }

    fn bare(
        &mut self,
        from: &Location,
        specifier: &str,
        kind: RequestKind,
    ) -> Result<Location, Unresolved> {
        if specifier.starts_with("node:") {
            return Err(Unresolved::NodeModule);
        }
        let (name, subpath) = path::split_package(specifier).ok_or(Unresolved::InvalidName)?;
        let own = self.scope(from)?.filter(|(_, manifest)| {
            manifest.exports.is_some() && manifest.name.as_deref() == Some(name)
        });
        let directory = match own {
            Some((at, _)) => at.with_path(path::directory(&at.path)),
            None => self.package(from, name)?,
        };
        let at = directory.manifest();
        let manifest = self.manifest(&at)?;
        let subpath = format!(".{subpath}");
        let Some(exports) = manifest.as_ref().and_then(|found| found.exports.as_ref()) else {
            return self.path_or_package(&at, &subpath, kind);
        };
        match exports.target(&subpath, kind) {
            Some(target) if target.starts_with("./") => self.file(&at.join(&target)?, kind),
            _ => {
                let others = exports.names().filter(|other| *other != subpath);
                let similar = vm::text::closest(&subpath, others);
                let similar = similar.and_then(|other| other.strip_prefix('.'));
                Err(Unresolved::NotExported(
                    similar.map(|other| format!("{name}{other}")),
                ))
            }
        }
    }

    /// Returns the directory of the package `name`. An installed package takes precedence over a module of Node.
    fn package(&mut self, from: &Location, name: &str) -> Result<Location, Unresolved> {
        let importer = self.full_path(from);
        let Some(directory) = self.files.package(path::directory(&importer), name) else {
            return Err(if built_ins::exists(name) {
                Unresolved::NodeModule
            } else {
                Unresolved::NotInstalled(name.to_owned())
            });
        };
        let packages = &mut self.packages;
        let known = packages.iter().position(|each| each.directory == directory);
        let index = known.unwrap_or_else(|| {
            let name = path::package_name(name, packages.iter().map(|each| each.name.as_str()));
            packages.push(Package { directory, name });
            packages.len() - 1
        });
        if known.is_none() {
            self.keep_async_context(index);
        }
        Ok(Location {
            package: Some(index),
            path: String::new(),
        })
    }

    /// Finds the file at a path, at the path with an extension, or in the directory of that name.
    fn file(&mut self, target: &Location, kind: RequestKind) -> Result<Location, Unresolved> {
        match self.read(target) {
            Ok(_) => return Ok(target.clone()),
            Err(_) if path::extension(&target.path) == Some("node") => {
                return Err(Unresolved::NativeAddon);
            }
            Err(FileError::Missing) => {}
            Err(error) => return Err(Unresolved::File(target.clone(), error)),
        }
        if target.package.is_some() {
            let found = self.first(target, path::with_extensions(&target.path));
            return found.map_or_else(|| self.directory(target), Ok);
        }
        let mut candidates = path::fallbacks(&target.path);
        if kind == RequestKind::Require {
            candidates.extend(path::with_extensions(&target.path));
        }
        let missing = || Unresolved::File(target.clone(), FileError::Missing);
        self.first(target, candidates).ok_or_else(missing)
    }

    /// Finds the entry point of a directory in a package.
    fn directory(&mut self, directory: &Location) -> Result<Location, Unresolved> {
        let at = directory.manifest();
        let manifest = self.manifest(&at)?;
        let index = |path: &str| path::with_extensions(&path::child(path, "index"));
        let mut candidates = Vec::new();
        for entry in manifest.iter().flat_map(|manifest| &manifest.entries) {
            let entry = at.join(entry)?.path;
            candidates.push(entry.clone());
            candidates.extend(path::with_extensions(&entry));
            candidates.extend(index(&entry));
        }
        candidates.extend(index(&directory.path));
        if let Some(found) = self.first(directory, candidates.clone()) {
            return Ok(found);
        }
        Err(match candidates.first().map(|main| path::extension(main)) {
            Some(Some("node")) => Unresolved::NativeAddon,
            _ => Unresolved::File(directory.clone(), FileError::Missing),
        })
    }

    /// Returns the first of `paths` that is a file in the package of `near`.
    fn first(&mut self, near: &Location, paths: Vec<String>) -> Option<Location> {
        let mut files = paths.into_iter().map(|path| near.with_path(path));
        files.find(|file| self.read(file).is_ok())
    }

    fn manifest(&mut self, at: &Location) -> Result<Option<Rc<Manifest>>, Unresolved> {
        if let Some(known) = self.manifests.get(at) {
            return known.clone();
        }
        let parsed = self
            .read(at)
            .ok()
            .map(|text| Manifest::parse(&text, &self.node_builds));
        let manifest = match parsed.transpose() {
            Ok(manifest) => Ok(manifest.map(Rc::new)),
            Err(error) => Err(Unresolved::Manifest(self.name(at), error.to_string())),
        };
        self.manifests.insert(at.clone(), manifest.clone());
        manifest
    }

    /// Returns the top `package.json` of the package that contains a file.
    fn package_manifest(&mut self, file: &Location) -> Result<Option<Scope>, Unresolved> {
        if file.package.is_none() {
            return Ok(None);
        }
        let at = file.with_path("").manifest();
        Ok(self.manifest(&at)?.map(|manifest| (at, manifest)))
    }

    /// Returns the `package.json` that is nearest to a file, within its package or the root.
    fn scope(&mut self, file: &Location) -> Result<Option<Scope>, Unresolved> {
        for directory in path::ancestors(path::directory(&file.path)) {
            let at = file.with_path(directory).manifest();
            if let Some(manifest) = self.manifest(&at)? {
                return Ok(Some((at, manifest)));
            }
        }
        Ok(None)
    }
}

fn is_relative(specifier: &str) -> bool {
    matches!(specifier.split('/').next(), Some("." | ".."))
}

//! Looks at the Node.js build of a package that would otherwise resolve to its browser build.

use std::collections::BTreeSet;
use std::rc::Rc;

use vm::limits::BuildLimits;
use vm::source::Source;

use super::{Location, Manifest, Resolver, built_ins, is_relative};
use crate::syntax::{RequestKind, requests};

/// The number of an entry file's imports that are read with it. A deploy uploads every file that was read.
const IMPORTS_MAX: usize = 64;
/// The number of files, and their size, beyond which a Node.js build is not examined further.
const FILES_MAX: usize = 200;
const BYTES_MAX: usize = 2 << 20;
const ASYNC_HOOKS: &str = "async_hooks";

fn manifest_of(package: usize) -> Location {
    let directory = Location {
        package: Some(package),
        path: String::new(),
    };
    directory.manifest()
}

/// Returns the modules of Node.js that files import, without the prefix `node:`.
pub(crate) fn imported_built_ins(sources: &[Source], limits: &BuildLimits) -> BTreeSet<String> {
    let found = sources.iter().map(|source| requests(source, limits));
    let all = found.flat_map(|found| found.imports.into_iter().chain(found.requires));
    let names = all.filter_map(|request| Some(built_ins::name(&request.specifier)?.to_owned()));
    names.collect()
}

impl Resolver<'_> {
    /// Returns the name by which `nodeBuilds` selects a package, if that could change how it resolves.
    pub(in super::super) fn node_build_name(&mut self, package: usize) -> Option<String> {
        let manifest = self.manifest(&manifest_of(package)).ok()??;
        manifest.name.clone().filter(|_| manifest.has_node_build)
    }

    /// Runs a function as if `nodeBuilds` listed a package.
    pub(in super::super) fn with_node_build<T>(
        &mut self,
        package: usize,
        run: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<T> {
        let browser = self.manifest(&manifest_of(package));
        self.select_node_build(package)?;
        let result = run(self);
        self.manifests.insert(manifest_of(package), browser);
        result
    }

    fn select_node_build(&mut self, package: usize) -> Option<()> {
        let (name, at) = (self.node_build_name(package)?, manifest_of(package));
        let manifest = Manifest::parse(&self.read(&at).ok()?, &[name]).ok()?;
        self.manifests.insert(at, Ok(Some(Rc::new(manifest))));
        Some(())
    }

    /// Returns a file, and the files of its package that it imports directly.
    pub(in super::super) fn with_imports(&mut self, file: &Location) -> Option<Vec<Source>> {
        let mut sources = vec![Source::new(self.name(file), &*self.read(file).ok()?)];
        let found = requests(&sources[0], self.limits);
        let all = found.imports.iter().chain(&found.requires);
        for request in all
            .filter(|it| is_relative(&it.specifier))
            .take(IMPORTS_MAX)
        {
            if let Ok(target) = self.resolve(file, &request.specifier, request.kind)
                && let Ok(text) = self.read(&target)
            {
                sources.push(Source::new(self.name(&target), &*text));
            }
        }
        Some(sources)
    }

    /// Returns whether a file, with all that it imports, uses parts of Node.js that workers have, and no others but files.
    pub(in super::super) fn needs_only_supported_node(&mut self, entry: &Location) -> Option<bool> {
        let (mut open, mut seen) = (vec![entry.clone()], BTreeSet::from([entry.clone()]));
        let (mut uses_node, mut bytes) = (false, 0);
        while let Some(file) = open.pop() {
            let source = Source::new(self.name(&file), &*self.read(&file).ok()?);
            bytes += source.text.len();
            if seen.len() > FILES_MAX || bytes > BYTES_MAX {
                return None;
            }
            uses_node |= source.text.contains("Buffer.");
            let found = requests(&source, self.limits);
            for request in found.imports.iter().chain(&found.requires) {
                match self.resolve(&file, &request.specifier, request.kind) {
                    Ok(target) => open.extend(seen.insert(target.clone()).then_some(target)),
                    Err(_) => {
                        let name = built_ins::name(&request.specifier)?;
                        // Most such packages read files only on request, as a template engine does for a partial.
                        if ["fs", "fs/promises", "module", "os"].contains(&name) {
                            continue;
                        }
                        // The modules for HTTP have only their constants.
                        if built_ins::is_missing(name) || name.starts_with("http") {
                            return Some(false);
                        }
                        uses_node = true;
                    }
                }
            }
        }
        Some(uses_node)
    }

    /// Selects the Node.js build of a package if `AsyncLocalStorage` is what its browser build lacks.
    ///
    /// Browsers have a substitute for most modules that workers support, but none for that. A browser build can only
    /// drop the features that depend on it, as LangGraph drops `interrupt` and the streaming of tokens.
    pub(super) fn keep_async_context(&mut self, package: usize) -> Option<()> {
        let manifest = self.manifest(&manifest_of(package)).ok()??;
        if !manifest.exports.as_ref()?.has_browser_entry() {
            return None;
        }
        let node = self.with_node_build(package, |resolver| resolver.entry_files(package))?;
        // Searching the text first saves parsing the files of nearly all packages.
        node.iter()
            .find(|source| source.text.contains(ASYNC_HOOKS))?;
        let modules = imported_built_ins(&node, self.limits);
        let is_usable = modules.iter().all(|name| built_ins::is_supported(name));
        let browser = imported_built_ins(&self.entry_files(package)?, self.limits);
        if is_usable && modules.contains(ASYNC_HOOKS) && !browser.contains(ASYNC_HOOKS) {
            self.select_node_build(package)?;
        }
        Some(())
    }

    fn entry_files(&mut self, package: usize) -> Option<Vec<Source>> {
        let at = manifest_of(package);
        let manifest = self.manifest(&at).ok()??;
        let exports = manifest.exports.as_ref()?;
        let mut kinds = [RequestKind::Import, RequestKind::Require].into_iter();
        let target = kinds.find_map(|kind| exports.target(".", kind))?;
        self.with_imports(&at.join(&target).ok()?)
    }
}

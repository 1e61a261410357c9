//! Records how the Node.js builds of packages differ from the browser builds in the program, for the lints.
//!
//! Only the builds that a lint may ask about are read, because a deploy uploads every file that was read.

use std::collections::{BTreeMap, BTreeSet};

use vm::source::Source;

use super::{FileFormat, Loader, Location, RequestKind};
use crate::modules::resolve::is_empty;

/// The texts that suggest that a file needs a browser.
const BROWSER_TEXTS: [&str; 5] = [
    "document.",
    "!document",
    "window",
    "localStorage",
    "XMLHttpRequest",
];
/// The number of replaced files per package that are read.
const REPLACEMENTS_MAX: usize = 8;

/// The build that `nodeBuilds` would select for a package.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeBuild {
    /// The name under which to list the package.
    pub(crate) name: String,
    /// Files that the browser build replaces, and those that they import directly.
    pub(crate) sources: Vec<Source>,
    /// A browser build that the script imports, although the Node.js build would run.
    pub(crate) needless: Option<usize>,
}

impl Loader<'_> {
    /// Returns the name under which each package has a Node.js build, and the packages that seem to need a browser.
    fn packages_with_builds(
        &mut self,
        locations: &BTreeMap<usize, Location>,
    ) -> (BTreeMap<usize, Option<String>>, BTreeSet<usize>) {
        let (mut names, mut suspects) = (BTreeMap::new(), BTreeSet::new());
        for (location, source) in locations.values().zip(self.graph.sources.iter()) {
            let Some(package) = location.package else {
                continue;
            };
            let name = names
                .entry(package)
                .or_insert_with(|| self.resolver.node_build_name(package));
            if name.is_some()
                && !suspects.contains(&package)
                && BROWSER_TEXTS.iter().any(|it| source.text.contains(it))
            {
                suspects.insert(package);
            }
        }
        (names, suspects)
    }

    pub(super) fn compare_builds(&mut self) {
        let files = self.numbers.iter().map(|(at, file)| (*file, at.clone()));
        let locations: BTreeMap<usize, Location> = files.collect();
        let (names, suspects) = self.packages_with_builds(&locations);
        let mut replaced: BTreeMap<usize, BTreeSet<Location>> = BTreeMap::new();
        let mut needless = BTreeMap::new();
        for (file, from) in &locations {
            let kind = match self.graph.kinds[*file].format {
                FileFormat::CommonJs => RequestKind::Require,
                _ => RequestKind::Import,
            };
            for (specifier, target) in &self.graph.imports[*file] {
                let is_omitted = self
                    .graph
                    .sources
                    .file(*target)
                    .is_some_and(|(it, _)| is_empty(it));
                let is_wanted =
                    |package: &usize| from.package.is_none() || suspects.contains(package);
                let Some(package) = locations[target]
                    .package
                    .filter(is_wanted)
                    .filter(|_| !is_omitted || from.package.is_none())
                else {
                    continue;
                };
                let other = self.resolver.with_node_build(package, |resolver| {
                    resolver.resolve(from, specifier, kind).ok()
                });
                let other = other.filter(|it| *it != locations[target]);
                if let Some(entry) = other.as_ref().filter(|_| from.package.is_none())
                    && !needless.contains_key(&package)
                    && self
                        .resolver
                        .with_node_build(package, |it| it.needs_only_supported_node(entry))
                        == Some(true)
                {
                    needless.insert(package, *target);
                }
                replaced.entry(package).or_default().extend(other);
            }
        }
        for (package, name) in names {
            let Some(name) = name else { continue };
            let files = replaced.remove(&package).unwrap_or_default();
            let read = files.iter().take(REPLACEMENTS_MAX).filter_map(|file| {
                self.resolver
                    .with_node_build(package, |resolver| resolver.with_imports(file))
            });
            let sources = read.flatten().collect();
            let directory = self.resolver.name(&Location {
                package: Some(package),
                path: String::new(),
            });
            let directory = directory.trim_end_matches('/').to_owned();
            self.graph.node_builds.insert(
                directory,
                NodeBuild {
                    name,
                    sources,
                    needless: needless.remove(&package),
                },
            );
        }
    }
}

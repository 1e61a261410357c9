//! Summarizes the contents of the files on which a process depends.
//!
//! The files are polled, because that can skip `node_modules`, which would exhaust the watches of a recursive watcher.
//! Contents count instead of times, so that a process which generates a source file does not restart forever.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use walkdir::{DirEntry, WalkDir};

use super::workspace;

const SKIPPED_DIRECTORIES: [&str; 6] = [
    "node_modules",
    "__pycache__",
    "vendor",
    "target",
    "coverage",
    "tests",
];
/// Skipped in the project, but not in a package of its workspace, whose built files are the ones that run.
const OUTPUT_DIRECTORIES: &[&str] = &["dist", "build"];
const SOURCE_EXTENSIONS: [&str; 9] = ["js", "mjs", "cjs", "jsx", "ts", "mts", "cts", "tsx", "py"];
/// The size above which only the size and the time of a file count.
const READ_BYTES_MAX: u64 = 4 << 20;

/// The result of scanning a file.
struct Summary {
    /// The time and the size that the file had.
    version: (SystemTime, u64),
    hash: u64,
    imports: BTreeSet<String>,
}

/// The files that earlier scans have read.
#[derive(Default)]
pub(super) struct Fingerprints {
    summaries: BTreeMap<PathBuf, Summary>,
    /// The hashes of the files of workspace packages. Deleted files stay, because a process that cleans and rebuilds a
    /// package would otherwise restart forever.
    package_files: BTreeMap<PathBuf, u64>,
}

impl Fingerprints {
    /// Covers the source files of a project and of the workspace packages that they use, except tests and the
    /// `excluded` files.
    pub(super) fn of_sources(&mut self, directory: &Path, excluded: &[PathBuf]) -> u64 {
        let own = files(directory, OUTPUT_DIRECTORIES);
        let own = Vec::from_iter(own.filter(|path| is_source(path) && !excluded.contains(path)));
        let of_own = self.of(&mut own.iter().cloned());
        self.scan_packages(directory, &own, excluded);
        hash((of_own, &self.package_files))
    }

    /// Covers all files at or below the paths.
    pub(super) fn of_paths(&mut self, directory: &Path, paths: &[String]) -> u64 {
        self.of(&mut paths
            .iter()
            .flat_map(|path| files(&directory.join(path), OUTPUT_DIRECTORIES)))
    }

    fn scan_packages(&mut self, directory: &Path, own: &[PathBuf], excluded: &[PathBuf]) {
        let project = directory
            .canonicalize()
            .unwrap_or_else(|_| directory.to_owned());
        let excluded = BTreeSet::from_iter(excluded.iter().filter_map(|it| it.canonicalize().ok()));
        let mut searched = BTreeSet::new();
        let mut scanned = BTreeSet::new();
        let mut open = workspace::editable_packages(&project);
        for file in own {
            open.extend(self.packages_of(file, &project, &mut searched));
        }
        while let Some(package) = open.pop() {
            if project.starts_with(&package) || !scanned.insert(package.clone()) {
                continue;
            }
            for file in files(&package, &[]).filter(|it| is_source(it) && !excluded.contains(it)) {
                if let Some(hash) = self.of_file(&file) {
                    open.extend(self.packages_of(&file, &project, &mut searched));
                    self.package_files.insert(file, hash);
                }
            }
        }
    }

    fn packages_of(
        &self,
        file: &Path,
        project: &Path,
        searched: &mut BTreeSet<PathBuf>,
    ) -> Vec<PathBuf> {
        let names = self
            .summaries
            .get(file)
            .into_iter()
            .flat_map(|it| &it.imports);
        names
            .filter_map(|name| {
                if name.starts_with("../") {
                    workspace::sibling_package(file, name, project)
                } else {
                    workspace::linked_package(file, name, searched)
                }
            })
            .collect()
    }

    fn of(&mut self, files: &mut dyn Iterator<Item = PathBuf>) -> u64 {
        hash(Vec::from_iter(
            files.map(|path| (self.of_file(&path), path)),
        ))
    }

    fn of_file(&mut self, path: &Path) -> Option<u64> {
        let metadata = path.metadata().ok()?;
        let version = (metadata.modified().ok()?, metadata.len());
        match self.summaries.get(path) {
            Some(known) if known.version == version => Some(known.hash),
            _ if metadata.len() > READ_BYTES_MAX => Some(hash(version)),
            _ => {
                let bytes = std::fs::read(path).ok()?;
                let imports = workspace::imported_packages(&String::from_utf8_lossy(&bytes));
                let hash = hash(bytes);
                self.summaries.insert(
                    path.to_owned(),
                    Summary {
                        version,
                        hash,
                        imports,
                    },
                );
                Some(hash)
            }
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn files(
    root: &Path,
    also_skipped: &'static [&'static str],
) -> impl Iterator<Item = PathBuf> + use<> {
    let walk = WalkDir::new(root)
        .follow_links(true)
        .sort_by_file_name()
        .into_iter();
    let entries = walk
        .filter_entry(move |entry| entry.depth() == 0 || !is_skipped(entry, also_skipped))
        .flatten();
    entries
        .filter(|entry| entry.file_type().is_file())
        .map(DirEntry::into_path)
}

fn is_skipped(entry: &DirEntry, also_skipped: &[&str]) -> bool {
    let name = entry.file_name().to_string_lossy();
    let is_foreign = || {
        SKIPPED_DIRECTORIES.contains(&&*name)
            || also_skipped.contains(&&*name)
            || entry.path().join("pyvenv.cfg").exists()
    };
    name.starts_with('.') || entry.file_type().is_dir() && is_foreign()
}

fn is_source(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (stem, extension) = name.rsplit_once('.').unwrap_or_default();
    let is_test = stem.ends_with(".test") || stem.ends_with(".spec") || stem.starts_with("test_");
    SOURCE_EXTENSIONS.contains(&extension) && !is_test
        || ["package.json", "package-lock.json", "requirements.txt"].contains(&&*name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workspace_packages_that_a_project_uses_count() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let write = |path: &str, text: &str| {
            std::fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            std::fs::write(root.join(path), text).unwrap();
        };
        write(
            "app/main.ts",
            "import a from '@shop/prices/net'; import '@shop/installed';",
        );
        write("prices/index.js", "require('@shop/tax')");
        write("tax/index.js", "import('@shop/prices')");
        write("node_modules/@shop/installed/index.js", "");
        write(
            ".venv/lib/python3/site-packages/rates.pth",
            root.join("rates").to_str().unwrap(),
        );
        for name in ["prices", "tax", "unused"] {
            std::os::unix::fs::symlink(root.join(name), root.join("node_modules/@shop").join(name))
                .unwrap();
        }
        let mut fingerprints = Fingerprints::default();
        let mut scan = || fingerprints.of_sources(&root.join("app"), &[]);
        for (path, counts) in [
            ("prices/net.ts", true),
            ("tax/index.js", true),
            ("tax/dist/index.js", true),
            ("rates/rates.py", true),
            ("prices/net.test.ts", false),
            ("unused/index.js", false),
            ("app/dist/main.js", false),
            ("node_modules/@shop/installed/index.js", false),
        ] {
            let before = scan();
            write(path, "changed");
            assert_eq!(scan() != before, counts, "{path}");
        }
        let before = scan();
        std::fs::remove_dir_all(root.join("tax/dist")).unwrap();
        assert_eq!(scan(), before);
    }
}

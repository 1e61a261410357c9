//! Summarizes the contents of the files on which a process depends.
//!
//! The files are polled, because that can skip `node_modules`, which would exhaust the watches of a recursive watcher.
//! Contents count instead of times, so that a process which generates a source file does not restart forever.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use walkdir::{DirEntry, WalkDir};

const SKIPPED_DIRECTORIES: [&str; 8] = [
    "node_modules",
    "__pycache__",
    "vendor",
    "target",
    "dist",
    "build",
    "coverage",
    "tests",
];
const SOURCE_EXTENSIONS: [&str; 9] = ["js", "mjs", "cjs", "jsx", "ts", "mts", "cts", "tsx", "py"];
/// The size above which only the size and the time of a file count.
const READ_BYTES_MAX: u64 = 4 << 20;

/// The hash of each file, with the time and the size that the file had.
#[derive(Default)]
pub(super) struct Fingerprints(BTreeMap<PathBuf, ((SystemTime, u64), u64)>);

impl Fingerprints {
    /// Covers the source files of a project, except its tests and the `excluded` files.
    pub(super) fn of_sources(&mut self, directory: &Path, excluded: &[PathBuf]) -> u64 {
        self.of(&mut files(directory).filter(|path| is_source(path) && !excluded.contains(path)))
    }

    /// Covers all files at or below the paths.
    pub(super) fn of_paths(&mut self, directory: &Path, paths: &[String]) -> u64 {
        self.of(&mut paths.iter().flat_map(|path| files(&directory.join(path))))
    }

    fn of(&mut self, files: &mut dyn Iterator<Item = PathBuf>) -> u64 {
        hash(Vec::from_iter(
            files.map(|path| (self.of_file(&path), path)),
        ))
    }

    fn of_file(&mut self, path: &Path) -> Option<u64> {
        let metadata = path.metadata().ok()?;
        let version = (metadata.modified().ok()?, metadata.len());
        match self.0.get(path) {
            Some((known, hash)) if *known == version => Some(*hash),
            _ if metadata.len() > READ_BYTES_MAX => Some(hash(version)),
            _ => {
                let hash = hash(std::fs::read(path).ok()?);
                self.0.insert(path.to_owned(), (version, hash));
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

fn files(root: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let walk = WalkDir::new(root)
        .follow_links(true)
        .sort_by_file_name()
        .into_iter();
    let entries = walk
        .filter_entry(|entry| entry.depth() == 0 || !is_skipped(entry))
        .flatten();
    entries
        .filter(|entry| entry.file_type().is_file())
        .map(DirEntry::into_path)
}

fn is_skipped(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy();
    let is_foreign =
        || SKIPPED_DIRECTORIES.contains(&&*name) || entry.path().join("pyvenv.cfg").exists();
    name.starts_with('.') || entry.file_type().is_dir() && is_foreign()
}

fn is_source(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (stem, extension) = name.rsplit_once('.').unwrap_or_default();
    let is_test = stem.ends_with(".test") || stem.ends_with(".spec") || stem.starts_with("test_");
    SOURCE_EXTENSIONS.contains(&extension) && !is_test
        || ["package.json", "package-lock.json", "requirements.txt"].contains(&&*name)
}

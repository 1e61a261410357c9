//! Lists and reads the repository's files in sorted order, skipping those that git ignores.

use std::path::{Path, PathBuf};
use std::process::Command;

/// A text file. Its path is relative to the repository root and uses `/`.
pub(crate) struct Source {
    pub(crate) path: String,
    pub(crate) text: String,
}

/// Returns the root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the tests package is inside the repository")
        .to_path_buf()
}

/// Returns every text file that git does not ignore, except the frozen data of released versions. Outside a git
/// checkout, skips build output instead of ignored files.
pub(crate) fn all() -> Vec<Source> {
    let root = root();
    let mut paths = from_git(&root).unwrap_or_else(|| from_disk(&root));
    paths.retain(|path| !is_released_data(path));
    paths.sort();
    paths.dedup();
    let read = |path: String| {
        let text = std::fs::read_to_string(root.join(&path)).ok()?;
        Some(Source { path, text })
    };
    paths.into_iter().filter_map(read).collect()
}

/// Returns the Rust files.
pub(crate) fn rust() -> Vec<Source> {
    let mut sources = all();
    sources.retain(|source| source.path.ends_with(".rs"));
    assert!(
        sources.len() > 8,
        "found only {} Rust files: the listing is broken",
        sources.len()
    );
    sources
}

/// Panics with a list of the findings, if there are any.
pub(crate) fn report(description: &str, found: &[String]) {
    assert!(found.is_empty(), "{description}:\n  {}", found.join("\n  "));
}

/// Returns whether a file is in a subdirectory of `tests/released`. Such files must never be edited.
fn is_released_data(path: &str) -> bool {
    path.strip_prefix("tests/released/")
        .is_some_and(|inside| inside.contains('/'))
}

fn from_git(root: &Path) -> Option<Vec<String>> {
    let output = Command::new("git")
        .args([
            "ls-files",
            "-z",
            "--cached",
            "--others",
            "--exclude-standard",
        ])
        .current_dir(root)
        .output()
        .ok()
        .filter(|output| output.status.success())?;
    let listing = String::from_utf8(output.stdout).ok()?;
    let paths: Vec<String> = listing
        .split('\0')
        .filter(|path| !path.is_empty())
        .map(str::to_owned)
        .collect();
    (!paths.is_empty()).then_some(paths)
}

fn from_disk(root: &Path) -> Vec<String> {
    const BUILD_OUTPUT: [&str; 5] = ["target", ".git", ".cache", ".troupe", "node_modules"];
    let mut directories = vec![root.to_path_buf()];
    let mut paths = Vec::new();
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(&directory).unwrap() {
            let entry = entry.unwrap();
            if BUILD_OUTPUT.iter().any(|name| entry.file_name() == *name) {
                continue;
            }
            if entry.file_type().unwrap().is_dir() {
                directories.push(entry.path());
            } else {
                let path = entry.path();
                let relative = path.strip_prefix(root).unwrap();
                paths.push(relative.to_string_lossy().replace('\\', "/"));
            }
        }
    }
    paths
}

#[test]
fn the_listing_has_this_file_from_git_and_from_disk() {
    let own = "tests/tests/tidy/sources.rs".to_owned();
    assert!(from_disk(&root()).contains(&own));
    assert!(all().iter().any(|source| source.path == own));
}

#[test]
fn the_listing_has_the_compatibility_check_without_its_data() {
    let sources = all();
    let has = |path: &str| sources.iter().any(|source| source.path == path);
    let data = "tests/released/surface-cb662db7/help.txt";
    assert!(has("tests/released/check.py"));
    assert!(root().join(data).is_file() && !has(data));
}

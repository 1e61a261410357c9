//! Finds test files and the scripts near them.

use std::path::{Path, PathBuf};

use anyhow::Context;

use super::limits::DIRECTORY_DEPTH;
use crate::sources::{is_module, is_test};

/// Directories that are never searched.
const SKIPPED_DIRECTORIES: [&str; 2] = ["node_modules", "target"];
/// The modules of other test runners.
const RUNNERS: [&str; 7] = [
    "vitest",
    "node:test",
    "bun:test",
    "@jest/globals",
    "@playwright/test",
    "mocha",
    "ava",
];

/// Returns the sorted test files in `paths`, searching directories recursively. The default is the current directory.
///
/// # Errors
/// Fails if a path does not exist, a named file is not JavaScript or TypeScript, or no test is found.
pub fn find(paths: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
    let here = [PathBuf::from(".")];
    let paths = if paths.is_empty() { &here } else { paths };
    let mut found = Vec::new();
    for path in paths {
        let metadata = std::fs::metadata(path);
        let metadata = metadata.with_context(|| format!("cannot read `{}`", path.display()))?;
        if metadata.is_dir() {
            found.extend(files_below(path, &|path| {
                is_test(path) && !has_other_runner(path)
            }));
        } else {
            anyhow::ensure!(
                is_module(path),
                "`{}` is not a test file; expected `NAME.test.js` or `NAME.test.ts`",
                path.display()
            );
            found.push(plain(path));
        }
    }
    found.sort();
    found.dedup();
    if found.is_empty() {
        let searched: Vec<String> = paths
            .iter()
            .map(|path| format!("`{}`", path.display()))
            .collect();
        anyhow::bail!(
            "no tests found: no `*.test.js` or `*.test.ts` files below {} (skipping node_modules, target, \
             hidden directories and the tests of other runners)",
            searched.join(", ")
        );
    }
    Ok(found)
}

/// Returns whether a test file imports another runner, or the SDK, whose tests need Node.js.
fn has_other_runner(path: &Path) -> bool {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let mut imports = text.lines().filter_map(|line| {
        let (before, rest) = line.split_once(['"', '\''])?;
        let is_import = (before.starts_with("import ") || before.starts_with('}'))
            && before.trim_end().ends_with("from");
        let is_import = is_import && !before.starts_with("import type ")
            || before.starts_with("const ") && before.ends_with("require(");
        rest.split(['"', '\'']).next().filter(|_| is_import)
    });
    imports.any(|name| RUNNERS.contains(&name) || name == "@troupe/sdk/testing")
}

/// Returns the JavaScript and TypeScript files below a directory, except tests.
pub(super) fn modules_below(directory: &Path) -> Vec<PathBuf> {
    let mut found = files_below(directory, &|path| is_module(path) && !is_test(path));
    found.sort();
    found
}

fn files_below(directory: &Path, wanted: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut directories = vec![(directory.to_path_buf(), 0)];
    while let Some((directory, depth)) = directories.pop() {
        // Unreadable directories are skipped.
        let Ok(entries) = std::fs::read_dir(&directory) else {
            continue;
        };
        for entry in entries.flatten() {
            let path = entry.path();
            let name = entry.file_name();
            let name = name.to_string_lossy();
            let Ok(kind) = entry.file_type() else {
                continue;
            };
            if kind.is_dir() {
                let skipped = name.starts_with('.') || SKIPPED_DIRECTORIES.contains(&name.as_ref());
                if !skipped && depth < DIRECTORY_DEPTH {
                    directories.push((path, depth + 1));
                }
            } else if wanted(&path) {
                found.push(plain(&path));
            }
        }
    }
    found
}

/// Normalizes `.` and `..` lexically, so that each file has one name.
pub(super) fn plain(path: &Path) -> PathBuf {
    use std::path::Component;
    let mut out = PathBuf::new();
    for component in path.components() {
        let last = out.components().next_back();
        match (component, last) {
            (Component::CurDir, _) => {}
            (Component::ParentDir, Some(Component::Normal(_))) => {
                out.pop();
            }
            (component, _) => out.push(component),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_has_one_name() {
        let same = |path: &str| plain(Path::new(path)).to_string_lossy().into_owned();
        assert_eq!(same("./a/./b/../c.js"), "a/c.js");
        assert_eq!(same("../a/../../b.js"), "../../b.js");
        assert_eq!(same("/a/../b.js"), "/b.js");
    }

    #[test]
    fn tests_are_recognized_by_name() {
        for name in ["a.test.js", "b/a.test.ts", "a.test.mts"] {
            assert!(is_test(Path::new(name)), "{name}");
        }
        for name in [
            "a.js",
            "test.js",
            "a.test.d.ts",
            "a.test.json",
            "a.tests.js",
        ] {
            assert!(!is_test(Path::new(name)), "{name}");
        }
    }

    #[test]
    fn a_search_leaves_out_the_tests_of_other_runners() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.test.ts");
        for (text, is_found) in [
            ("import { test } from 'vitest';", false),
            ("import {\n  test,\n} from \"node:test\";", false),
            ("const { test } = require(\"node:test\");", false),
            ("import type { Mock } from 'vitest';", true),
            ("// import { test } from 'vitest';", true),
            ("import { Order } from './vitest';", true),
        ] {
            std::fs::write(&path, text).unwrap();
            assert_eq!(find(&[directory.path().into()]).is_ok(), is_found, "{text}");
            assert!(find(std::slice::from_ref(&path)).is_ok());
        }
    }

    #[test]
    fn search_skips_dependencies_and_hidden_directories() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str| {
            let path = directory.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        };
        let error = find(&[directory.path().into()]).unwrap_err().to_string();
        let searched = format!("below `{}`", directory.path().display());
        assert!(
            error.contains("no tests found") && error.contains(&searched),
            "{error}"
        );
        for name in [
            "b.test.js",
            "a/c.test.ts",
            "a/d.js",
            "node_modules/e.test.js",
            ".f/g.test.js",
        ] {
            file(name);
        }
        let found = find(&[directory.path().into()]).unwrap();
        let names: Vec<String> = found
            .iter()
            .map(|path| {
                path.strip_prefix(directory.path())
                    .unwrap()
                    .display()
                    .to_string()
            })
            .collect();
        assert_eq!(names, ["a/c.test.ts", "b.test.js"]);
        let error = find(&[directory.path().join("none.test.js")]).unwrap_err();
        assert!(error.to_string().starts_with("cannot read"), "{error}");
    }
}

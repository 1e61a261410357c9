//! Manipulates `/`-separated import paths without accessing a file system.
//!
//! Resolved paths are relative to the root and contain no `.`, `..` or repeated slashes.

use vm::source::PACKAGE_PREFIX;

/// Returns the directory of a path, or an empty string for the root.
pub(super) fn directory(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(directory, _)| directory)
}

/// Iterates over a directory and its parents, up to the root.
pub(super) fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| {
        (!path.is_empty()).then(|| directory(path))
    })
}

/// Returns the path of an entry of a directory.
pub(super) fn child(directory: &str, name: &str) -> String {
    match directory {
        "" => name.to_owned(),
        directory => format!("{directory}/{name}"),
    }
}

/// Returns the extension of a path, without its dot.
pub(super) fn extension(path: &str) -> Option<&str> {
    let (_, extension) = path.rsplit('/').next()?.rsplit_once('.')?;
    (!extension.is_empty()).then_some(extension)
}

/// Returns the name of the directory of the package `name`, given those of the other packages: `npm:NAME` for the first
/// installed copy, then `npm:NAME:2` and so on.
pub fn package_name<'n>(name: &str, others: impl Iterator<Item = &'n str>) -> String {
    let first = format!("{PACKAGE_PREFIX}{name}");
    let suffixes = others.filter_map(|other| other.strip_prefix(&first));
    let copies = suffixes.filter(|suffix| suffix.is_empty() || suffix.starts_with(':'));
    match copies.count() {
        0 => first,
        copies => format!("{first}:{}", copies + 1),
    }
}

/// Splits a specifier such as `@scope/name/part` into the package's name and the rest, `/part`.
pub(super) fn split_package(specifier: &str) -> Option<(&str, &str)> {
    let count = 1 + usize::from(specifier.starts_with('@'));
    let end = specifier.match_indices('/').nth(count - 1);
    let (name, subpath) = specifier.split_at(end.map_or(specifier.len(), |(at, _)| at));
    let is_valid =
        |part: &str| !part.is_empty() && !part.starts_with('.') && !part.contains([':', '\\', '%']);
    (name.split('/').filter(|part| is_valid(part)).count() == count).then_some((name, subpath))
}

/// Returns the files that a path in a package can stand for, in order of precedence.
pub(super) fn with_extensions(path: &str) -> Vec<String> {
    let added = [".js", ".json", ".mjs", ".cjs", ".ts"].map(|end| format!("{path}{end}"));
    added.into_iter().chain(typescript_source(path)).collect()
}

/// Returns the TypeScript file from which a JavaScript file would be generated.
fn typescript_source(path: &str) -> Option<String> {
    let typed = |(end, typed)| Some(format!("{}{typed}", path.strip_suffix(end)?));
    [(".js", ".ts"), (".mjs", ".mts")]
        .into_iter()
        .find_map(typed)
}

/// Normalizes a path: removes `.`, `..` and empty components, and treats `\` as `/`. A `..` at the root is ignored.
#[must_use]
pub fn normalize(path: &str) -> String {
    let mut names: Vec<&str> = Vec::new();
    for name in path.split(['/', '\\']) {
        match name {
            "" | "." => {}
            ".." => {
                names.pop();
            }
            name => names.push(name),
        }
    }
    names.join("/")
}

/// Resolves a relative specifier from the file `from`. Returns `None` if it escapes the root.
pub(super) fn join(from: &str, specifier: &str) -> Option<String> {
    let mut names: Vec<&str> = directory(from)
        .split('/')
        .filter(|name| !name.is_empty())
        .collect();
    for name in specifier.split('/') {
        match name {
            "" | "." => {}
            ".." => {
                names.pop()?;
            }
            name => names.push(name),
        }
    }
    Some(names.join("/"))
}

/// Returns the fallbacks for a missing path: the TypeScript source of a JavaScript name, the path with an extension, or
/// a directory index. `troupe test` resolves imports in the same way.
pub(super) fn fallbacks(path: &str) -> Vec<String> {
    if let Some(source) = typescript_source(path) {
        return vec![source];
    }
    let with_extension = [".js", ".ts"].map(|extension| format!("{path}{extension}"));
    let index = ["index.js", "index.ts"].map(|name| child(path, name));
    let files = with_extension.into_iter().filter(|_| !path.is_empty());
    files.chain(index).collect()
}

/// Returns the specifier with which `from` imports `to`, such as `../lib/x.js`.
pub(super) fn relative(from: &str, to: &str) -> String {
    let from: Vec<&str> = directory(from)
        .split('/')
        .filter(|name| !name.is_empty())
        .collect();
    let to: Vec<&str> = to.split('/').collect();
    let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    let up = from.len() - shared;
    let prefix = if up == 0 {
        "./".to_owned()
    } else {
        "../".repeat(up)
    };
    prefix + &to[shared..].join("/")
}

/// Returns the length in bytes of the paths' common directory, including its trailing slash.
pub(super) fn common_directory_len<'p>(mut paths: impl Iterator<Item = &'p str>) -> usize {
    let Some(first) = paths.next() else { return 0 };
    let mut shared = directory(first);
    for path in paths {
        while !shared.is_empty() && !is_within(path, shared) {
            shared = directory(shared);
        }
    }
    if shared.is_empty() {
        0
    } else {
        shared.len() + 1
    }
}

fn is_within(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory)
        .is_some_and(|rest| rest.starts_with('/'))
}

/// An installed copy of a package. It is displayed as its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Package<'n>(&'n str);

impl<'n> Package<'n> {
    /// Returns the package of a file in a program, given a name such as `npm:zod/index.js`.
    pub(crate) fn of(file: &'n str) -> Option<Package<'n>> {
        let is_scoped = file.strip_prefix(PACKAGE_PREFIX)?.starts_with('@');
        let (end, _) = file.match_indices('/').nth(usize::from(is_scoped))?;
        Some(Package(&file[..end]))
    }

    /// Returns its directory in the program, such as `npm:zod:2` for a second copy.
    pub(crate) fn directory(self) -> &'n str {
        self.0
    }

    pub(crate) fn name(self) -> &'n str {
        self.0.split(':').nth(1).unwrap_or_default()
    }
}

impl std::fmt::Display for Package<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_relative_to_the_importing_file() {
        assert_eq!(join("a.js", "./b.js").as_deref(), Some("b.js"));
        assert_eq!(
            join("flows/a.js", "../lib/./b.js").as_deref(),
            Some("lib/b.js")
        );
        assert_eq!(join("a.js", "../b.js"), None);
        assert_eq!(relative("flows/a.js", "lib/b.js"), "../lib/b.js");
        assert_eq!(relative("flows/a.js", "flows/deep/b.js"), "./deep/b.js");
        assert_eq!(normalize("./x//../a\\b.js"), "a/b.js");
    }

    #[test]
    fn the_common_directory_contains_all_paths() {
        let shared = |paths: &[&str]| common_directory_len(paths.iter().copied());
        assert_eq!(shared(&["flows/a.js"]), 6);
        assert_eq!(shared(&["flows/a.js", "flows/lib/b.js"]), 6);
        assert_eq!(shared(&["flows/a.js", "flowsters/b.js"]), 0);
        assert_eq!(shared(&["x/y/a.js", "x/z/b.js"]), 2);
        assert_eq!(shared(&["a.js", "x/z/b.js"]), 0);
    }
}

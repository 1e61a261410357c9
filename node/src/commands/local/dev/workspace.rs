//! Finds the packages of a workspace that a project uses: links in `node_modules`, directories that it imports by a
//! relative path, and editable installs of Python.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Returns the packages that a JavaScript or TypeScript file imports, and its paths that begin with `../`. An import in a
/// comment counts too.
pub(super) fn imported_packages(text: &str) -> BTreeSet<String> {
    let pieces = text.split(['"', '\'']);
    let pairs = pieces.clone().zip(pieces.skip(1));
    let names = pairs.filter_map(|(before, specifier)| {
        let before = before.trim_end_matches(|it: char| it == '(' || it.is_whitespace());
        let is_import = ["from", "import", "require"]
            .iter()
            .any(|word| before.ends_with(*word));
        if is_import && specifier.starts_with("../") {
            return Some(specifier.to_owned());
        }
        let is_package = specifier.starts_with(|it: char| it == '@' || it.is_alphanumeric());
        let segments = 1 + usize::from(specifier.starts_with('@'));
        (is_import && is_package)
            .then(|| Vec::from_iter(specifier.split('/').take(segments)).join("/"))
    });
    names.collect()
}

/// Returns the directory of the package that a file imports, if it is a link that leads out of `node_modules`.
///
/// The search ends at a path in `searched`, because an earlier search has continued from there.
pub(super) fn linked_package(
    file: &Path,
    name: &str,
    searched: &mut BTreeSet<PathBuf>,
) -> Option<PathBuf> {
    let candidates = file
        .ancestors()
        .skip(1)
        .map(|parent| parent.join("node_modules").join(name));
    let found = candidates
        .take_while(|path| searched.insert(path.clone()))
        .find(|path| path.exists())?;
    let real = found.canonicalize().ok()?;
    let is_installed = real.iter().any(|part| part == "node_modules");
    (!is_installed).then_some(real)
}

/// Returns the directory to which a relative import leads, if that is outside the project.
pub(super) fn sibling_package(file: &Path, specifier: &str, project: &Path) -> Option<PathBuf> {
    let target = file.parent()?.join(specifier);
    let directory = if target.is_dir() {
        target.as_path()
    } else {
        target.parent()?
    };
    let real = directory.canonicalize().ok()?;
    let is_installed = real.iter().any(|part| part == "node_modules");
    (!is_installed && !real.starts_with(project)).then_some(real)
}

/// Returns the directories that the `.pth` files of the nearest `.venv` add to Python's search path.
pub(super) fn editable_packages(project: &Path) -> Vec<PathBuf> {
    let mut libraries = project.ancestors().map(|parent| parent.join(".venv/lib"));
    let Some(library) = libraries.find(|path| path.is_dir()) else {
        return Vec::new();
    };
    let files = children(&library).flat_map(|python| children(&python.join("site-packages")));
    let mut packages = Vec::new();
    for file in files.filter(|path| path.extension().is_some_and(|it| it == "pth")) {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let paths = text
            .lines()
            .map(Path::new)
            .filter(|path| path.is_absolute() && !path.ends_with("site-packages"));
        packages.extend(paths.filter_map(|path| path.canonicalize().ok()));
    }
    packages
}

fn children(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = std::fs::read_dir(directory).into_iter().flatten();
    entries.flatten().map(|entry| entry.path())
}

//! Finds project manifests on disk, and the entry files that they list.

use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use compiler::modules::{MANIFEST, Project};

use super::{ScriptRoot, is_module, is_test};

/// Returns the nearest directory at or above an absolute path that has a manifest.
pub(super) fn directory_of(path: &Path) -> Option<&Path> {
    path.ancestors()
        .find(|directory| directory.join(MANIFEST).is_file())
}

/// Returns the absolute path of the manifest that applies to a file or directory.
pub(crate) fn manifest_of(path: impl AsRef<Path>) -> Option<PathBuf> {
    Some(directory_of(&std::fs::canonicalize(path).ok()?)?.join(MANIFEST))
}

/// Returns the entry files of the project that contains the current directory. Outside a project there are none.
pub(crate) fn project_entries() -> anyhow::Result<Vec<PathBuf>> {
    let Some(manifest) = manifest_of(".") else {
        return Ok(Vec::new());
    };
    let (root, names) = ScriptRoot::of(std::slice::from_ref(&manifest))?;
    let Ok(Some(project)) = Project::of(&names[0], &root) else {
        // Compiling any file of the project reports the error, in the output format of the command.
        return Ok(vec![manifest]);
    };
    let shown = manifest.display();
    let mut entries = Vec::new();
    for entry in &project.entries {
        let mut found: Vec<PathBuf> = project
            .expand(entry, &root)
            .iter()
            .map(|name| root.path(name))
            .collect();
        found.retain(|path| is_module(path) && !is_test(path));
        // Skipping a misspelt entry would make its workers obsolete.
        ensure!(
            !found.is_empty(),
            "the entry `{entry}` of `{shown}` matches no script"
        );
        if let Some(path) = found
            .iter()
            .find(|path| directory_of(path) != manifest.parent())
        {
            bail!(
                "the entry `{}` has a nearer manifest than `{shown}`; deploy that project separately",
                path.display()
            );
        }
        found.retain(|path| !entries.contains(path));
        entries.extend(found);
    }
    Ok(entries)
}

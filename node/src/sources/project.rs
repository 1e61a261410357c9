//! Finds project manifests on disk, and the entry files that they list.

use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use compiler::modules::{MANIFEST, Project};

use super::ScriptRoot;
use crate::variables::ProjectArguments;

/// Returns the nearest directory at or above an absolute path that has a manifest.
pub(super) fn directory_of(path: &Path) -> Option<&Path> {
    path.ancestors()
        .find(|directory| directory.join(MANIFEST).is_file())
}

/// Returns the absolute path of the manifest that applies to a file or directory.
pub(crate) fn manifest_of(path: impl AsRef<Path>) -> Option<PathBuf> {
    Some(directory_of(&std::fs::canonicalize(path).ok()?)?.join(MANIFEST))
}

/// Returns the path of `.env` in the current project, or else in the current directory.
pub(crate) fn default_env_file() -> PathBuf {
    manifest_of(".").map_or_else(|| ".env".into(), |manifest| manifest.with_file_name(".env"))
}

/// Returns the options with that file as their default, if it exists.
pub(crate) fn with_default_env_file(arguments: &ProjectArguments) -> ProjectArguments {
    let default = Some(default_env_file()).filter(|path| path.is_file());
    ProjectArguments {
        env_file: arguments.env_file.clone().or(default),
        ..arguments.clone()
    }
}

/// Returns the entry files of the project that contains the current directory. Outside a project there are none.
pub(crate) fn project_entries() -> anyhow::Result<Vec<PathBuf>> {
    manifest_of(".").map_or(Ok(Vec::new()), |manifest| entries_of(&manifest))
}

/// Reads a manifest without an environment, if it is valid.
pub(crate) fn project_of(manifest: &Path) -> Option<Project> {
    let (root, names) = ScriptRoot::of(&[manifest.to_owned()]).ok()?;
    Project::of(names.first()?, &root).ok()?
}

/// Returns the entry files that a manifest lists.
pub(crate) fn entries_of(manifest: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let (root, names) = ScriptRoot::of(&[manifest.to_owned()])?;
    let Ok(Some(project)) = Project::of(&names[0], &root) else {
        // Compiling any file of the project reports the error, in the output format of the command.
        return Ok(vec![manifest.to_owned()]);
    };
    let shown = manifest.display();
    let mut entries = Vec::new();
    for entry in &project.entries {
        let mut found: Vec<PathBuf> = project
            .expand(entry, &root)
            .iter()
            .map(|name| root.path(name))
            .collect();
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

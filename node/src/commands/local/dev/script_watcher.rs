//! Notifies `troupe dev` of changes to scripts and their imports.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use notify::{RecommendedWatcher, RecursiveMode, Watcher};
use tokio::sync::mpsc;

use crate::output;

const MISSING_POLL: Duration = Duration::from_millis(250);

/// Watches the directories that contain the scripts and their imports. Watching the files themselves would miss a file
/// that an editor replaces, and an imported file that does not exist yet.
pub(super) struct ScriptWatcher {
    watcher: RecommendedWatcher,
    directories: BTreeSet<PathBuf>,
    /// The names of the watched files, such as `.env`. Any script counts too, because a missing import may appear.
    names: Arc<Mutex<BTreeSet<OsString>>>,
    /// The imports that a failed compilation lacks. They are polled, because their directories may be missing too.
    missing: BTreeSet<PathBuf>,
}

impl ScriptWatcher {
    pub(super) fn new(changed: mpsc::UnboundedSender<()>) -> anyhow::Result<ScriptWatcher> {
        let names = Arc::<Mutex<BTreeSet<OsString>>>::default();
        let known = Arc::clone(&names);
        let is_watched = move |path: &PathBuf| {
            is_script(path)
                || known
                    .lock()
                    .is_ok_and(|names| path.file_name().is_some_and(|name| names.contains(name)))
        };
        let watcher = notify::recommended_watcher(move |event: notify::Result<notify::Event>| {
            let Ok(event) = event else { return };
            if !event.kind.is_access() && event.paths.iter().any(&is_watched) {
                // Sending fails only if the node is stopping.
                let _ = changed.send(());
            }
        })?;
        Ok(ScriptWatcher {
            watcher,
            directories: BTreeSet::new(),
            names,
            missing: BTreeSet::new(),
        })
    }

    pub(super) fn set_missing(&mut self, missing: BTreeSet<PathBuf>) {
        if !missing.is_empty() {
            // A deleted directory has lost its watch.
            self.directories.clear();
        }
        self.missing = missing;
    }

    /// Returns once a missing import exists.
    pub(super) async fn import_appears(&self) {
        if self.missing.is_empty() {
            return std::future::pending().await;
        }
        while !self.missing.iter().any(|path| path.exists()) {
            tokio::time::sleep(MISSING_POLL).await;
        }
    }

    /// Adds the parent directories of `files` to the watch list.
    pub(super) fn watch(&mut self, files: &[PathBuf]) {
        if let Ok(mut names) = self.names.lock() {
            names.extend(
                files
                    .iter()
                    .filter_map(|file| Some(file.file_name()?.to_owned())),
            );
        }
        for folder in files.iter().map(|file| directory(file)) {
            if self.directories.contains(folder) {
                continue;
            }
            match self.watcher.watch(folder, RecursiveMode::NonRecursive) {
                Ok(()) => {
                    self.directories.insert(folder.to_owned());
                }
                Err(error) => {
                    let error = anyhow::Error::new(error);
                    output::error(&error.context(format!("cannot watch `{}`", folder.display())));
                }
            }
        }
    }
}

fn is_script(path: &Path) -> bool {
    let ending = path.extension().and_then(|ending| ending.to_str());
    matches!(ending, Some("js" | "mjs" | "cjs" | "ts" | "mts" | "json"))
}

fn directory(file: &Path) -> &Path {
    file.parent()
        .filter(|parent| !parent.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

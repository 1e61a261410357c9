//! `troupe test --watch`: reruns the test files that depend on a changed file, and runs new ones.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::Context;
use notify::{RecommendedWatcher, RecursiveMode, Watcher};

use super::discovery::find;
use super::outcome::FileOutcome;
use crate::output;
use crate::sources::{is_module, is_test};

/// The debounce time for file changes. Editors write a file in several steps.
const DEBOUNCE: Duration = Duration::from_millis(80);

/// Calls `run` with all test files, then with the affected ones after each change, until interrupted.
///
/// # Errors
/// Fails if the directories cannot be watched or `run` fails.
pub fn watch(
    paths: &[PathBuf],
    mut run: impl FnMut(&[PathBuf]) -> anyhow::Result<Vec<FileOutcome>>,
) -> anyhow::Result<()> {
    let mut known: Vec<FileOutcome> = Vec::new();
    let (sender, changes) = channel();
    let mut watcher = notify::recommended_watcher(move |event: notify::Result<notify::Event>| {
        if let Ok(event) = event.map_err(|error| output::error(&error.into()))
            && !event.kind.is_access()
        {
            // Sending fails only if the command is exiting.
            let _ = sender.send(event.paths);
        }
    })?;
    let mut watched = BTreeSet::new();
    let mut affected = find(paths)?;
    loop {
        let outcomes = run(&affected)?;
        known.retain(|before| !outcomes.iter().any(|after| after.file == before.file));
        known.extend(outcomes);
        for directory in directories(paths, &known) {
            if watched.insert(directory.clone()) {
                add(&mut watcher, &directory)?;
            }
        }
        output::lines("\nwaiting for changes; press Ctrl-C to exit");
        affected = loop {
            let changed = gather(&changes)?;
            // Forget the results of deleted test files. Finding no tests is not an error, since the user may add one.
            let tests = find(paths).unwrap_or_default();
            known.retain(|outcome| tests.iter().any(|test| *test == Path::new(&outcome.file)));
            let next = affected_by(&changed, &known, tests);
            if !next.is_empty() {
                break next;
            }
        };
    }
}

/// Returns the directories of the named paths and of all files that were read.
fn directories(paths: &[PathBuf], known: &[FileOutcome]) -> BTreeSet<PathBuf> {
    let named: Vec<PathBuf> = if paths.is_empty() {
        vec![PathBuf::from(".")]
    } else {
        paths.to_vec()
    };
    let read = known.iter().flat_map(|outcome| {
        outcome
            .read
            .iter()
            .flat_map(|read| [read.clone(), resolved(read)])
    });
    named
        .into_iter()
        .chain(read)
        .map(|path| {
            if path.is_dir() {
                resolved(&path)
            } else {
                resolved(&directory_of(&path))
            }
        })
        .collect()
}

fn directory_of(path: &Path) -> PathBuf {
    match path.parent() {
        Some(directory) if !directory.as_os_str().is_empty() => directory.to_path_buf(),
        _ => PathBuf::from("."),
    }
}

fn add(watcher: &mut RecommendedWatcher, directory: &Path) -> anyhow::Result<()> {
    watcher
        .watch(directory, RecursiveMode::Recursive)
        .with_context(|| format!("cannot watch `{}`", directory.display()))
}

/// Waits for a change and collects those that follow within the debounce time.
fn gather(changes: &Receiver<Vec<PathBuf>>) -> anyhow::Result<BTreeSet<PathBuf>> {
    let mut changed: BTreeSet<PathBuf> = changes.recv()?.into_iter().collect();
    loop {
        match changes.recv_timeout(DEBOUNCE) {
            Ok(more) => changed.extend(more),
            Err(RecvTimeoutError::Timeout) => break,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(changed.iter().map(|path| resolved(path)).collect())
}

/// Resolves symbolic links, as macOS does in the paths of its events. The end of the path may have been deleted.
fn resolved(path: &Path) -> PathBuf {
    match (path.canonicalize(), path.file_name()) {
        (Ok(real), _) => real,
        (Err(_), Some(name)) => resolved(&directory_of(path)).join(name),
        (Err(_), None) => path.to_owned(),
    }
}

/// Returns the tests that the changed files affect.
fn affected_by(
    changed: &BTreeSet<PathBuf>,
    known: &[FileOutcome],
    tests: Vec<PathBuf>,
) -> Vec<PathBuf> {
    tests
        .into_iter()
        .filter(|test| {
            let Some(outcome) = known
                .iter()
                .find(|outcome| Path::new(&outcome.file) == *test)
            else {
                return true;
            };
            let directory = resolved(&directory_of(test));
            let near =
                |path: &PathBuf| path.starts_with(&directory) && is_module(path) && !is_test(path);
            outcome
                .read
                .iter()
                .any(|read| changed.contains(&resolved(read)))
                || (outcome.discovered_scripts && changed.iter().any(near))
        })
        .collect()
}

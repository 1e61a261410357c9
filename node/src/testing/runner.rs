//! Runs test files in parallel and reports their results in order.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use super::bundle::Bundle;
use super::engine;
use super::limits::THREAD_STACK_BYTES;
use super::outcome::FileOutcome;
use super::settings::Settings;

/// Runs the files in parallel, and passes each result to `done` in the order of `files`.
pub fn run(files: &[PathBuf], settings: &Settings, mut done: impl FnMut(FileOutcome)) {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let next = AtomicUsize::new(0);
    let (sender, outcomes) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..threads.min(files.len()) {
            let (sender, next) = (sender.clone(), &next);
            let work = move || {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(file) = files.get(at).filter(|_| !settings.stops()) else {
                        return;
                    };
                    if sender.send((at, one(file, settings))).is_err() {
                        return;
                    }
                }
            };
            let builder = std::thread::Builder::new().stack_size(THREAD_STACK_BYTES);
            builder
                .spawn_scoped(scope, work)
                .expect("a thread can be started");
        }
        drop(sender);
        let mut waiting = std::collections::BTreeMap::new();
        let mut due = 0;
        for (at, outcome) in outcomes {
            waiting.insert(at, outcome);
            while let Some(outcome) = waiting.remove(&due) {
                done(outcome);
                due += 1;
            }
        }
        waiting.into_values().for_each(done);
    });
}

fn one(file: &Path, settings: &Settings) -> FileOutcome {
    match Bundle::load(file, &settings.project) {
        Ok(bundle) => engine::run(bundle, settings),
        Err(broken) => {
            settings.note_failure();
            FileOutcome {
                file: file.display().to_string(),
                errors: broken.errors,
                broken: true,
                read: broken
                    .files
                    .into_iter()
                    .chain([file.to_path_buf()])
                    .collect(),
                ..FileOutcome::default()
            }
        }
    }
}

//! The scrubber thread: verifies the files of each group soon after it opens, and then periodically.
//!
//! Without it, damage in rarely read state could go unnoticed until no intact replica is left.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::checksums::{CHUNK_BYTES, find_damage};
use super::damage::{describe, is_damage};
use super::engine::Engine;
use super::group::Group;
use super::references::ReferenceCheck;
use crate::limits::SCRUB_BYTES_PER_SECOND;

/// The pause after reading each chunk, which limits the read rate to `SCRUB_BYTES_PER_SECOND`.
const PAUSE: Duration =
    Duration::from_micros(CHUNK_BYTES as u64 * 1_000_000 / SCRUB_BYTES_PER_SECOND);

/// Runs until the sender of `stop` is dropped.
pub(super) fn run(engine: &Engine, stop: &Receiver<()>) {
    let wait = |pause| match stop.recv_timeout(pause) {
        Err(RecvTimeoutError::Timeout) => ControlFlow::Continue(()),
        _ => ControlFlow::Break(()),
    };
    let settings = &engine.settings;
    while wait(settings.scrub_delay).is_continue() {
        let groups: Vec<Arc<Group>> = engine.groups.lock().values().cloned().collect();
        for group in groups {
            let scrubbed = *group.scrubbed.lock();
            if scrubbed.is_none_or(|at| at.elapsed() >= settings.scrub_interval) {
                scrub(engine, &group, || wait(PAUSE));
            }
        }
    }
}

/// Makes all groups due, because another thread has met a damaged file.
pub(super) fn scrub_soon(engine: &Engine) {
    for group in engine.groups.lock().values() {
        *group.scrubbed.lock() = None;
    }
}

/// Verifies the keyspace of a group. The result applies to all groups that share the keyspace, because a compaction of
/// one group's tables also reads those of the others.
fn scrub(engine: &Engine, group: &Group, mut pace: impl FnMut() -> ControlFlow<()>) {
    let keyspace_of = |group: &Group| group.read().ok()?.base.clone();
    let Some(keyspace) = keyspace_of(group) else {
        return;
    };
    let damage = match ReferenceCheck::new(engine, &keyspace).run(&mut pace) {
        Ok(()) => find_damage(&keyspace, pace),
        Err(error) if is_damage(&error) => {
            Some(format!("cannot read a stored value: {}", describe(&error)))
        }
        Err(error) => {
            tracing::warn!(group = %group.id, error = describe(&error), "cannot verify the state files");
            find_damage(&keyspace, pace)
        }
    };
    let groups: Vec<Arc<Group>> = engine.groups.lock().values().cloned().collect();
    // This leaves out a group whose keyspace a snapshot replaced during the check.
    let is_sharing =
        |group: &Group| keyspace_of(group).is_some_and(|now| now.id() == keyspace.id());
    for group in groups.iter().filter(|group| is_sharing(group)) {
        *group.scrubbed.lock() = Some(Instant::now());
        if let Some(reason) = &damage {
            group.damaged.record(group.id, reason.as_str().into());
        }
    }
}

//! The scrubber thread: verifies the files of each group soon after it opens, and then periodically.
//!
//! Without it, damage in rarely read state could go unnoticed until no intact replica is left.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::checksums::{CHUNK_BYTES, find_damage};
use super::engine::{Engine, lock};
use super::group::Group;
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
        let groups: Vec<Arc<Group>> = lock(&engine.groups).values().cloned().collect();
        for group in groups {
            let scrubbed = *lock(&group.scrubbed);
            if scrubbed.is_none_or(|at| at.elapsed() >= settings.scrub_interval) {
                scrub(&group, || wait(PAUSE));
            }
        }
    }
}

fn scrub(group: &Group, pace: impl FnMut() -> ControlFlow<()>) {
    let content = || {
        let overlay = group.read().ok()?;
        Some((overlay.base.clone()?, overlay.generation))
    };
    let Some((keyspace, generation)) = content() else {
        return;
    };
    let damage = find_damage(&keyspace, pace);
    *lock(&group.scrubbed) = Some(Instant::now());
    // Ignore the damage if a snapshot replaced the keyspace during the check.
    let is_current = content().is_some_and(|(_, now)| now == generation);
    if let Some(reason) = damage.filter(|_| is_current) {
        group.damaged.record(group.id, reason.into());
    }
}

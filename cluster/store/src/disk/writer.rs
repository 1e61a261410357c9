//! The writer thread: persists the in-memory commits of all raft groups to fjall, in passes called rounds.
//!
//! A group's pending commits and their last log index are written atomically as one table file. `flushed()` advances
//! once that file is on disk. A group with too many tables awaiting compaction is postponed to a later round, so that
//! it delays neither commits nor other groups.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use cluster::store::StoreError;
use fjall::{AbstractTree, Keyspace, PersistMode};

use super::base::Base;
use super::catalog;
use super::engine::{Counters, Engine};
use super::group::{FrozenChanges, Group, PendingUnits};
use super::key;
use super::record::encode_index;
use super::table::{Separator, ingest};

/// Determines when the writer starts its next round, unless a flush is requested earlier.
#[derive(Default)]
struct NextRound {
    /// Whether a group was postponed because too many of its tables await compaction.
    behind: bool,
    /// When the oldest unflushed commit will have waited for `flush_interval`.
    due: Option<Instant>,
}

/// Fails the engine if the writer panics, so that no flush waits forever.
struct PanicGuard<'a>(&'a Engine);

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.fail("its writer thread panicked".to_owned());
        }
    }
}

/// Runs rounds until the node stops or a write fails.
pub(super) fn run(engine: &Engine) {
    let _guard = PanicGuard(engine);
    let mut next = NextRound::default();
    while wait_for_signal(engine, &next) {
        match round(engine) {
            Ok(after) => next = after,
            // The engine is poisoned, and every commit and flush reports that.
            Err(_) => return,
        }
    }
}

/// Waits until a round is due. Returns `false` when the node stops.
fn wait_for_signal(engine: &Engine, next: &NextRound) -> bool {
    let settings = &engine.settings;
    let retry = next
        .behind
        .then(|| Instant::now() + settings.retry_interval);
    let mut due = retry.into_iter().chain(next.due).min();
    let mut signal = engine.signal.lock();
    // If a group was postponed, its compaction needs time, so wait even if a flush is urgent.
    while !(signal.stop || signal.urgent && !next.behind) {
        if signal.dirty && due.is_none() {
            due = Some(Instant::now() + settings.flush_interval);
        }
        let left = due.map(|due| due.saturating_duration_since(Instant::now()));
        match left {
            None => engine.signalled.wait(&mut signal),
            Some(left) if left.is_zero() => break,
            Some(left) => drop(engine.signalled.wait_for(&mut signal, left)),
        }
    }
    signal.dirty = false;
    signal.urgent = false;
    signal.bytes = 0;
    !signal.stop
}

/// Writes the groups that requested a flush or reached the flush interval. Then writes the groups with the most pending
/// bytes, until less than `flush_bytes` remain in total.
fn round(engine: &Engine) -> Result<NextRound, StoreError> {
    let groups: Vec<Arc<Group>> = engine.groups.lock().values().cloned().collect();
    let (mut waiting, behind) = waiting(engine, &groups);
    let now = Instant::now();
    let is_due = |pending: &PendingUnits| {
        pending.flush_requested
            || now.duration_since(pending.since) >= engine.settings.flush_interval
    };
    waiting.sort_by_key(|(_, pending)| Reverse((is_due(pending), pending.bytes)));
    let mut left: u64 = waiting.iter().map(|(_, pending)| pending.bytes).sum();
    for (group, pending) in &waiting {
        if is_due(pending) || left >= engine.settings.flush_bytes {
            left -= pending.bytes;
            write_group(engine, group)?;
        }
    }
    // This call only serves to detect that fjall's compaction thread has failed.
    engine
        .database
        .persist(PersistMode::Buffer)
        .map_err(|error| engine.poison("merge tables", &error))?;
    engine.end_round();
    let mut signal = engine.signal.lock();
    let remaining = groups.iter().filter_map(|group| group.waiting());
    let remaining: Vec<PendingUnits> = remaining.collect();
    signal.bytes = remaining.iter().map(|pending| pending.bytes).sum();
    signal.urgent |= signal.bytes >= engine.settings.flush_bytes;
    let oldest = remaining.iter().map(|pending| pending.since).min();
    Ok(NextRound {
        behind,
        // If a group was postponed, use only the retry interval: its flush deadline may have passed already.
        due: oldest
            .filter(|_| !behind)
            .map(|since| since + engine.settings.flush_interval),
    })
}

/// Returns the groups whose pending commits can be written now, and whether any other group was postponed.
fn waiting<'a>(
    engine: &Engine,
    groups: &'a [Arc<Group>],
) -> (Vec<(&'a Group, PendingUnits)>, bool) {
    let mut behind = false;
    let mut waiting = Vec::new();
    for group in groups {
        let Some(pending) = group.waiting() else {
            continue;
        };
        if pending
            .base
            .as_ref()
            .is_some_and(|base| is_behind(engine, base))
        {
            Counters::add(&engine.counters.postponed, 1);
            behind = true;
        } else {
            waiting.push((&**group, pending));
        }
    }
    (waiting, behind)
}

fn write_group(engine: &Engine, group: &Group) -> Result<(), StoreError> {
    let _writing = group.writing.lock();
    let Some(pending) = group.waiting() else {
        return Ok(());
    };
    let base = match pending.base {
        Some(base) => base,
        None => create_keyspace(engine, group)?,
    };
    let Some(taken) = group.freeze() else {
        return Ok(());
    };
    write_table(engine, &base, &taken).map_err(|error| engine.poison("write a table", &error))?;
    prune_table_lists(engine, &base);
    if !taken.recorded {
        let changes = [(group.id, Some(&taken.record))];
        catalog::update(engine, "record a group", &changes, || ())?;
    }
    Counters::add(&engine.counters.writes, 1);
    Counters::add(&engine.counters.changes, taken.changes.len() as u64);
    Counters::add(&engine.counters.bytes, taken.bytes);
    group.finish(&taken);
    Ok(())
}

/// Writes the changes and their log index atomically and durably.
fn write_table(engine: &Engine, base: &Base, taken: &FrozenChanges) -> fjall::Result<()> {
    let _writing = base.values.writing.lock();
    let mut separator = Separator::new(engine, base);
    ingest(engine, base, |table| {
        table(taken.record.index_key(), Some(&encode_index(taken.index)))?;
        let mut bytes = Vec::new();
        for (key, change) in taken.changes.iter() {
            key.write(&mut bytes);
            separator.write(table, &key::stored(&bytes), change.as_ref())?;
        }
        separator.flush(table)
    })?;
    separator.finish();
    Ok(())
}

/// Deletes old versions of fjall's list of tables that no reader needs, and the tables that only those versions refer
/// to. fjall itself does this only on compactions, memtable flushes and startup.
pub(super) fn prune_table_lists(engine: &Engine, base: &Keyspace) {
    let tracker = &engine.database.supervisor.snapshot_tracker;
    let needed = tracker.get_seqno_safe_to_gc();
    let mut lists = base.tree.get_version_history_lock();
    if let Err(error) = lists.maintenance(base.path(), needed) {
        tracing::warn!(keyspace = %&**base.name(), %error, "cannot remove old table lists");
    }
}

/// Creates a group's keyspace on its first write. Creating it when the group is opened would make a node's first
/// startup wait for the files of all groups.
fn create_keyspace(engine: &Engine, group: &Group) -> Result<Base, StoreError> {
    let (base, record) =
        catalog::create(engine, group).map_err(|error| engine.fail(error.to_string()))?;
    group.set_first_keyspace(base.clone(), record);
    Ok(base)
}

/// Returns whether the keyspace has too many uncompacted tables while a compaction is running. fjall starts compactions
/// only when a table is added, so postponing writes while none is running would stall the group forever.
pub(super) fn is_behind(engine: &Engine, base: &Keyspace) -> bool {
    base.l0_table_count() >= engine.settings.unmerged_tables_max
        && engine.database.active_compactions() > 0
}

/// Stops the writer after its current round.
pub(super) fn stop(engine: &Engine) {
    engine.signal.lock().stop = true;
    engine.signalled.notify_all();
    tracing::debug!(
        writes = engine.counters.writes.load(Ordering::Relaxed),
        "state store stopping"
    );
}

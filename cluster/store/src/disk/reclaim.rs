//! The reclaimer thread: frees the disk space of the unused ranges in shared keyspaces.
//!
//! It drops the tables that lie entirely in such a range, which writes no data. The few tables that cross its ends
//! lose their unused keys in their next compaction, or immediately if they are a large part of the keyspace.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError};

use fjall::{AbstractTree, Keyspace, LsmError};

use super::catalog;
use super::engine::Engine;
use super::unused::Gap;
use super::writer::prune_table_lists;
use crate::limits::RECLAIM_REWRITE_FACTOR;

/// Runs until the sender of `stop` is dropped.
pub(super) fn run(engine: &Engine, stop: &Receiver<()>) {
    let mut reclaimed = BTreeMap::new();
    let interval = engine.settings.reclaim_interval;
    while stop.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) && engine.check().is_ok() {
        let previous = std::mem::take(&mut reclaimed);
        for (keyspace, gaps) in keyspaces_with_gaps(engine) {
            if previous.get(&keyspace.id()) != Some(&gaps)
                && let Err(error) = reclaim(engine, &keyspace, &gaps)
            {
                let keyspace = &**keyspace.name();
                tracing::warn!(%keyspace, %error, "cannot free the disk space of a removed group");
            }
            // Files are deleted only after their last view is dropped, which may be many passes later.
            prune_table_lists(engine, &keyspace);
            reclaimed.insert(keyspace.id(), gaps);
        }
    }
}

fn keyspaces_with_gaps(engine: &Engine) -> Vec<(Keyspace, Vec<Gap>)> {
    // The lock prevents a new keyspace of the same name from being paired with its predecessor's gaps.
    let _catalog = engine.catalog.lock();
    let unused = engine.unused.all().into_iter();
    unused
        .filter_map(|(name, gaps)| Some((catalog::open(engine, &name)?, gaps)))
        .collect()
}

fn reclaim(engine: &Engine, keyspace: &Keyspace, gaps: &[Gap]) -> Result<(), LsmError> {
    let tree = &keyspace.tree;
    for gap in gaps {
        tree.drop_range::<&[u8], _>(gap.bounds())?;
    }
    let has_keys = |gap: &&Gap| keyspace.range::<&[u8], _>(gap.bounds()).next().is_some();
    let remaining: Vec<&Gap> = gaps.iter().filter(has_keys).collect();
    let mut mixed_bytes = 0;
    for table in tree.current_version().iter_tables() {
        let keys = &table.metadata.key_range;
        if (remaining.iter()).any(|gap| keys.overlaps_with_bounds(&gap.bounds())) {
            mixed_bytes += table.metadata.file_size;
        }
    }
    if mixed_bytes > 0 && keyspace.disk_space() <= mixed_bytes * RECLAIM_REWRITE_FACTOR {
        let tracker = &engine.database.supervisor.snapshot_tracker;
        tree.major_compact(engine.settings.table_bytes, tracker.get_seqno_safe_to_gc())?;
    }
    Ok(())
}

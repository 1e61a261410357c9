//! The reclaimer thread: frees the disk space of deleted data, routinely and on request.
//!
//! fjall compacts tables only while a keyspace is written to, and knows nothing of value files or of the ranges that a
//! split has left unused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError};
use std::time::Instant;

use cluster::store::Cipher;
use fjall::AbstractTree;

use super::base::Base;
use super::catalog;
use super::collect::{Collector, Effort};
use super::damage::{describe, is_damage};
use super::engine::Engine;
use super::record::Record;
use super::scrub::scrub_soon;
use super::unused::Gap;
use super::writer::prune_table_lists;
use crate::limits::{RECLAIM_REWRITE_FACTOR, SEARCH_PAUSE_FACTOR, SPARE_BYTES};

/// The state of a keyspace at the start of its last pass.
struct LastPass {
    /// The id of its list of tables, which changes with every write.
    version: u64,
    gaps: Vec<Gap>,
    effort: Effort,
    next: Instant,
}

/// Runs until the sender of `stop` is dropped.
pub(super) fn run(engine: &Engine, stop: &Receiver<()>) {
    let is_stopped = || stop.try_recv() == Err(TryRecvError::Disconnected);
    let mut passes = BTreeMap::new();
    let interval = engine.settings.reclaim_interval;
    while stop.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) && engine.check().is_ok() {
        let requested = engine.compaction.lock().requested;
        if requested > engine.compaction.lock().finished {
            let problem = compact(engine, &is_stopped).err();
            let mut compaction = engine.compaction.lock();
            (compaction.finished, compaction.problem) = (requested, problem);
        }
        let mut previous = std::mem::take(&mut passes);
        for (base, gaps) in keyspaces(engine) {
            let pass = visit(
                engine,
                &base,
                gaps,
                previous.remove(&base.id()),
                &is_stopped,
            );
            passes.insert(base.id(), pass);
            // Files are deleted only after their last view is dropped, which may be many passes later.
            prune_table_lists(engine, &base);
            base.values.delete_retired();
        }
    }
    let mut compaction = engine.compaction.lock();
    compaction.finished = u64::MAX;
    compaction.problem = Some("the state store has stopped".to_owned());
}

/// Returns the keyspaces that hold a group, each with its unused ranges.
fn keyspaces(engine: &Engine) -> Vec<(Base, Vec<Gap>)> {
    // The lock prevents a new keyspace of the same name from being paired with its predecessor's gaps.
    let _catalog = engine.catalog.lock();
    let records = catalog::all_records(engine).unwrap_or_default();
    let names = BTreeSet::from_iter(records.values().map(Record::keyspace_name));
    let open = |name: String| Some((catalog::open(engine, &name)?, engine.unused.of(&name)));
    names.into_iter().filter_map(open).collect()
}

/// Reclaims the space of a keyspace if it may have new garbage and its pause has passed.
fn visit(
    engine: &Engine,
    base: &Base,
    gaps: Vec<Gap>,
    last: Option<LastPass>,
    is_stopped: &dyn Fn() -> bool,
) -> LastPass {
    let version = base.tree.current_version().id();
    let (effort, pause_factor) = if engine.is_low_on_space() {
        (Effort::LowSpace, 1)
    } else {
        (Effort::Routine, SEARCH_PAUSE_FACTOR)
    };
    let has_new_gaps = !gaps.is_empty() && last.as_ref().is_none_or(|last| last.gaps != gaps);
    if let Some(last) = last.filter(|last| !has_new_gaps && last.effort == effort)
        && (last.version == version || Instant::now() < last.next)
    {
        return last;
    }
    let mut collector = Collector::new(engine, base, &gaps, effort);
    let mut reclaim = || {
        collector.run(is_stopped)?;
        if has_new_gaps {
            drop_gaps(engine, base, &gaps)?;
        }
        if effort == Effort::LowSpace && has_many_deletions(base) {
            let start = Instant::now();
            rewrite_tables(engine, base)?;
            collector.search_time += start.elapsed();
        }
        Ok(())
    };
    if let Err(error) = reclaim() {
        if is_damage(&error) {
            scrub_soon(engine);
        }
        let (keyspace, error) = (&**base.name(), describe(&error));
        tracing::warn!(%keyspace, %error, "cannot free the disk space of deleted data");
    }
    LastPass {
        version,
        effort,
        next: Instant::now() + collector.search_time * pause_factor,
        gaps,
    }
}

/// Removes all deleted data from all keyspaces, and encrypts the rest if the cipher is active. The error describes why
/// some of it remains.
fn compact(engine: &Engine, is_stopped: &dyn Fn() -> bool) -> Result<(), String> {
    let groups = Vec::from_iter(engine.groups.lock().values().cloned());
    for group in groups {
        // A group may have been closed meanwhile.
        let flushed = engine.wait_for_flush(&group, group.committed());
        flushed
            .or_else(|_| engine.check())
            .map_err(|error| error.to_string())?;
    }
    let (mut lacks_space, mut is_held) = (false, false);
    for (base, gaps) in keyspaces(engine) {
        let mut collector = Collector::new(engine, &base, &gaps, Effort::Complete);
        let rewritten = collector
            .run(is_stopped)
            .and_then(|()| rewrite_tables(engine, &base));
        let is_rewritten = match rewritten {
            Err(error) if is_damage(&error) && remove_if_aside(engine, &base)? => continue,
            other => other.map_err(|error| describe(&error))?,
        };
        lacks_space |= collector.lacks_space || !is_rewritten;
        base.values.delete_retired();
        is_held |= base.values.retired_bytes() > 0 || has_old_tables(&base);
    }
    if lacks_space {
        Err("the disk has no space for a copy of the remaining data".to_owned())
    } else if is_held {
        Err("a backup or a snapshot transfer still reads the old files".to_owned())
    } else {
        Ok(())
    }
}

/// Removes a damaged keyspace that only holds replicas which were set aside and replaced. Returns whether it has.
fn remove_if_aside(engine: &Engine, base: &Base) -> Result<bool, String> {
    let groups = engine.groups.lock();
    let mut records = catalog::all_records(engine).map_err(|error| error.to_string())?;
    records.retain(|_, record| record.keyspace_name() == **base.name());
    if !records
        .keys()
        .all(|group| group.is_aside() && !groups.contains_key(group))
    {
        return Ok(false);
    }
    let changes = Vec::from_iter(records.keys().map(|group| (*group, None)));
    catalog::update(engine, "remove a damaged copy", &changes, || ())
        .map_err(|error| error.to_string())?;
    Ok(true)
}

/// Returns whether a reader keeps a list of tables from before the last rewrite, which left level 0 empty.
fn has_old_tables(base: &Base) -> bool {
    let listed = base.tree.current_version().table_count();
    let files = std::fs::read_dir(base.path().join("tables")).map_or(0, Iterator::count);
    base.tree.version_free_list_len() > 1 && files > listed
}

/// Drops the tables that lie entirely in unused ranges, which writes no data. The few tables that cross their ends
/// lose their unused keys in their next compaction, or now if they are a large part of the keyspace.
fn drop_gaps(engine: &Engine, base: &Base, gaps: &[Gap]) -> fjall::Result<()> {
    let tree = &base.tree;
    for gap in gaps {
        tree.drop_range::<&[u8], _>(gap.bounds())?;
    }
    let has_keys = |gap: &&Gap| base.range::<&[u8], _>(gap.bounds()).next().is_some();
    let remaining: Vec<&Gap> = gaps.iter().filter(has_keys).collect();
    let mut mixed_bytes = 0;
    for table in tree.current_version().iter_tables() {
        let keys = &table.metadata.key_range;
        if (remaining.iter()).any(|gap| keys.overlaps_with_bounds(&gap.bounds())) {
            mixed_bytes += table.metadata.file_size;
        }
    }
    if mixed_bytes > 0 && base.disk_space() <= mixed_bytes * RECLAIM_REWRITE_FACTOR {
        rewrite_tables(engine, base)?;
    }
    Ok(())
}

/// Returns whether at least a fifth of the tables' rows are deletions.
fn has_many_deletions(base: &Base) -> bool {
    let deletions = base.tree.tombstone_count();
    deletions > 0 && deletions * 5 >= base.approximate_len() as u64
}

/// Rewrites all tables without their deleted and overwritten rows. Returns false if the result might not fit the disk.
fn rewrite_tables(engine: &Engine, base: &Base) -> fjall::Result<bool> {
    let available = engine.free_bytes().saturating_sub(SPARE_BYTES);
    // Rows that get encrypted take more space than they did.
    let encrypts = engine.settings.cipher.is_active();
    let overhead_bytes = if encrypts { Cipher::OVERHEAD_BYTES } else { 0 };
    if encrypts || base.disk_space() > available {
        let mut live_bytes = 0;
        for row in base.iter() {
            let (key, value) = row.into_inner()?;
            live_bytes += (key.len() + value.len() + overhead_bytes) as u64;
            if live_bytes > available {
                return Ok(false);
            }
        }
    }
    let oldest_needed = engine.oldest_needed_sequence_number()?;
    let rewrite = || (base.tree).major_compact(engine.settings.table_bytes, oldest_needed);
    engine.encryption.during(rewrite)?;
    engine.oldest_needed_sequence_number()?;
    prune_table_lists(engine, base);
    Ok(true)
}

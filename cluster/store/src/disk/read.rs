//! Reads a group's state through three layers: uncommitted changes, committed but unflushed changes, then fjall.
//!
//! Each call sees the state at one log index. The fjall snapshot is taken while the unflushed changes are locked, so a
//! concurrent flush cannot cause a change to be missed.

use bytes::Bytes;
use cluster::store::merge::{Range, changes, over};
use cluster::store::{GroupId, KeyRange, Layer, Pair, StoreError};
use fjall::{Guard, Keyspace, Readable, Snapshot, UserValue};

use super::damage::DamagedGroups;
use super::engine::Engine;
use super::group::Group;
use super::key;
use super::values::ValueReader;

/// Returns the last committed value of a key.
pub(super) fn get(group: &Group, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
    loop {
        let overlay = group.read()?;
        if let Some(change) = overlay.change(key) {
            return Ok(change.clone());
        }
        let base = overlay.base.clone();
        let Some(base) = base.filter(|_| overlay.record.range.contains(key)) else {
            return Ok(None);
        };
        let (moves, mut values) = (group.moves(), base.values.reader());
        // The key has no unflushed change, so a concurrent flush can only store a newer value. The lock is not needed.
        drop(overlay);
        let stored = key::stored(key);
        let value = value(&stored, base.get(&stored), &mut values)
            .map_err(|error| group.damaged.read_error(group.id, "read a key", &error))?;
        // If the group gave up this range meanwhile, the key may have been reclaimed or written by another group.
        if group.moves() == moves {
            return Ok(value);
        }
    }
}

/// Returns the value of a row that was looked up after `values` was created.
pub(super) fn value(
    stored_key: &[u8],
    row: fjall::Result<Option<UserValue>>,
    values: &mut ValueReader,
) -> fjall::Result<Option<Bytes>> {
    Ok(row?.map(|row| values.value(stored_key, &row)).transpose()?)
}

/// Scans the committed state with the uncommitted changes in `unit` applied on top.
pub(super) fn scan(
    engine: &Engine,
    group: &Group,
    unit: Option<&Layer>,
    range: &Range<'_>,
) -> Result<Vec<Pair>, StoreError> {
    let overlay = group.read()?;
    if range.is_empty() {
        return Ok(Vec::new());
    }
    let layers: Vec<&Layer> = unit
        .into_iter()
        .chain([&overlay.active, &*overlay.frozen])
        .collect();
    let changes = changes(&layers, range);
    let base = overlay
        .base
        .clone()
        .map(|base| (base.values.reader(), engine.database.snapshot(), base));
    let owned = overlay.record.range.clone();
    drop(overlay);
    let damage = (group.id, &group.damaged);
    let pairs = base
        .map(|(values, snapshot, base)| pairs((&snapshot, values), (&base, &owned), range, damage));
    over(changes, pairs.into_iter().flatten(), range)
}

/// Iterates over the pairs in a range of a keyspace, leaving out the keys that the group does not own.
pub(super) fn pairs(
    (snapshot, mut values): (&Snapshot, ValueReader),
    (base, owned): (&Keyspace, &KeyRange),
    range: &Range<'_>,
    (group, damaged): (GroupId, &DamagedGroups),
) -> Box<dyn Iterator<Item = Result<Pair, StoreError>>> {
    let Some(bounds) = key::bounds(range, owned) else {
        return Box::new(std::iter::empty());
    };
    let damaged = damaged.clone();
    let pair = move |entry| {
        pair(entry, &mut values).map_err(|error| damaged.read_error(group, "read a range", &error))
    };
    let entries = snapshot.range(base, bounds);
    if range.back {
        Box::new(entries.rev().map(pair))
    } else {
        Box::new(entries.map(pair))
    }
}

fn pair(entry: Guard, values: &mut ValueReader) -> fjall::Result<Pair> {
    let (key, value) = entry.into_inner()?;
    let value = values.value(&key, &value)?;
    // Copy, because a slice would keep its whole block in memory.
    Ok((Bytes::copy_from_slice(key::original(&key)), value))
}

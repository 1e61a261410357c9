//! Splits a group without copying: both halves stay in its keyspace, and their records name their key ranges.
//!
//! One journal batch writes both records, so a crash leaves the whole group or both halves.

use cluster::store::{GroupId, StoreError};

use super::catalog::{self, record_of};
use super::engine::Engine;
use super::group::Group;
use super::record::Record;
use super::replace::replace;

/// Implements [`cluster::store::StateStore::split`].
pub(super) fn split(
    engine: &Engine,
    group: &Group,
    at: &[u8],
    child: Option<(GroupId, u64)>,
) -> Result<bool, StoreError> {
    let halves = group.read()?.record.range.split(at)?;
    // The child's log starts after the split, so it could not replay a change that was only in memory.
    engine.wait_for_flush(group, group.committed())?;
    let Some((lower, upper)) = halves else {
        return Ok(false);
    };
    // Both records must name a keyspace, even if the group has stored nothing.
    if group.read()?.base.is_none() {
        replace(engine, group, 0, &mut std::iter::empty())?;
    }
    // Keep `groups` locked, so that the child cannot be opened before it has its record.
    let groups = engine.groups.lock();
    let _writing = group.writing.lock();
    let whole = group.read()?.record.clone();
    let child = match child {
        // A child that exists already, as after a snapshot, must keep its own state.
        Some((id, index)) if !groups.contains_key(&id) && record_of(engine, id)?.is_none() => {
            let record = Record {
                range: upper,
                first_index: index,
                ..whole
            };
            Some((id, record))
        }
        _ => None,
    };
    let parent = Record {
        range: lower,
        ..whole
    };
    let mut changes = vec![(group.id, Some(&parent))];
    changes.extend(child.iter().map(|(id, record)| (*id, Some(record))));
    catalog::update(engine, "split a group", &changes, || {
        group.narrow(parent.clone());
    })?;
    Ok(child.is_some())
}

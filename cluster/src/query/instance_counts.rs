//! Reads instance counts by name and status, and lists instances by status.
//!
//! These queries read no instance that they do not return. They return `None` until the shard has counted all its
//! instances.

use std::collections::BTreeMap;

use transport::{Address, Namespace};

use super::instances::{InstanceView, instance};
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::ProgramId;
use crate::record::CountProgress;
use crate::record::{DisplayStatus, InstanceCounts};
use crate::store::{StateRead, prefix_end, successor};

/// Returns one page of instance counts by name, after `after`, for one namespace or all.
pub fn instance_counts(
    reader: &dyn StateRead,
    namespace: Option<&Namespace>,
    after: Option<&Address>,
) -> Result<Option<Vec<(Address, InstanceCounts)>>, QueryError> {
    if !is_complete(reader)? {
        return Ok(None);
    }
    let prefix = namespace.map_or_else(keys::all_instance_counts, keys::instance_counts_of);
    let from = match after {
        Some(after) => successor(&keys::instance_counts(after)),
        None => prefix.clone(),
    };
    let page = reader.scan(&from, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let read = page.iter().map(|(key, bytes)| decode(key, bytes));
    read.collect::<Result<_, _>>().map(Some)
}

/// Returns the number of a worker's running instances by program. Returns `None` while some of them have run on their
/// program since before semantics version 6.
pub fn running_by_program(
    reader: &dyn StateRead,
    name: &Address,
) -> Result<Option<BTreeMap<ProgramId, u64>>, QueryError> {
    /// An entry may be applied between the two reads.
    const TRIES: usize = 8;
    let (key, prefix) = (keys::instance_counts(name), keys::index::running(name));
    for _ in 0..if is_complete(reader)? { TRIES } else { 0 } {
        let all = reader
            .get(&key)?
            .map(|bytes| decode::<(Address, InstanceCounts)>(&key, &bytes));
        let mut counts = BTreeMap::new();
        for (key, bytes) in reader.scan(&prefix, prefix_end(&prefix).as_deref(), usize::MAX)? {
            let count: u64 = decode(&key, &bytes)?;
            counts.extend(key.last_chunk().map(|id| (ProgramId(*id), count)));
        }
        // No stored count is too high, so they are all exact if their sum is.
        if counts.values().sum::<u64>() == all.transpose()?.map_or(0, |(_, all)| all.running()) {
            return Ok(Some(counts));
        }
    }
    Ok(None)
}

/// Returns one page of the workers that have messages in their mailboxes, each with its message count.
pub fn backlog(reader: &dyn StateRead) -> Result<Vec<(Address, u64)>, QueryError> {
    let prefix = keys::backlogs();
    let page = reader.scan(&prefix, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let read = page.iter().map(|(key, bytes)| decode(key, bytes));
    read.collect()
}

/// Returns up to `limit` instances of a namespace or name that have this status, in key order, after `after`.
pub fn instances_by_status(
    reader: &dyn StateRead,
    status: DisplayStatus,
    (namespace, name): (&Namespace, Option<&Address>),
    after: Option<&Address>,
    limit: usize,
) -> Result<Option<Vec<InstanceView>>, QueryError> {
    if !status.is_indexed() || !is_complete(reader)? {
        return Ok(None);
    }
    let prefix = match name {
        Some(name) => keys::by_status(status, &name.without_key()),
        None => keys::by_status_in(status, namespace),
    };
    let from = match after {
        Some(after) => successor(&keys::by_status(status, after)),
        None => prefix.clone(),
    };
    let until = prefix_end(&prefix);
    let page = reader.scan(&from, until.as_deref(), limit.min(PAGE_ROWS_MAX))?;
    let mut found = Vec::with_capacity(page.len());
    for (key, bytes) in page {
        let address: Address = decode(&key, &bytes)?;
        // The status may have changed since the scan.
        let current = instance(reader, &address)?;
        found.extend(current.filter(|view| view.display_status() == status));
    }
    Ok(Some(found))
}

pub(super) fn is_complete(reader: &dyn StateRead) -> Result<bool, QueryError> {
    let key = [keys::INSTANCE_COUNTS];
    match reader.get(&key)? {
        Some(bytes) => Ok(decode::<CountProgress>(&key, &bytes)? == CountProgress::All),
        None => Ok(false),
    }
}

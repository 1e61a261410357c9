//! Reads what a shard stores under the name of a worker, for deploys that rename or remove it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use transport::Address;

use crate::address::Aliases;
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::Message;
use crate::record::InstanceCounts;
use crate::store::{StateRead, prefix_end, successor};

/// The lasting effects of renames and removals on a shard's routing.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NameChanges {
    pub(crate) aliases: Aliases,
    /// The undeployed actors whose schedules are held.
    pub(crate) held: BTreeSet<Address>,
}

pub(crate) fn name_changes(reader: &dyn StateRead) -> Result<NameChanges, QueryError> {
    match reader.get(&keys::NAME_CHANGES)? {
        Some(bytes) => decode(&keys::NAME_CHANGES, &bytes),
        None => Ok(NameChanges::default()),
    }
}

/// The data and the pending work of a worker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerContents {
    /// The number of instances that have not ended.
    pub running: u64,
    /// Whether there is an instance, even an ended one, or the result of a keyed step.
    pub has_data: bool,
    /// The number of delayed messages from clients.
    pub delayed: u64,
    /// Whether there may be more delayed messages than were counted.
    pub has_more_delayed: bool,
    /// Whether due times of schedules are held.
    pub has_held_times: bool,
}

/// Returns what the shard stores for a worker. It reads at most one page of messages.
pub fn worker_contents(
    reader: &dyn StateRead,
    name: &Address,
) -> Result<WorkerContents, QueryError> {
    let mut contents = WorkerContents::default();
    let key = keys::instance_counts(name);
    if let Some(bytes) = reader.get(&key)? {
        let (_, counts): (Address, InstanceCounts) = decode(&key, &bytes)?;
        contents.running = counts.running();
    }
    for family in [keys::INSTANCE, keys::STEP_RESULT] {
        let prefix = keys::of_worker(family, name);
        let first = reader.scan(&prefix, prefix_end(&prefix).as_deref(), 1)?;
        contents.has_data |= !first.is_empty();
    }
    let prefix = keys::of_worker(keys::DELAYED, name);
    let until = prefix_end(&prefix);
    let page = super::page(reader, &prefix, until.as_deref(), PAGE_ROWS_MAX)?;
    for (key, bytes) in &page {
        let message: Message = decode(key, bytes)?;
        contents.delayed += u64::from(message.from.is_none());
        contents.has_held_times |= message.from.is_some();
    }
    if let Some((last, _)) = page.last() {
        contents.has_more_delayed = !reader
            .scan(&successor(last), until.as_deref(), 1)?
            .is_empty();
    }
    Ok(contents)
}

//! Reads backlogs by worker, and the quotas and usage of namespaces.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

use super::instance_counts::backlog;
use crate::keys::{self, QueryError, decode};
use crate::large;
use crate::limits::{PAGE_BYTES_MAX, PAGE_ROWS_MAX};
use crate::record::{ControlRecord, InstanceCounts, InstanceRecord, LaneRecord, QuotaRecord};
use crate::store::{Pair, StateRead, prefix_end, successor};

/// Rows that one call of [`stored_bytes`] reads from one range.
const MEASURED_ROWS: usize = 256;

/// Ranges that one call of [`stored_bytes`] reads.
const MEASURED_RANGES: usize = 128;

/// The queued work of one worker in one shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Backlog {
    /// The worker's queue of jobs that fair scheduling deferred.
    pub lane: Option<LaneRecord>,
    /// Messages in the mailboxes of its instances.
    pub mailbox: u64,
    /// Whether all its instances are paused.
    pub is_paused: bool,
}

/// The usage of a namespace in one shard that is known without a scan.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Usage {
    /// The namespace's quota, if it has one.
    pub record: Option<QuotaRecord>,
    /// The number of running instances in the namespace.
    pub instances: u64,
    /// Whether a worker that is not paused has deferred jobs.
    pub has_backlog: bool,
}

/// The cursor of [`stored_bytes`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UsageCursor {
    /// The first key of an instance that has not been measured completely.
    instance: Vec<u8>,
    /// The first key of that instance's data that has not been measured; empty if none has.
    data: Vec<u8>,
}

/// Reads all values under a prefix.
pub(crate) fn values<T: DeserializeOwned>(
    reader: &dyn StateRead,
    prefix: &[u8],
) -> Result<Vec<T>, QueryError> {
    let (mut from, until) = (prefix.to_vec(), prefix_end(prefix));
    let mut values = Vec::new();
    loop {
        let page = reader.scan(&from, until.as_deref(), PAGE_ROWS_MAX)?;
        for (key, bytes) in &page {
            values.push(decode(key, bytes)?);
        }
        match page.last() {
            Some((key, _)) if page.len() == PAGE_ROWS_MAX => from = successor(key),
            _ => return Ok(values),
        }
    }
}

/// Reads all rows of a small table.
pub(crate) fn rows<K: DeserializeOwned, V: DeserializeOwned>(
    reader: &dyn StateRead,
    table: [u8; 2],
) -> Result<Vec<(K, V)>, QueryError> {
    values(reader, &table)
}

fn lanes(
    reader: &dyn StateRead,
) -> Result<impl Iterator<Item = (Address, LaneRecord)>, QueryError> {
    let lanes = rows::<Option<Address>, LaneRecord>(reader, keys::LANES)?.into_iter();
    Ok(lanes.filter_map(|(name, lane)| Some((name?, lane))))
}

/// Returns the number of deferred jobs of the address's worker.
pub(super) fn queued_for(reader: &dyn StateRead, address: &Address) -> Result<u64, QueryError> {
    let worker = address.without_key();
    let lane = lanes(reader)?.find(|(name, _)| *name == worker);
    Ok(lane.map_or(0, |(_, lane)| lane.queued()))
}

/// Returns the instruction budget of a command under fair scheduling, or `None` if fair scheduling is disabled.
pub fn share(reader: &dyn StateRead) -> Result<Option<u64>, QueryError> {
    let bytes = reader.get(&keys::SHARE)?;
    bytes.map(|bytes| decode(&keys::SHARE, &bytes)).transpose()
}

/// Returns the names that have a backlog or are paused.
pub fn backlogs(reader: &dyn StateRead) -> Result<BTreeMap<Address, Backlog>, QueryError> {
    let mut all = BTreeMap::<Address, Backlog>::new();
    for (name, lane) in lanes(reader)?.filter(|(_, lane)| lane.queued() > 0) {
        all.entry(name).or_default().lane = Some(lane);
    }
    for (name, messages) in backlog(reader)? {
        all.entry(name).or_default().mailbox = messages;
    }
    for (name, control) in rows::<Address, ControlRecord>(reader, keys::CONTROLS)? {
        if control.is_paused {
            all.entry(name).or_default().is_paused = true;
        }
    }
    Ok(all)
}

/// Returns the namespaces that have a quota.
pub fn quotas(reader: &dyn StateRead) -> Result<Vec<(Namespace, QuotaRecord)>, QueryError> {
    rows(reader, keys::QUOTAS)
}

/// Returns the quota and the number of running instances of a namespace.
pub fn usage(reader: &dyn StateRead, namespace: &Namespace) -> Result<Usage, QueryError> {
    let key = keys::row(keys::QUOTAS, namespace);
    let row = reader
        .get(&key)?
        .map(|bytes| decode::<(Namespace, QuotaRecord)>(&key, &bytes));
    let names = values::<(Address, InstanceCounts)>(reader, &keys::instance_counts_of(namespace))?;
    let has_backlog = backlogs(reader)?.iter().any(|(name, backlog)| {
        let is_waiting = backlog.lane.as_ref().is_some_and(|lane| lane.is_worker);
        name.namespace() == namespace && is_waiting && !backlog.is_paused
    });
    Ok(Usage {
        has_backlog,
        record: row.transpose()?.map(|(_, record)| record),
        instances: names.iter().map(|(_, counts)| counts.running()).sum(),
    })
}

/// Measures a bounded part of a namespace's data: deferred jobs, and instances with their frames, mailboxes, history
/// and output. Returns the bytes, and a cursor unless the measurement is complete.
pub fn stored_bytes(
    reader: &dyn StateRead,
    namespace: &Namespace,
    cursor: Option<&UsageCursor>,
) -> Result<(u64, Option<UsageCursor>), QueryError> {
    let prefix = keys::instances_of(namespace);
    let until = prefix_end(&prefix);
    let mut bytes = 0;
    let mut cursor = match cursor {
        Some(cursor) => cursor.clone(),
        None => {
            let lanes = lanes(reader)?.filter(|(name, _)| name.namespace() == namespace);
            bytes = lanes.map(|(_, lane)| lane.bytes).sum();
            UsageCursor {
                instance: prefix,
                data: Vec::new(),
            }
        }
    };
    for _ in 0..MEASURED_RANGES {
        let Some((key, value)) = reader.scan(&cursor.instance, until.as_deref(), 1)?.pop() else {
            return Ok((bytes, None));
        };
        let Some(value) = large::assemble_latest(reader, &key, value)? else {
            continue;
        };
        let record: InstanceRecord = decode(&key, &value)?;
        if cursor.data.is_empty() || cursor.instance != key {
            cursor.data.clear();
            bytes += (key.len() + value.len()) as u64;
            bytes += crate::tables::stored_bytes(reader, record.slot)?;
        }
        let page = next_data(reader, record.slot, &cursor.data)?;
        bytes += page
            .iter()
            .map(|(key, value)| (key.len() + value.len()) as u64)
            .sum::<u64>();
        (cursor.instance, cursor.data) = match page.last() {
            Some((last, _)) => (key.to_vec(), successor(last)),
            None => (successor(&key), Vec::new()),
        };
        if bytes >= PAGE_BYTES_MAX as u64 {
            break;
        }
    }
    Ok((bytes, Some(cursor)))
}

/// Reads the next rows of an instance's data from a key; empty if there are no more.
fn next_data(reader: &dyn StateRead, slot: u64, from: &[u8]) -> Result<Vec<Pair>, QueryError> {
    // Visit the kinds of records in key order, so that a single key can serve as the cursor.
    for key in [keys::frame, keys::mailbox, keys::history, keys::output] {
        let (first, end) = (key(slot, 0), key(slot, u64::MAX));
        if from < end.as_slice() {
            let page = super::page(reader, from.max(&first), Some(&end), MEASURED_ROWS)?;
            if !page.is_empty() {
                return Ok(page);
            }
        }
    }
    Ok(Vec::new())
}

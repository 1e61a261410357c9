//! Reads instances and their history.

use std::collections::BTreeMap;

use bytes::Bytes;
use transport::{Address, Namespace, RunId};
use vm::Semantics;

use crate::keys::{self, QueryError, decode, number_of};
use crate::large;
use crate::limits::{FRAME_EVERY, PAGE_ROWS_MAX};
use crate::message::{Body, ProgramId};
use crate::record::{
    DisplayStatus, Failure, FrameRecord, HistoryRecord, InstanceRecord, InstanceStatus,
};
use crate::store::{StateRead, prefix_end, successor};

/// The public view of an instance.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct InstanceView {
    /// Its address.
    pub address: Address,
    /// Its current or last run.
    pub run: RunId,
    /// Its lifecycle status.
    pub status: InstanceStatus,
    /// The number of history steps, over all its runs.
    pub step: u64,
    /// The first retained step.
    pub history_first: u64,
    /// The program of its run.
    pub program: ProgramId,
    /// The worker within the program.
    pub worker: String,
    /// The encoded run; [`super::open_states`] extracts its `withState` values.
    pub snapshot: Option<Bytes>,
    /// The number of messages in its mailbox.
    pub mailbox: u64,
    /// The number of consecutive failures.
    pub failures: u32,
    /// As in [`InstanceRecord::backoff_until_ms`].
    pub backoff_until_ms: Option<u64>,
    /// Whether it is paused.
    pub is_paused: bool,
    /// When its run started, in milliseconds of shard time.
    pub started_ms: u64,
    /// When its run ended.
    pub ended_ms: Option<u64>,
    /// The value that the run passed to `complete`.
    pub result: Option<Body>,
    /// Its last error, if it has failed or is backing off.
    pub error: Option<Failure>,
    /// The number of values that it has emitted to its output.
    pub emitted: u64,
}

impl InstanceView {
    /// Returns the status shown to users.
    #[must_use]
    pub fn display_status(&self) -> DisplayStatus {
        DisplayStatus::new(self.status, self.is_paused, self.backoff_until_ms)
    }

    /// Returns the end of the current backoff, in milliseconds of shard time. A suspension has none.
    #[must_use]
    pub fn restarts_at_ms(&self) -> Option<u64> {
        self.backoff_until_ms
            .filter(|until_ms| *until_ms < crate::record::UNTIL_CONVERTED)
    }
}

/// Returns the instance at this address.
pub fn instance(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<Option<InstanceView>, QueryError> {
    Ok(record(reader, address)?.map(view))
}

/// Like [`instance`], but without the snapshot, so the cost does not depend on the size of the state.
pub fn instance_without_snapshot(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<Option<InstanceView>, QueryError> {
    Ok(summary(reader, address)?.map(|record| InstanceView {
        snapshot: None,
        ..view(record)
    }))
}

/// Returns whether an instance is so large that it is stored in segments.
pub fn is_large(reader: &dyn StateRead, address: &Address) -> Result<bool, QueryError> {
    let value = reader.get(&keys::instance(address))?;
    Ok(value.is_some_and(|value| large::is_segmented(&value)))
}

/// Returns when the instance's next delay or timeout ends, in milliseconds of shard time.
pub fn next_timer(reader: &dyn StateRead, address: &Address) -> Result<Option<u64>, QueryError> {
    let record = summary(reader, address)?;
    let timers = record.iter().flat_map(|record| record.timers.iter());
    let due = timers.map(|timer| timer.due_ms);
    Ok(due.min())
}

/// The parts of an instance's record that refer to other things.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct InstanceLinks {
    /// The instance that is notified when the run ends.
    pub watcher: Option<Address>,
    /// The due time of each timer by its number, in milliseconds of shard time.
    pub timers: BTreeMap<u64, u64>,
}

/// Returns the watcher and timers of an instance; none if it does not exist.
pub fn links(reader: &dyn StateRead, address: &Address) -> Result<InstanceLinks, QueryError> {
    let links = summary(reader, address)?.map(|record| InstanceLinks {
        watcher: record.watcher,
        timers: record
            .timers
            .iter()
            .map(|timer| (timer.timer, timer.due_ms))
            .collect(),
    });
    Ok(links.unwrap_or_default())
}

/// Returns whether the instance has mailbox messages and has deferred all of them to a later wait.
pub fn has_only_deferred_messages(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<bool, QueryError> {
    let mailbox = summary(reader, address)?.map(|record| record.mailbox);
    Ok(mailbox.is_some_and(|mailbox| mailbox.waiting > 0 && !mailbox.has_more()))
}

/// Returns up to `limit` instances of a name or a namespace, in key order, after `after`.
pub fn instances(
    reader: &dyn StateRead,
    namespace: &Namespace,
    name: Option<&Address>,
    after: Option<&Address>,
    limit: usize,
) -> Result<Vec<InstanceView>, QueryError> {
    let prefix = match name {
        Some(name) => keys::instance(&name.without_key()),
        None => keys::instances_of(namespace),
    };
    let from = match after {
        Some(after) => successor(&keys::instance(after)),
        None => prefix.clone(),
    };
    let until = prefix_end(&prefix);
    let page = reader.scan(&from, until.as_deref(), limit.min(PAGE_ROWS_MAX))?;
    let mut views = Vec::with_capacity(page.len());
    for (key, bytes) in page {
        if let Some(record) = large::assemble_latest(reader, &key, bytes)? {
            views.push(view(decode(&key, &record)?));
        }
    }
    Ok(views)
}

/// Returns whether a table belongs to an instance, or has until recently.
pub fn has_table(
    reader: &dyn StateRead,
    address: &Address,
    table: vm::tables::TableId,
) -> Result<bool, QueryError> {
    let Some(record) = summary(reader, address)? else {
        return Ok(false);
    };
    Ok(reader
        .get(&keys::tables::listed(record.slot, table))?
        .is_some())
}

/// Returns up to `limit` history steps, starting at `from`. Empty if the instance does not exist.
pub fn history(
    reader: &dyn StateRead,
    address: &Address,
    from: u64,
    limit: usize,
) -> Result<Vec<(u64, HistoryRecord)>, QueryError> {
    let Some(record) = summary(reader, address)? else {
        return Ok(Vec::new());
    };
    let page = super::page(
        reader,
        &keys::history(record.slot, from),
        Some(&keys::history(record.slot, u64::MAX)),
        limit.min(PAGE_ROWS_MAX),
    )?;
    let mut steps = Vec::with_capacity(page.len());
    let mut bound = None;
    for (key, bytes) in &page {
        let (mut step, _) = keys::step(key, bytes)?;
        let (oldest, newest) = step.details.semantics.clone().into_inner();
        if oldest < newest {
            let bound = match bound {
                Some(bound) => bound,
                None => *bound.insert(unrecorded_semantics(reader)?),
            };
            step.details.semantics = oldest..=bound.clamp(oldest, newest);
        }
        steps.push((number_of(key)?, step));
    }
    Ok(steps)
}

/// Returns the newest version under which this shard has written steps that do not record theirs.
fn unrecorded_semantics(reader: &dyn StateRead) -> Result<Semantics, QueryError> {
    match reader.get(&keys::UNRECORDED_SEMANTICS)? {
        Some(bytes) => decode(&keys::UNRECORDED_SEMANTICS, &bytes),
        None => super::settings::semantics(reader),
    }
}

/// Returns the last frame (snapshot in history) at or before step `at`, with its step number. Returns `None` if no
/// frame is retained, or if the history was written by a version without frames.
pub fn frame(
    reader: &dyn StateRead,
    address: &Address,
    at: u64,
) -> Result<Option<(u64, FrameRecord)>, QueryError> {
    let Some(record) = summary(reader, address)? else {
        return Ok(None);
    };
    let mut step = at.min(record.step) / FRAME_EVERY * FRAME_EVERY;
    while step > 0 && step + 1 >= record.history_first {
        let key = keys::frame(record.slot, step);
        if let Some(bytes) = reader.get(&key)? {
            return Ok(Some((step, decode(&key, &bytes)?)));
        }
        step -= FRAME_EVERY;
    }
    Ok(None)
}

/// Returns the snapshot from before the run's last step, if that step migrated the run away from `program`.
pub(crate) fn frame_before(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    program: ProgramId,
) -> Result<Option<FrameRecord>, QueryError> {
    let Some(step) = record.step.checked_sub(1) else {
        return Ok(None);
    };
    let key = keys::frame(record.slot, step);
    let Some(bytes) = reader.get(&key)? else {
        return Ok(None);
    };
    let frame: FrameRecord = decode(&key, &bytes)?;
    // Only a migration changes the program of a run.
    Ok(Some(frame).filter(|frame| (frame.run, frame.program) == (record.run, program)))
}

pub(super) fn record(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<Option<InstanceRecord>, QueryError> {
    let key = keys::instance(address);
    match large::get(reader, &key)? {
        Some(bytes) => decode(&key, &bytes).map(Some),
        None => Ok(None),
    }
}

/// Like [`record`], but the record of a large instance lacks its snapshot and `config`.
pub(super) fn summary(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<Option<InstanceRecord>, QueryError> {
    let key = keys::instance(address);
    let bytes = large::get_summary(reader, &key)?;
    bytes.map(|bytes| decode(&key, &bytes)).transpose()
}

pub(super) fn view(record: InstanceRecord) -> InstanceView {
    InstanceView {
        address: record.address,
        run: record.run,
        status: record.status,
        step: record.step,
        history_first: record.history_first,
        program: record.program,
        worker: record.worker,
        snapshot: record.snapshot,
        mailbox: record.mailbox.waiting,
        failures: record.failures,
        backoff_until_ms: record.backoff_until_ms,
        is_paused: record.is_paused,
        started_ms: record.started_ms,
        ended_ms: record.ended_ms,
        result: record.result,
        error: record.error,
        emitted: record.output.next - 1,
    }
}

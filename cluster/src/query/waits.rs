//! Reads the index of waits. No query here reads an instance.

use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};
use vm::waiting::WaitState;

use crate::keys::index::{
    DEADLOCKED, SUSPECTS, WAIT_COUNTS, WAITS, WAITS_PROGRESS, with_address, with_namespace,
    with_time,
};
use crate::keys::{self, QueryError, decode};
use crate::record::{CountProgress, WaitCounts, WaitRecord};
use crate::store::{StateRead, prefix_end, successor};

pub(crate) fn progress(reader: &dyn StateRead) -> Result<CountProgress, QueryError> {
    let bytes = reader.get(&WAITS_PROGRESS)?;
    bytes.map_or(Ok(CountProgress::None), |bytes| {
        decode(&WAITS_PROGRESS, &bytes)
    })
}

pub(crate) fn record(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<Option<WaitRecord>, QueryError> {
    let key = with_address(&WAITS, address);
    reader
        .get(&key)?
        .map(|bytes| decode(&key, &bytes))
        .transpose()
}

/// Returns the state of an instance whose status is `waiting`, or `None` if it has not been indexed yet.
pub fn state(reader: &dyn StateRead, address: &Address) -> Result<Option<WaitState>, QueryError> {
    if !progress(reader)?.covers(&keys::instance(address)) {
        return Ok(None);
    }
    Ok(Some(
        record(reader, address)?.map_or(WaitState::Idle, |it| it.state()),
    ))
}

/// Returns the counts of the workers of one namespace or of all, or `None` until all instances are indexed.
pub fn counts(
    reader: &dyn StateRead,
    namespace: Option<&Namespace>,
) -> Result<Option<Vec<(Address, WaitCounts)>>, QueryError> {
    if progress(reader)? != CountProgress::All {
        return Ok(None);
    }
    let prefix = namespace.map_or(WAIT_COUNTS.to_vec(), |it| with_namespace(&WAIT_COUNTS, it));
    let rows = reader.scan(&prefix, prefix_end(&prefix).as_deref(), usize::MAX)?;
    let rows = rows.iter().map(|(key, bytes)| decode(key, bytes));
    rows.collect::<Result<_, _>>().map(Some)
}

/// A position in the list of the runs that may be deadlocked, or of those that are known to be.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Cursor {
    /// Selects the second list.
    pub is_deadlocked: bool,
    /// The time of the entry, in milliseconds of shard time.
    pub at_ms: u64,
    /// The run of the entry. Without it, the position precedes all entries of that time.
    pub run: Option<Address>,
}

/// Returns the runs after a position, with their times.
pub fn suspects(
    reader: &dyn StateRead,
    after: &Cursor,
    limit: usize,
) -> Result<Vec<(u64, Address)>, QueryError> {
    let prefix = if after.is_deadlocked {
        DEADLOCKED
    } else {
        SUSPECTS
    };
    let mut from = with_time(&prefix, after.at_ms);
    if let Some(run) = &after.run {
        from = successor(&with_address(&from, run));
    }
    let rows = reader.scan(&from, prefix_end(&prefix).as_deref(), limit)?;
    rows.iter().map(|(key, bytes)| decode(key, bytes)).collect()
}

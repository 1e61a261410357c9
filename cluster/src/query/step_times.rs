//! Finds the last step of an instance at a point in time.
//!
//! The results are causally consistent: no instance shows the effect of a step that another instance had not yet
//! executed.

use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime};

use super::instances;
use crate::keys::{self, QueryError, step};
use crate::record::HistoryRecord;
use crate::store::StateRead;

/// A point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PointInTime {
    /// A clock time, in milliseconds since 1970.
    Clock(u64),
    /// The time of a turn, from [`executed_at`], which is comparable across shards.
    Turn(HybridTime),
}

/// Returns the instance's last step at that time, or `None` if no such step is retained.
pub fn last_step_at(
    reader: &dyn StateRead,
    address: &Address,
    until: PointInTime,
) -> Result<Option<u64>, QueryError> {
    let Some(record) = instances::summary(reader, address)? else {
        return Ok(None);
    };
    let is_later = |number: u64| -> Result<bool, QueryError> {
        let found = read(reader, record.slot, number)?;
        Ok(found.is_none_or(|(step, executed)| match until {
            PointInTime::Clock(at_ms) => step.time_ms > at_ms,
            PointInTime::Turn(at) => executed > at,
        }))
    };
    // Binary search: steps below `low` are not later, steps from `high` on are. Most queries ask for the last step, so
    // check it first.
    let (mut low, mut high) = (record.history_first, record.step + 1);
    if !is_later(record.step)? {
        low = high;
    }
    while low < high {
        let middle = low + (high - low) / 2;
        if is_later(middle)? {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Ok((low > record.history_first).then(|| low - 1))
}

/// Returns when an instance executed a step. Steps from earlier versions have only millisecond precision.
pub fn executed_at(
    reader: &dyn StateRead,
    address: &Address,
    number: u64,
) -> Result<Option<HybridTime>, QueryError> {
    let Some(record) = instances::summary(reader, address)? else {
        return Ok(None);
    };
    Ok(read(reader, record.slot, number)?.map(|(_, executed)| executed))
}

fn read(
    reader: &dyn StateRead,
    slot: u64,
    number: u64,
) -> Result<Option<(HistoryRecord, HybridTime)>, QueryError> {
    let key = keys::history(slot, number);
    let Some(bytes) = reader.get(&key)? else {
        return Ok(None);
    };
    let (step, executed) = step(&key, &bytes)?;
    let executed = executed.unwrap_or(HybridTime::new(step.time_ms, u16::MAX));
    Ok(Some((step, executed)))
}

//! Reads the status of a schedule from the home shard of its name.

use transport::Address;

use crate::keys::{self, QueryError, decode};
use crate::record::MissedTimes;
use crate::store::StateRead;

/// Returns whether an operator has paused the schedule.
pub fn schedule_is_paused(reader: &dyn StateRead, name: &Address) -> Result<bool, QueryError> {
    Ok(reader.get(&keys::paused_schedule(name))?.is_some())
}

/// Returns the schedule's oldest active run. With `overlap: "skip"`, it prevents further runs.
pub fn scheduled_run(
    reader: &dyn StateRead,
    name: &Address,
) -> Result<Option<Address>, QueryError> {
    let (from, until) = (keys::scheduled(name, 0), keys::scheduled(name, u64::MAX));
    let first = reader.scan(&from, Some(&until), 1)?.into_iter().next();
    first.map(|(key, bytes)| decode(&key, &bytes)).transpose()
}

/// Returns whether the schedule has started a run for this time, even if that has expired since.
pub fn has_started(
    reader: &dyn StateRead,
    name: &Address,
    time_ms: u64,
) -> Result<bool, QueryError> {
    let [from, until] = [time_ms, u64::MAX].map(|last_ms| keys::started_times(name, last_ms));
    match reader.scan(&from, Some(&until), 1)?.pop() {
        Some((key, first)) => Ok(decode::<u64>(&key, &first)? <= time_ms),
        None => Ok(false),
    }
}

impl MissedTimes {
    /// Returns the latest scheduled times that started no run, oldest first.
    pub fn of(reader: &dyn StateRead, name: &Address) -> Result<Vec<MissedTimes>, QueryError> {
        let key = keys::missed_times(name);
        let missed = reader.get(&key)?.map(|bytes| decode(&key, &bytes));
        Ok(missed.transpose()?.unwrap_or_default())
    }
}

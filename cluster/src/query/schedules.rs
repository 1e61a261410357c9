//! Reads the status of a schedule from the home shard of its name.

use serde::{Deserialize, Serialize};
use transport::Address;
use vm::schedule::{Missed, Overlap, Schedule};
use vm::time_zones::TimeZones;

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

/// Consecutive times of one cron expression that have started their runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StartedTimes {
    pub first_ms: u64,
    /// It need not be a time of the expression, because a trigger starts a run at any time.
    pub last_ms: u64,
    pub cron: String,
}

impl StartedTimes {
    /// Returns the range that spans a time. After a change of the schedule, the time need not be one of its own.
    pub(crate) fn around(
        reader: &dyn StateRead,
        name: &Address,
        time_ms: u64,
    ) -> Result<Option<StartedTimes>, QueryError> {
        let [from, until] = [time_ms, u64::MAX].map(|last_ms| keys::started_times(name, last_ms));
        let next = reader.scan(&from, Some(&until), 1)?.pop();
        let next: Option<StartedTimes> = next.map(|(key, it)| decode(&key, &it)).transpose()?;
        Ok(next.filter(|range| range.first_ms <= time_ms))
    }

    pub(crate) fn schedule(&self, zones: TimeZones) -> Schedule {
        Schedule {
            text: self.cron.clone(),
            missed: Missed::All,
            overlap: Overlap::default(),
            zones,
        }
    }

    pub(crate) fn contains(&self, time_ms: u64, zones: TimeZones) -> bool {
        [self.first_ms, self.last_ms].contains(&time_ms)
            || self.schedule(zones).last_until(time_ms) == Some(time_ms)
    }
}

/// Returns whether the schedule has started a run for this time, even if that has expired since.
pub fn has_started(
    reader: &dyn StateRead,
    name: &Address,
    time_ms: u64,
) -> Result<bool, QueryError> {
    let Some(range) = StartedTimes::around(reader, name, time_ms)? else {
        return Ok(false);
    };
    let loaded = super::time_zones(reader)?;
    let zones = TimeZones::active(loaded.as_ref(), super::semantics(reader)?);
    Ok(range.contains(time_ms, zones))
}

impl MissedTimes {
    /// Returns the latest scheduled times that started no run, oldest first.
    pub fn of(reader: &dyn StateRead, name: &Address) -> Result<Vec<MissedTimes>, QueryError> {
        let key = keys::missed_times(name);
        let missed = reader.get(&key)?.map(|bytes| decode(&key, &bytes));
        Ok(missed.transpose()?.unwrap_or_default())
    }
}

//! How the schedule of a name stands, in the shard where the name is at home.
//!
//! Before it: the door, and the timer of the schedule. After it: the store. Leaves to others: when it comes next (`vm`).

use transport::Address;

use crate::keys::{self, QueryError, decode};
use crate::record::MissedTimes;
use crate::store::StateRead;

/// Whether an operator has paused it.
///
/// # Errors
///
/// The store's.
pub fn schedule_is_paused(reader: &dyn StateRead, name: &Address) -> Result<bool, QueryError> {
    Ok(reader.get(&keys::paused_schedule(name))?.is_some())
}

/// The run that its times have started and that works, the oldest of them; with `overlap: "skip"` they start no other.
///
/// # Errors
///
/// The store's, or a corrupt record.
pub fn scheduled_run(
    reader: &dyn StateRead,
    name: &Address,
) -> Result<Option<Address>, QueryError> {
    let (from, until) = (keys::scheduled(name, 0), keys::scheduled(name, u64::MAX));
    let first = reader.scan(&from, Some(&until), 1)?.into_iter().next();
    first.map(|(key, bytes)| decode(&key, &bytes)).transpose()
}

impl MissedTimes {
    /// The latest times of a schedule that started no run, oldest first.
    ///
    /// # Errors
    ///
    /// The store's, or a corrupt record.
    pub fn of(reader: &dyn StateRead, name: &Address) -> Result<Vec<MissedTimes>, QueryError> {
        let key = keys::missed_times(name);
        let missed = reader.get(&key)?.map(|bytes| decode(&key, &bytes));
        Ok(missed.transpose()?.unwrap_or_default())
    }
}

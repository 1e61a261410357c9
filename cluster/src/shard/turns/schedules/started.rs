//! Remembers the times at which a schedule has started a run, which outlasts the run's retention.
//!
//! Consecutive times share one record, so a schedule that misses none has only one.

use transport::Address;
use vm::schedule::Schedule;

use crate::keys;
use crate::query::has_started;
use crate::shard::{Records, ShardError};

impl Records {
    /// Records that the run of a time starts. Returns false if it has been started before.
    pub(in crate::shard) fn claim_time(
        &mut self,
        name: &Address,
        schedule: &Schedule,
        time_ms: u64,
    ) -> Result<bool, ShardError> {
        if !self.semantics.remembers_scheduled_times() {
            return Ok(true);
        }
        if has_started(&*self.store, name, time_ms)? {
            return Ok(false);
        }
        let key = keys::started_times(name, time_ms);
        let previous_ms = schedule.last_until(time_ms.saturating_sub(1));
        let previous = keys::started_times(name, previous_ms.unwrap_or(time_ms));
        // Ranges must not overlap, and another can lie in between after a trigger or a change of the schedule.
        let first = match &self.store.scan(&previous, Some(&key), 2)?[..] {
            [(only, first)] if *only == previous => {
                self.store.delete(&previous);
                first.clone()
            }
            _ => keys::encode_record(&time_ms),
        };
        self.meta.link(keys::SCHEDULED, &key);
        self.store.put(&key, first);
        Ok(true)
    }
}

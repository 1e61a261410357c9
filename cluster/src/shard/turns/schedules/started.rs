//! Remembers the times at which a schedule has started a run, which outlasts the run's retention.
//!
//! Consecutive times share one record, so a schedule that misses none has only one.

use transport::Address;
use vm::schedule::Schedule;

use crate::keys::{self, decode};
use crate::query::StartedTimes;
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
        if let Some(range) = StartedTimes::around(&*self.store, name, time_ms)? {
            if range.contains(time_ms, self.time_zones()) {
                return Ok(false);
            }
            self.split_started(name, &range, time_ms);
        }
        let mut own = StartedTimes {
            first_ms: time_ms,
            last_ms: time_ms,
            cron: schedule.text.clone(),
        };
        let previous_ms = schedule.last_until(time_ms.saturating_sub(1));
        let [previous, key] =
            [previous_ms.unwrap_or(time_ms), time_ms].map(|it| keys::started_times(name, it));
        // Ranges must not overlap, and another can lie in between after a trigger or a change of the schedule.
        if let [(only, bytes)] = &self.store.scan(&previous, Some(&key), 2)?[..]
            && *only == previous
            && let earlier = decode::<StartedTimes>(only, bytes)?
            && earlier.cron == own.cron
        {
            self.store.delete(&previous);
            own.first_ms = earlier.first_ms;
        }
        self.store_started(name, &own);
        Ok(true)
    }

    /// Makes room for a time inside a range that is not one of its own.
    fn split_started(&mut self, name: &Address, range: &StartedTimes, time_ms: u64) {
        let schedule = range.schedule(self.time_zones());
        let before = StartedTimes {
            last_ms: schedule
                .last_until(time_ms)
                .unwrap_or(0)
                .max(range.first_ms),
            ..range.clone()
        };
        let after = StartedTimes {
            first_ms: schedule
                .next_after(time_ms)
                .unwrap_or(u64::MAX)
                .min(range.last_ms),
            ..range.clone()
        };
        self.store_started(name, &before);
        self.store_started(name, &after);
    }

    fn store_started(&mut self, name: &Address, range: &StartedTimes) {
        let key = keys::started_times(name, range.last_ms);
        self.meta.link(keys::SCHEDULED, &key);
        self.store.put(&key, keys::encode_record(range));
    }
}

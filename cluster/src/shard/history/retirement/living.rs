//! Removes the history, output and replies of a living actor once they are older than its `retention`.
//!
//! Time is divided into windows of half that period. A window in which the actor has changed ends with a checkpoint, and
//! is removed two windows later. Data therefore stays for one to one and a half periods, and a replay can start at the
//! oldest step. An actor that has nothing left to remove has no timer.

use transport::Address;

use super::RETIRED_PER_JOB;
use crate::engine::WorkerFacts;
use crate::keys::{self, decode};
use crate::record::{InstanceRecord, InstanceStatus, OutputRecord};
use crate::shard::history::recording::remove_oldest_step;
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{Records, Routing, ShardError, Workers};

/// The shortest window. A checkpoint copies the whole heap, and a client needs time to fetch its reply.
const WINDOW_MS_MIN: u64 = 30_000;

/// The current window of an actor.
#[derive(Clone, Copy)]
struct Window {
    end_ms: u64,
    /// The time before which data has expired.
    expired_before_ms: u64,
}

impl Records {
    fn window(&self, record: &InstanceRecord, facts: &WorkerFacts) -> Option<Window> {
        let expires = facts.expires_history && self.semantics.expires_history();
        let retention_ms = facts.retention_ms.filter(|_| expires)?;
        let length_ms = retention_ms.div_ceil(2).max(WINDOW_MS_MIN);
        // The offset keeps the actors of a worker from ending their windows all at once.
        let offset_ms = record.slot.wrapping_mul(0x9e37_79b9_7f4a_7c15) % length_ms;
        let elapsed_ms = self.now_ms.saturating_add(offset_ms) % length_ms;
        let end_ms = self.now_ms.saturating_add(length_ms - elapsed_ms);
        Some(Window {
            end_ms,
            expired_before_ms: end_ms.saturating_sub(length_ms.saturating_mul(3)),
        })
    }

    /// Removes up to `most` expired steps, output values and replies, and returns their number.
    fn remove_expired(
        &mut self,
        record: &mut InstanceRecord,
        before_ms: u64,
        most: u64,
    ) -> Result<u64, ShardError> {
        let mut removed = 0;
        while removed < most && self.has_expired_step(record, before_ms)? {
            self.remove_reply_of_oldest_step(record)?;
            remove_oldest_step(&mut *self.store, &mut self.meta, record)?;
            removed += 1;
        }
        if removed > 0 {
            self.remove_leading_frame(record);
        }
        while removed < most && self.has_expired_output(record, before_ms)? {
            self.remove_oldest_output(record, true, before_ms)?;
            removed += 1;
        }
        if removed < most {
            removed += self.remove_replies(record, before_ms.saturating_sub(1), most - removed)?;
        }
        Ok(removed)
    }

    /// A checkpoint has the state until the next step, and so expires with that step.
    fn has_expired_step(
        &self,
        record: &InstanceRecord,
        before_ms: u64,
    ) -> Result<bool, ShardError> {
        let step = match self.stored_step(record, record.history_first)? {
            Some(oldest) if oldest.is_checkpoint() => {
                self.stored_step(record, record.history_first + 1)?
            }
            oldest => oldest,
        };
        Ok(step.is_some_and(|step| step.time_ms < before_ms))
    }

    fn has_expired_output(
        &self,
        record: &InstanceRecord,
        before_ms: u64,
    ) -> Result<bool, ShardError> {
        let key = keys::output(record.slot, record.output.first);
        let Some(bytes) = self.store.get(&key)? else {
            return Ok(false);
        };
        Ok(decode::<OutputRecord>(&key, &bytes)?.time_ms < before_ms)
    }
}

impl Routing {
    /// Returns `None` if nothing may expire now. The fix of a suspended actor may need its history, and its next turn
    /// sets the timer again.
    fn expiring_window(&mut self, record: &InstanceRecord) -> Result<Option<Window>, ShardError> {
        if record.status != InstanceStatus::Running || record.backoff_until_ms.is_some() {
            return Ok(None);
        }
        let program = self.installed(record.program)?.ok();
        let facts = program.and_then(|program| program.worker(&record.worker));
        Ok(facts.and_then(|facts| self.records.window(record, &facts)))
    }
}

impl Workers {
    /// Sets the timer for the end of the current window, if the worker's history expires. Call it for every step.
    pub(in crate::shard) fn set_history_timer(
        &mut self,
        record: &InstanceRecord,
        facts: &WorkerFacts,
    ) {
        if let Some(window) = self.routing.records.window(record, facts) {
            self.set_window_timer(record, window);
        }
    }

    fn set_window_timer(&mut self, record: &InstanceRecord, window: Window) {
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::History,
            record.slot,
            0,
            window.end_ms,
            &record.address,
        );
    }

    /// Adds a checkpoint if the actor has changed since the last one, and begins to remove the expired data.
    pub(in crate::shard) fn end_history_window(
        &mut self,
        address: &Address,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let record = &instance.record;
        if self.routing.expiring_window(record)?.is_some() {
            let last = self.routing.records.stored_step(record, record.step)?;
            if !last.is_some_and(|step| step.is_checkpoint()) {
                self.routing.add_checkpoint(&mut instance)?;
            }
        }
        self.cache.put(handle, instance);
        self.expire_history(address)
    }

    /// Removes a bounded part of the expired data, and arranges for the rest.
    pub(in crate::shard) fn expire_history(&mut self, address: &Address) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        if let Some(window) = self.routing.expiring_window(&instance.record)? {
            let (records, record) = (&mut self.routing.records, &mut *instance.record);
            let removed =
                records.remove_expired(record, window.expired_before_ms, RETIRED_PER_JOB)?;
            if removed == RETIRED_PER_JOB {
                self.routing.push(Job::ExpireHistory(address.clone()));
            } else if record.history_first < record.step || !record.output.is_empty() {
                self.set_window_timer(record, window);
            }
        }
        self.cache.put(handle, instance);
        Ok(())
    }
}

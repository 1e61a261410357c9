//! Removes the history, output, replies and record of an ended run when its retention expires or it is erased.
//!
//! One job removes a bounded part. If the instance is running again, only the steps of expired runs are removed. A
//! failed daemon is retained with its state, and a run with unresolved side effects is retained whole.

mod living;
mod replies;

use transport::Address;

use crate::entries::outcome::Erased;
use crate::keys::{self, step};
use crate::record::{InstanceRecord, InstanceStatus, LabelsRecord, OutputRecord};
use crate::shard::history::recording::remove_oldest_step;
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{Records, ShardError, Workers};

/// The maximum number of history steps and output values that one job removes.
const RETIRED_PER_JOB: u64 = 256;

/// How long the removal of an instance is postponed while its mailbox has messages.
const POSTPONED_MS: u64 = 60 * 60 * 1000;

impl Workers {
    /// Sets the retention timer of the instance's run, if that has ended.
    pub(in crate::shard) fn set_retention_timer(
        &mut self,
        instance: &Instance,
    ) -> Result<(), ShardError> {
        let Some(ended_ms) = instance.record.ended_ms else {
            return Ok(());
        };
        let facts = self
            .routing
            .program_of(instance)?
            .worker(&instance.record.worker);
        let retention_ms = facts.and_then(|facts| facts.retention_ms);
        let due_ms =
            ended_ms.saturating_add(retention_ms.unwrap_or(self.routing.records.limits.ended_ms));
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::Retire,
            instance.record.slot,
            ended_ms,
            due_ms,
            &instance.record.address,
        );
        Ok(())
    }

    /// Removes the data of the instance's runs that ended by `ended_ms`.
    pub(crate) fn retire(&mut self, address: &Address, ended_ms: u64) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let is_explicit = self.routing.has_own_retention(&instance.record)?;
        let record = &mut *instance.record;
        let ended = record.status != InstanceStatus::Running && record.ended_ms == Some(ended_ms);
        if ended && self.routing.records.awaits_decision(record)? {
            // Dismissing the problem sets the timer again.
            self.cache.put(handle, instance);
            return Ok(());
        }
        let mut budget = RETIRED_PER_JOB;
        while budget > 0 && (ended || self.routing.records.oldest_step_ended(record, ended_ms)?) {
            if record.history_first > record.step {
                break;
            }
            if is_explicit {
                self.routing.records.remove_reply_of_oldest_step(record)?;
            }
            remove_oldest_step(
                &mut *self.routing.records.store,
                &mut self.routing.records.meta,
                record,
            )?;
            budget -= 1;
        }
        let records = &mut self.routing.records;
        while budget > 0 && records.remove_oldest_output(record, ended, ended_ms)? {
            budget -= 1;
        }
        if budget > 0 && records.semantics.prunes_replies() {
            budget -= records.remove_replies(record, ended_ms, budget)?;
        }
        if budget == 0 {
            let instance_address = record.address.clone();
            self.cache.put(handle, instance);
            self.routing.push(Job::Retire {
                instance: instance_address,
                ended_ms,
            });
        } else if ended && record.mailbox.waiting > 0 && records.semantics.deletes_actors() {
            // A pause or a backlog has kept these messages from starting the next run.
            let due_ms = records.now_ms.saturating_add(POSTPONED_MS);
            self.timers.set(
                &mut *records.store,
                TimerKind::Retire,
                record.slot,
                ended_ms,
                due_ms,
                address,
            );
            self.cache.put(handle, instance);
        } else if ended && !self.routing.keeps_state(&instance)? {
            self.routing.remember_ending(&instance.record)?;
            self.remove_instance(handle, &instance)?;
        } else {
            self.cache.put(handle, instance);
        }
        Ok(())
    }

    /// Removes a bounded part of the data of an instance that is not running, and its record once nothing else is left.
    /// Returns whether the instance is gone.
    pub(in crate::shard) fn erase_some(
        &mut self,
        address: &Address,
        erased: &mut Erased,
    ) -> Result<bool, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(true);
        };
        let (records, record) = (&mut self.routing.records, &mut *instance.record);
        let mut budget = RETIRED_PER_JOB;
        while budget > 0 && record.history_first <= record.step {
            records.remove_reply_of_oldest_step(record)?;
            remove_oldest_step(&mut *records.store, &mut records.meta, record)?;
            erased.steps += 1;
            budget -= 1;
        }
        while budget > 0 && records.remove_oldest_output(record, true, records.now_ms)? {
            erased.outputs += 1;
            budget -= 1;
        }
        if budget > 0 {
            budget -= records.remove_replies(record, records.now_ms, budget)?;
        }
        if budget > 0 && !records.remove_tables(record.slot, |_| true)? {
            budget = 0;
        }
        match budget {
            0 => self.cache.put(handle, instance),
            _ => self.remove_instance(handle, &instance)?,
        }
        Ok(budget > 0)
    }

    /// Removes a bounded part of the output of an instance's earlier runs. Returns whether none is left.
    pub(in crate::shard) fn erase_earlier_output(
        &mut self,
        address: &Address,
        slot: u64,
    ) -> Result<bool, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(true);
        };
        let (records, record) = (&mut self.routing.records, &mut *instance.record);
        let mut budget = RETIRED_PER_JOB;
        while budget > 0
            && record.slot == slot
            && records.remove_oldest_output(record, false, records.now_ms)?
        {
            budget -= 1;
        }
        self.cache.put(handle, instance);
        Ok(budget > 0)
    }

    fn remove_instance(
        &mut self,
        handle: CacheHandle,
        instance: &Instance,
    ) -> Result<(), ShardError> {
        self.routing.end_round(&instance.record)?;
        self.routing.remove_all_tables(instance.record.slot)?;
        if self.routing.is_indexed_function(&instance.record)? {
            self.routing.records.unindex_sources(instance.record.slot)?;
        }
        let (records, record) = (&mut self.routing.records, &instance.record);
        records.set_labels(record, &LabelsRecord::default())?;
        records.remove_incidents(record, |_| true)?;
        records.prevent_revival(record);
        self.cache
            .remove(handle, instance, records, &mut self.counts);
        self.notify_removed(&record.address, &record.cause)
    }
}

impl Records {
    /// Removes the oldest output value if it has expired. `is_last` means that the instance has not run again since.
    fn remove_oldest_output(
        &mut self,
        record: &mut InstanceRecord,
        is_last: bool,
        ended_ms: u64,
    ) -> Result<bool, ShardError> {
        if record.output.is_empty() || !(is_last || self.semantics.prunes_replies()) {
            return Ok(false);
        }
        let key = keys::output(record.slot, record.output.first);
        if self.semantics.prunes_replies()
            && let Some(bytes) = self.store.get(&key)?
        {
            let output: OutputRecord = keys::decode(&key, &bytes)?;
            if !is_last && (output.run == record.run || output.time_ms > ended_ms) {
                return Ok(false);
            }
            self.store.delete(&keys::message(output.stamp.id));
        }
        self.store.delete(&key);
        record.output.first += 1;
        Ok(true)
    }

    /// Returns whether the oldest step belongs to an earlier run that ended by `ended_ms`.
    pub(in crate::shard) fn oldest_step_ended(
        &self,
        record: &InstanceRecord,
        ended_ms: u64,
    ) -> Result<bool, ShardError> {
        let key = keys::history(record.slot, record.history_first);
        let Some(bytes) = self.store.get(&key)? else {
            return Ok(false);
        };
        let (oldest, _) = step(&key, &bytes)?;
        Ok(oldest.run != record.run && oldest.time_ms <= ended_ms)
    }
}

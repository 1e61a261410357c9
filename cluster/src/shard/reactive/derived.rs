//! Erases the values that reactive functions have derived from an erased instance.
//!
//! A function's history outlives its subscriptions, so an index has every source that it has ever read. An affected
//! function starts again without its history, or is removed if it has ended. That is an erasure too, which reaches the
//! functions that have read this one.

use transport::{Address, HybridTime};

use crate::address::DEFAULT_KEY;
use crate::entries::outcome::{Erased, ErasedSteps};
use crate::keys::{self, decode, erasures, number_of};
use crate::message::{ErasureNotice, Parcel};
use crate::record::{AddressHash, DerivedRecord, ErasureScope, InstanceRecord, InstanceStatus};
use crate::shard::state::queue::Job;
use crate::shard::{Records, Routing, ShardError, Workers, scan_range};
use crate::store::prefix_end;

/// The maximum number of functions that one job starts again.
const FUNCTIONS_PER_JOB: usize = 16;

impl Routing {
    /// Returns whether the sources of an instance are indexed.
    pub(in crate::shard) fn is_indexed_function(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<bool, ShardError> {
        if !self.records.semantics.erases_everywhere() {
            return Ok(false);
        }
        let program = self.installed(record.program)?.ok();
        let facts = program.and_then(|program| program.worker(&record.worker));
        Ok(facts.is_some_and(|facts| facts.reactive))
    }

    /// Records that an instance reads `source`, if it is a function that has not read it before.
    pub(super) fn index_source(
        &mut self,
        record: &InstanceRecord,
        source: &Address,
        since: HybridTime,
    ) -> Result<(), ShardError> {
        if !self.is_indexed_function(record)? {
            return Ok(());
        }
        let Ok(source) = source.with_key(source.key().unwrap_or(DEFAULT_KEY)) else {
            return Ok(());
        };
        let source = AddressHash::of(&self.programs.stored(source));
        let store = &mut *self.records.store;
        let key = erasures::function(source, record.slot);
        if store.get(&key)?.is_none() {
            let function = record.address.clone();
            store.put(
                &key,
                keys::encode_record(&DerivedRecord { function, since }),
            );
            let key = erasures::source(record.slot, source);
            store.put(&key, keys::encode_record(&source));
        }
        Ok(())
    }
}

impl Records {
    /// Removes a function from the index.
    pub(in crate::shard) fn unindex_sources(&mut self, slot: u64) -> Result<(), ShardError> {
        let until = erasures::sources_of(slot + 1);
        for (key, bytes) in scan_range(&*self.store, erasures::sources_of(slot), &until)? {
            let source = decode(&key, &bytes)?;
            self.store.delete(&erasures::function(source, slot));
            self.store.delete(&key);
        }
        Ok(())
    }
}

impl Workers {
    /// Erases a page of the functions that have read an erased instance, and queues the rest.
    pub(in crate::shard) fn erase_derived(
        &mut self,
        mut notice: ErasureNotice,
    ) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        records.mark_erasure();
        if notice.is_removed && notice.from_slot == 0 {
            records.note_erased_sender(&notice)?;
        }
        let source = AddressHash::of(&notice.erased);
        let from = erasures::function(source, notice.from_slot);
        let until = prefix_end(&erasures::functions_of(source));
        let page = records
            .store
            .scan(&from, until.as_deref(), FUNCTIONS_PER_JOB)?;
        for (key, bytes) in &page {
            let derived: DerivedRecord = decode(key, bytes)?;
            let is_cycle = notice.path.contains(&AddressHash::of(&derived.function).0);
            // A subscription with a later time has reached the source after its erasure.
            if derived.since < notice.stamp.time && !is_cycle {
                self.erase_function(&derived.function, &notice)?;
            }
            notice.from_slot = number_of(key)? + 1;
        }
        if page.len() == FUNCTIONS_PER_JOB {
            self.routing.push(Job::Parcel(Parcel::Erasure(notice)));
        }
        Ok(())
    }

    fn erase_function(
        &mut self,
        function: &Address,
        cause: &ErasureNotice,
    ) -> Result<(), ShardError> {
        let Some((handle, instance)) = self.take(function)? else {
            return Ok(());
        };
        let record = &instance.record;
        // A deploy may have given the name to a worker, whose runs must stay.
        if !self.routing.is_indexed_function(record)? {
            self.cache.put(handle, instance);
            return Ok(());
        }
        let steps = ErasedSteps {
            slot: record.slot,
            last: record.step,
        };
        self.routing.records.unindex_sources(record.slot)?;
        if record.status == InstanceStatus::Running {
            let program = record.program;
            self.restart_in(handle, instance, program)?;
        } else {
            self.cache.put(handle, instance);
        }
        self.remove_function_data(function.clone(), steps)?;
        self.routing
            .announce_erasure((function, ErasureScope::History), &cause.stamp, &cause.path)
    }

    /// Removes a page of a function's output and steps, and queues the rest. Without a later run, the whole function goes.
    pub(in crate::shard) fn remove_function_data(
        &mut self,
        function: Address,
        steps: ErasedSteps,
    ) -> Result<(), ShardError> {
        let found = self.take(&function)?;
        let has_no_later_run = found.as_ref().is_some_and(|(_, instance)| {
            let record = &instance.record;
            record.slot == steps.slot
                && record.step == steps.last
                && record.status != InstanceStatus::Running
        });
        self.put_back(found);
        let is_done = if has_no_later_run {
            self.erase_some(&function, &mut Erased::default())?
        } else {
            // A function's output has its results.
            self.erase_earlier_output(&function, steps.slot)?
                && self.erase_steps(&function, steps, &mut Erased::default())?
        };
        self.routing.records.mark_erasure();
        if !is_done {
            self.routing.push(Job::EraseFunction { function, steps });
        }
        Ok(())
    }
}

//! Records and announces erasures, and removes the history of instances that outlive one.

use transport::{Address, ShardId, Stamp};

use super::recording::remove_oldest_step;
use crate::entries::outcome::{Erased, ErasedSteps};
use crate::keys::{self, erasures};
use crate::message::{ErasureNotice, Message, Parcel};
use crate::record::{AddressHash, ErasureMark, ErasureRecord, ErasureScope, InstanceStatus};
use crate::shard::state::queue::Job;
use crate::shard::state::rounds::Work;
use crate::shard::{Records, Routing, ShardError, Workers};

/// The maximum number of history steps that one command or job removes.
const STEPS_PER_PAGE: u64 = 256;

impl Records {
    /// Makes the nodes of this shard wipe the deleted data from their files.
    pub(in crate::shard) fn mark_erasure(&mut self) {
        let mark = ErasureMark {
            time_ms: self.now_ms,
            sequence: self.tick().packed(),
        };
        self.store.put(&erasures::MARK, keys::encode_record(&mark));
    }

    /// Notes the erasure of an instance whose messages may still wait in this shard. They are its last work, so they stay.
    pub(in crate::shard) fn note_erased_sender(
        &mut self,
        notice: &ErasureNotice,
    ) -> Result<(), ShardError> {
        for family in [keys::REQUEST, keys::MAILBOX] {
            if !self
                .store
                .scan(&[family], Some(&[family + 1]), 1)?
                .is_empty()
            {
                return self.set_round(Work::Erasure(&notice.erased), notice.stamp.time.packed());
            }
        }
        Ok(())
    }

    /// Returns whether the sender of a message has been erased since, so that no dead letter may keep it.
    pub(super) fn has_erased_sender(&self, message: &Message) -> Result<bool, ShardError> {
        let Some(sender) = message
            .from
            .as_ref()
            .filter(|_| self.semantics.erases_everywhere())
        else {
            return Ok(false);
        };
        Ok(message.stamp.time.packed() < self.round(Work::Erasure(sender))?)
    }

    /// Adds an erasure to the list that a restore repeats.
    pub(in crate::shard) fn list_erasure(&mut self, erasure: &ErasureRecord) {
        let bytes = keys::encode_record(erasure);
        self.meta.link(keys::META, &bytes);
        self.store.put(&erasures::listed(erasure), bytes);
    }
}

impl Routing {
    /// Notifies all shards, because any of them may have a function that has read the instance, or its messages in a
    /// log. `path` is that of the notice that has caused this erasure.
    pub(in crate::shard) fn announce_erasure(
        &mut self,
        (erased, scope): (&Address, ErasureScope),
        cause: &Stamp,
        path: &[[u8; 16]],
    ) -> Result<(), ShardError> {
        let identity = self.records.identity;
        for shard in (0..identity.shard_count).map(ShardId) {
            let parcel = Parcel::Erasure(ErasureNotice {
                stamp: self.records.own_stamp(Some(cause)),
                erased: erased.clone(),
                is_removed: scope == ErasureScope::Instance,
                path: [path, &[AddressHash::of(erased).0]].concat(),
                from_slot: 0,
            });
            if shard == identity.shard {
                self.push(Job::Parcel(parcel));
            } else {
                self.send_to(shard, parcel)?;
            }
        }
        Ok(())
    }
}

impl Workers {
    /// Makes an instance independent of its history, and returns the steps that can now be removed.
    pub(in crate::shard) fn detach_history(
        &mut self,
        address: &Address,
    ) -> Result<Option<ErasedSteps>, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(None);
        };
        let steps = ErasedSteps {
            slot: instance.record.slot,
            last: instance.record.step,
        };
        self.routing
            .records
            .erase_incident_messages(&instance.record)?;
        if instance.record.status == InstanceStatus::Running {
            self.routing.add_checkpoint(&mut instance)?;
        }
        self.cache.put(handle, instance);
        Ok(Some(steps))
    }

    /// Removes a page of the steps, with their frames. Returns whether none is left.
    pub(in crate::shard) fn erase_steps(
        &mut self,
        address: &Address,
        steps: ErasedSteps,
        erased: &mut Erased,
    ) -> Result<bool, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(true);
        };
        let mut is_done = true;
        if instance.record.slot == steps.slot {
            let (records, record) = (&mut self.routing.records, &mut *instance.record);
            let last = steps.last.min(record.history_first + STEPS_PER_PAGE - 1);
            while record.history_first <= last {
                remove_oldest_step(&mut *records.store, &mut records.meta, record)?;
                erased.steps += 1;
            }
            records.remove_leading_frame(record);
            // A retired table has rows that the actor has deleted.
            let is_retired =
                |it: &crate::tables::Listing| matches!(it, crate::tables::Listing::Retired { .. });
            is_done = record.history_first > steps.last
                && records.remove_tables(record.slot, is_retired)?;
        }
        self.cache.put(handle, instance);
        Ok(is_done)
    }
}

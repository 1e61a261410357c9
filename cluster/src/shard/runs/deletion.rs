//! Separates an actor that has deleted itself from the next one with its key.
//!
//! The deletion completes the run, so `first_messages` passes the mailbox on, and `retirement` frees the storage.

use std::collections::BTreeSet;

use vm::CallId;

use crate::message::{Body, Message, ProgramId};
use crate::record::{InstanceRecord, MessageFate};
use crate::shard::state::cache::Instance;
use crate::shard::state::rounds::Work;
use crate::shard::turns::causes::in_round;
use crate::shard::{Records, Routing, ShardError};

impl Records {
    /// Prepares the next run, while the deleted one is still loaded.
    pub(super) fn note_deletion(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        // Only due times have causes that the next run could repeat.
        if instance.view().has_used_schedules() {
            let work = Work::Run(&instance.record.address);
            let round = self.round(work)?;
            self.set_round(work, round + 1)?;
        }
        self.drop_cancelled_calls(instance)
    }

    /// Removes the queued calls that have been cancelled, which the next run would not know.
    fn drop_cancelled_calls(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        let cancelled: BTreeSet<CallId> = instance.view().cancelled_calls().into_iter().collect();
        if cancelled.is_empty() {
            return Ok(());
        }
        instance.record.mailbox.offered = instance.record.mailbox.first;
        while let Some((number, message)) = self.mailbox_take(instance)? {
            if message
                .intent
                .call_id()
                .is_some_and(|call| cancelled.contains(&call))
            {
                self.note_message(&message, MessageFate::Late);
            } else {
                self.mailbox_return(instance, number, &message);
            }
            instance.record.mailbox.offered = number + 1;
        }
        Ok(())
    }
}

impl Routing {
    /// Returns whether a message that an instance has sent to itself is from `runtime/api/schedules.ts`. A retried dead
    /// letter is not.
    fn is_from_schedule(
        &mut self,
        body: &Body,
        program: ProgramId,
        worker: &str,
    ) -> Result<bool, ShardError> {
        if !self.records.semantics.deletes_actors()
            || !self
                .program(program)?
                .is_some_and(|it| it.rules_of(worker).has_workflows())
        {
            return Ok(false);
        }
        let message = body.data().unwrap_or_default();
        Ok(message
            .property("schedule")
            .is_some_and(|it| it.as_array().is_some()))
    }

    /// Withdraws a due time whose actor is gone, because it would create an empty one. Returns false for other messages.
    pub(super) fn withdraw_orphaned_time(
        &mut self,
        message: &Message,
        program: ProgramId,
    ) -> Result<bool, ShardError> {
        let is_due_time = message.from.as_ref() == Some(&message.to)
            && self.is_from_schedule(&message.body, program, message.to.name())?;
        if is_due_time {
            self.records.note_message(message, MessageFate::Withdrawn);
        }
        Ok(is_due_time)
    }

    /// Gives a due time other idempotency keys than the same time had before a deletion.
    pub(in crate::shard) fn separate_due_time(
        &mut self,
        record: &InstanceRecord,
        body: &mut Body,
    ) -> Result<(), ShardError> {
        if let Some(first) = body.cause()
            && self.is_from_schedule(body, record.program, &record.worker)?
        {
            let round = self.records.hold_round(Work::Run(&record.address))?;
            body.set_cause(in_round(first, round));
        }
        Ok(())
    }
}

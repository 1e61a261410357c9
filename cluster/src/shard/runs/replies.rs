//! Delivers a reply to the instance that made the call.
//!
//! A reply bypasses the mailbox and never starts a run. If its turn fails, the worker is back at its call, so the reply
//! is delivered again after the backoff.

mod child_calls;
mod limiters;
mod retried_calls;
mod unanswered;

use transport::Address;
use vm::{CallId, Data, Intent};

use crate::address::is_limiter;
use crate::codes;
use crate::message::Message;
use crate::record::{Failure, InstanceRecord, InstanceStatus, MessageFate};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{ShardError, Workers};

impl Workers {
    /// Delivers a reply to the caller, or holds it while the caller is paused or backing off.
    pub(crate) fn deliver_reply(
        &mut self,
        call: CallId,
        mut message: Message,
    ) -> Result<(), ShardError> {
        if call.is_one_way() {
            self.routing
                .records
                .note_message(&message, MessageFate::Late);
            return Ok(());
        }
        let is_from_limiter = message.from.as_ref().is_some_and(is_limiter);
        if is_from_limiter && !self.awaits_slot(&message.to, call)? {
            // The run that was granted this slot has ended or was lost in a shard recovery, so release the slot.
            self.routing
                .records
                .note_message(&message, MessageFate::Late);
            return self.routing.release_unused_slot(call, message);
        }
        let Some((handle, mut instance)) = self.take(&message.to)? else {
            let cause = Failure::new(
                codes::UNKNOWN_INSTANCE,
                format!("there is no instance {}", message.to),
            );
            return self.routing.records.dead_letter(message, cause, None);
        };
        if instance.record.status != InstanceStatus::Running {
            let status = instance.record.status;
            self.cache.put(handle, instance);
            return self.reject_after_end(message, status);
        }
        if let Some(error) = self.routing.refusal_by(&instance, &message)? {
            message.body = error.to_body();
        }
        self.routing.load_for_input(&mut instance)?;
        if !instance.record.holds_inputs() {
            let failure = self
                .routing
                .records
                .is_retryable_failure(call, &message)
                .then(|| message.clone());
            self.turn(handle, instance, &TurnTrigger::message(message))?;
            return failure.map_or(Ok(()), |failure| self.announce_retry(call, failure));
        }
        let waits = instance.view().awaits(call);
        let is_first = !instance
            .record
            .retry_replies
            .iter()
            .any(|kept| kept.intent == message.intent);
        if (waits || message.body.returned().is_some()) && is_first {
            self.routing
                .records
                .note_message(&message, MessageFate::Waiting);
            instance.record.retry_replies.push(message);
        } else {
            self.routing.records.emit_late(&message.to, &message.body);
            self.routing
                .records
                .note_message(&message, MessageFate::Late);
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    fn reject_after_end(
        &mut self,
        message: Message,
        status: InstanceStatus,
    ) -> Result<(), ShardError> {
        if message.body.returned().is_some() {
            return self.routing.abandon_returned(message);
        }
        // An error reply to an ended run is of no use. Before version 3 it became a dead letter.
        let semantics = self.routing.records.semantics;
        if semantics.reports_missing_replies() && matches!(message.body.data(), Ok(Data::Error(_)))
            || semantics.drops_late_stream_ends() && ends_stream(&message)
        {
            self.routing
                .records
                .note_message(&message, MessageFate::Late);
            return Ok(());
        }
        let cause = Failure::new(
            codes::ENDED,
            format!(
                "{} is {}, and a reply does not start it again",
                message.to,
                status.as_str()
            ),
        );
        self.routing.records.dead_letter(message, cause, None)
    }

    /// Delivers a source's value to a reader. While the reader is paused or backing off, only the latest value is held.
    pub(crate) fn deliver_update(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        message: Message,
    ) -> Result<(), ShardError> {
        self.routing.load_for_input(&mut instance)?;
        if !instance.record.holds_inputs() {
            return self.turn(handle, instance, &TurnTrigger::message(message));
        }
        self.routing
            .records
            .note_message(&message, MessageFate::Waiting);
        let watch = |intent: Intent| match intent {
            Intent::Emit(watch, _) => Some(watch),
            _ => None,
        };
        let new = watch(message.intent);
        let kept = &mut instance.record.retry_replies;
        kept.retain(|kept| watch(kept.intent).is_none() || watch(kept.intent) != new);
        kept.push(message);
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Delivers replies that were held during a backoff or pause. If a turn fails, the remaining ones are held again.
    pub(crate) fn redeliver(&mut self, replies: Vec<Message>) -> Result<(), ShardError> {
        for message in replies {
            self.deliver(message)?;
        }
        Ok(())
    }

    /// Holds a reply whose turn failed until the backoff ends.
    pub(crate) fn hold_reply(record: &mut InstanceRecord, trigger: &TurnTrigger) {
        let address: Address = record.address.clone();
        record.retry_replies.extend(trigger.as_message(&address));
    }
}

/// Returns whether a reply only says that a streamed response has ended. A reader that has seen the last event does not
/// wait for it.
fn ends_stream(message: &Message) -> bool {
    let is_http = |from: &Address| from.name() == "Http" && from.key().is_none();
    let has_no_body = |reply: Data| {
        ["body", "base64"]
            .iter()
            .all(|name| reply.property(name).is_none())
    };
    message.from.as_ref().is_some_and(is_http) && message.body.data().is_ok_and(has_no_body)
}

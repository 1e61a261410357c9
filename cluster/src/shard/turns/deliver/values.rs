//! Refuses a message that its receiver would misread: one whose [tagged values](vm::data::tagged) it cannot get, or a
//! call that only a workflow understands.

use vm::reserved::{RESULT, START};
use vm::{Intent, Semantics};

use super::argument_of;
use crate::engine::WorkerFacts;
use crate::entries::dispatch::ServiceError;
use crate::message::{Message, Parcel};
use crate::record::{Failure, MessageFate};
use crate::shard::state::cache::Instance;
use crate::shard::{Routing, ShardError};

/// Returns the error for a message that its receiver cannot get.
pub(crate) fn refusal(message: &Message, preserves_values: bool) -> Option<ServiceError> {
    let refusal = message.body.tagged()?.refusal(preserves_values)?;
    let reason = format!("cannot deliver the value to {}: {refusal}", message.to);
    // A status tells the caller that its request had no effect, which is not true if only the reply is refused.
    let status = (!matches!(message.intent, Intent::Reply(_))).then_some(422);
    Some(ServiceError {
        status,
        ..ServiceError::new(vm::codes::NOT_A_MESSAGE.code, reason, false)
    })
}

/// Returns the error for `start` or `resultOf` with a command tree, which would run without its input.
pub(crate) fn refusal_by_tree(
    message: &Message,
    facts: WorkerFacts,
    semantics: Semantics,
) -> Option<ServiceError> {
    let is_for_workflow = |kind| argument_of(message, kind).is_some();
    let is_refused = facts.is_tree
        && semantics.follows_tree_rules()
        && message.from.is_some()
        && message.intent.call_id().is_some()
        && [START, RESULT].into_iter().any(is_for_workflow);
    is_refused.then(|| {
        let reason = format!(
            "{} is a command tree, and `start` and `resultOf` need a workflow; use `spawn`, or `call` with its name",
            message.to.name()
        );
        ServiceError {
            status: Some(422),
            ..ServiceError::new(vm::codes::NOT_A_MESSAGE.code, reason, false)
        }
    })
}

impl Routing {
    /// Like [`refusal`], for a message to a running instance.
    pub(crate) fn refusal_by(
        &mut self,
        instance: &Instance,
        message: &Message,
    ) -> Result<Option<ServiceError>, ShardError> {
        let is_call = message.intent.call_id().is_some();
        if message.from.is_none() || !is_call && message.body.tagged().is_none() {
            return Ok(None);
        }
        let facts = self.program_of(instance)?.worker(&instance.record.worker);
        let by_tree = facts.and_then(|it| refusal_by_tree(message, it, self.records.semantics));
        Ok(by_tree.or_else(|| refusal(message, facts.is_some_and(|it| it.preserves_values))))
    }

    /// Fails the call of a refused message, or makes the message a dead letter.
    pub(crate) fn refuse(
        &mut self,
        message: Message,
        error: &ServiceError,
    ) -> Result<(), ShardError> {
        let Some((call, caller)) = message.intent.call_id().zip(message.from.clone()) else {
            return self.records.dead_letter(
                message,
                Failure::new(&error.code, error.message.clone()),
                None,
            );
        };
        let stamp = self.records.own_stamp(Some(&message.stamp));
        self.records.note_message(
            &message,
            MessageFate::Acknowledged {
                answer: Some(stamp.id),
            },
        );
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(message.to),
            to: caller,
            program: None,
            hops: message.hops + 1,
            body: error.to_body(),
            intent: Intent::Reply(call),
        }))
    }
}

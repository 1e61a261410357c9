//! Returns a call that no method can take, suspends its caller, and sends it again after a resume.
//!
//! The call travels back as its own reply, which the caller holds. Its script keeps waiting, and sees nothing.

use vm::codes::NO_HANDLER;
use vm::{CallId, Data, Intent};

use crate::entries::action::Action;
use crate::message::{Body, Message, Parcel};
use crate::record::{Failure, InstanceRecord, MessageFate};
use crate::shard::state::cache::Instance;
use crate::shard::turns::called_bugs::{refusal, substitute};
use crate::shard::{Routing, ShardError};

const ADVICE: &str =
    "the call was not performed; deploy a version that accepts it, for example with `formerly`";

impl Routing {
    /// Sends a message back to its sender.
    fn reverse(
        &mut self,
        message: Message,
        intent: Intent,
        reason: Option<String>,
    ) -> Result<(), ShardError> {
        let stamp = self.records.own_stamp(Some(&message.stamp));
        self.records.note_message(
            &message,
            MessageFate::Acknowledged {
                answer: Some(stamp.id),
            },
        );
        let Some(to) = message.from else {
            return Ok(());
        };
        let mut body = message.body;
        body.set_returned(reason);
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(message.to),
            to,
            body,
            intent,
        )))
    }

    /// Returns a call to the worker that awaits it. Any other message becomes a dead letter.
    pub(super) fn return_call(
        &mut self,
        receiver: &InstanceRecord,
        message: Message,
        reason: String,
    ) -> Result<(), ShardError> {
        if let Intent::Call(call) = message.intent.without_started_run()
            && call.run != CallId::CLIENT.run
            && !call.is_one_way()
            && message.from.is_some()
        {
            return self.reverse(message, Intent::Reply(call), Some(reason));
        }
        let failure = Failure::new(
            NO_HANDLER.code,
            format!("{reason}; {ADVICE}, and retry the dead letter"),
        );
        self.records.add_handler_error(receiver, &failure)?;
        self.records.actions.push(Action::Replied(message.stamp.id));
        self.records.dead_letter(message, failure, None)
    }

    /// Makes a returned call that nothing awaits a one-way message, so that it is kept as a dead letter.
    pub(in crate::shard) fn abandon_returned(&mut self, reply: Message) -> Result<(), ShardError> {
        self.reverse(reply, Intent::Send, None)
    }

    pub(super) fn suspend_caller(
        &mut self,
        instance: &mut Instance,
        reply: Message,
    ) -> Result<(), ShardError> {
        if !matches!(reply.intent, Intent::Reply(call) if instance.view().awaits(call)) {
            return self.abandon_returned(reply);
        }
        let reason = reply.body.returned().unwrap_or_default();
        let failure = Failure::new(
            NO_HANDLER.code,
            format!(
                "{reason}; {ADVICE}, and resume the run, with `--keep-program` if it cannot migrate"
            ),
        );
        self.records.note_message(&reply, MessageFate::Waiting);
        instance.record.retry_replies.insert(0, reply);
        self.records.mark_suspended(instance, failure);
        Ok(())
    }

    /// Sends the returned calls of a suspended run again. If one has suspended it, that one uses up the decision.
    pub(in crate::shard) fn resend_returned(
        &mut self,
        record: &mut InstanceRecord,
        decision: &mut Body,
    ) -> Result<(), ShardError> {
        if record
            .error
            .as_ref()
            .is_some_and(|it| it.code == NO_HANDLER.code)
            && let Some(first) = record
                .retry_replies
                .first_mut()
                .filter(|it| it.body.returned().is_some())
        {
            if let Some(answer) = substitute(&decision.data().unwrap_or_default()) {
                first.body = Body::from_data(answer);
            }
            *decision = Body::from_data(Data::Null);
        }
        let returned = Vec::from_iter(
            record
                .retry_replies
                .extract_if(.., |it| it.body.returned().is_some()),
        );
        for reply in returned {
            if let Intent::Reply(call) = reply.intent {
                self.reverse(reply, Intent::Call(call), None)?;
            }
        }
        Ok(())
    }
}

/// Lets the returned calls of a run that is being cancelled count as refused, so that its undos can begin. The call of
/// an undo must still be performed.
pub(in crate::shard) fn refuse_returned(instance: &mut Instance) {
    if instance.view().undoes() {
        return;
    }
    for reply in &mut instance.record.retry_replies {
        if let Some(error) = reply
            .body
            .returned()
            .and_then(|reason| refusal(&Data::text(reason)))
        {
            reply.body = Body::from_data(error);
        }
    }
}

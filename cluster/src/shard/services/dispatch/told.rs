//! What an instance hears of its requests while they go on: how far a service has come, what came of an attempt.
//!
//! Before it: `words`. After it: the instance's shard, where progress is a turn and an attempt a line of history.
//! Guarantees: the first attempts are all told, later ones ever more rarely, so that a service that is gone for a day
//! does not fill a history. Leaves to others: answers and final errors, which are replies.

use crate::shard::{Outbox, Records, Workers};
use vm::{Data, Intent};

use super::ShardError;
use crate::codes;
use crate::entries::dispatch::ServiceError;
use crate::keys;
use crate::message::{Body, Message, Parcel};
use crate::record::{
    AttemptError, InstanceStatus, MessageFate, RequestRecord, TurnInput, TurnOutcome,
};
use crate::shard::turns::turn::Given;

/// Attempts that are all told; after them one is told each time that their number has doubled.
const ATTEMPTS_TOLD: u32 = 4;

impl Records {
    /// Stores the error of a call's latest attempt, for operators.
    pub(super) fn note_error(&mut self, request: &RequestRecord, error: &ServiceError) {
        let call = request.message.intent.asks();
        let Some(call) = call.filter(|_| self.tracks_calls()) else {
            return;
        };
        let record = AttemptError {
            at_ms: self.now_ms,
            code: error.code.clone(),
            status: error.status,
            message: error.summary(),
        };
        self.store
            .put(&keys::call_error(&call), keys::encode_record(&record));
    }

    /// As [`Records::note_error`], for an attempt that got no reply.
    pub(super) fn note_silence(&mut self, request: &RequestRecord, reason: &str) {
        let error = ServiceError::new(codes::SERVICE_SILENT, reason, true);
        self.note_error(request, &error);
    }
}

impl Outbox {
    /// Tells the call of a request how far its service has come.
    pub(super) fn tell_progress(&mut self, asked: &Message, body: Body) -> Result<(), ShardError> {
        match asked.intent.asks() {
            Some(call) => self.tell_sender(asked, body, Intent::Progress(call)),
            None => Ok(()),
        }
    }

    /// Tells the sender of a request what came of its last attempt, and when there is another.
    pub(super) fn tell_attempt(
        &mut self,
        request: &RequestRecord,
        said: &str,
        again_ms: u64,
    ) -> Result<(), ShardError> {
        let attempts = request.attempts;
        if attempts > ATTEMPTS_TOLD && !attempts.is_power_of_two() {
            return Ok(());
        }
        let again = match again_ms {
            0 => "asked again".to_owned(),
            rest_ms if rest_ms.is_multiple_of(1000) => format!("again in {} s", rest_ms / 1000),
            rest_ms => format!("again in {rest_ms} ms"),
        };
        let told = Body::from_data(Data::text(format!("{said}, {again}")));
        self.tell_sender(&request.message, told, Intent::Report)
    }

    pub(super) fn tell_sender(
        &mut self,
        asked: &Message,
        body: Body,
        intent: Intent,
    ) -> Result<(), ShardError> {
        let to = asked.from.clone().filter(|sender| sender.key().is_some());
        let Some(to) = to else { return Ok(()) };
        let stamp = self.records.own_stamp(Some(&asked.stamp));
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(asked.to.without_key()),
            to,
            program: None,
            hops: 0,
            body,
            intent,
        }))
    }
}

impl Workers {
    /// Gives a call what its service told of its progress, where it still waits.
    pub(crate) fn take_progress(
        &mut self,
        call: vm::CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(&message.to)? else {
            return Ok(());
        };
        let runs = instance.record.status == InstanceStatus::Running;
        let holds_still = instance.record.holds_still();
        if runs && (!holds_still || self.outbox.records.tracks_calls()) {
            self.outbox.load_run(&mut instance)?;
            let awaits = instance.run.as_ref().is_some_and(|run| run.awaits(call));
            if awaits && !holds_still {
                return self.turn(place, instance, &Given::message(message));
            }
            if awaits {
                // Only the newest note is kept until the instance continues.
                let kept = &mut instance.record.retry_replies;
                let older = kept.iter().position(|kept| kept.intent == message.intent);
                let records = &mut self.outbox.records;
                if let Some(older) = older {
                    records.note_message(&kept.remove(older), MessageFate::Late);
                }
                records.note_message(&message, MessageFate::Waiting);
                kept.push(message);
                self.hot.put(place, instance);
                return Ok(());
            }
        }
        self.hot.put(place, instance);
        self.outbox
            .records
            .note_message(&message, MessageFate::Late);
        Ok(())
    }

    /// Adds what came of an attempt to the history of who asked.
    pub(crate) fn take_report(&mut self, message: Message) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(&message.to)? else {
            return Ok(());
        };
        if instance.record.status != InstanceStatus::Running {
            self.hot.put(place, instance);
            return Ok(());
        }
        instance.record.step += 1;
        let said = message.body.data().ok();
        let said = said.as_ref().and_then(Data::as_text);
        let input = TurnInput::Attempt {
            from: message.from,
            said: said
                .map(vm::text::Text::to_string_lossy)
                .unwrap_or_default(),
        };
        let given = Given::input(message.stamp, input);
        self.outbox
            .records
            .note_without_turn(&mut instance, &given, &TurnOutcome::Waiting)?;
        self.hot.put(place, instance);
        Ok(())
    }
}

//! Reports the progress and failed attempts of open requests to their senders.
//!
//! Progress causes a turn, and a failed attempt adds a line to history. Later attempts are reported at growing
//! intervals, so that a long outage does not fill a history.

use crate::shard::{Records, Routing, Workers};
use transport::MessageId;
use vm::Semantics;
use vm::{Data, Intent};

use super::ShardError;
use crate::codes;
use crate::entries::dispatch::{CHUNKS_TYPE, ServiceError};
use crate::keys;
use crate::message::{Body, Message, Parcel};
use crate::record::{
    AttemptError, InstanceStatus, MessageFate, RequestRecord, TurnInput, TurnOutcome,
};
use crate::shard::turns::trigger::TurnTrigger;

/// The first this many failed attempts are all reported; later ones only if their number is a power of two.
const ATTEMPTS_REPORTED: u32 = 4;

/// The number of reports that a suspended instance holds for one call. A host sends a batch of chunks only after the
/// previous one was processed, so only the batches of abandoned executions can reach this limit.
const REPORTS_HELD_MAX: usize = 64;

impl Records {
    /// Stores the error of a call's latest attempt, for operators.
    pub(super) fn note_error(&mut self, request: &RequestRecord, error: &ServiceError) {
        let call = request.message.intent.call_id();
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

    /// Like [`Records::note_error`], for an attempt that got no reply.
    pub(super) fn note_no_response(&mut self, request: &RequestRecord, reason: &str) {
        let error = ServiceError::new(codes::SERVICE_SILENT, reason, true);
        self.note_error(request, &error);
    }
}

impl Routing {
    /// Sends a service's progress report to the caller.
    pub(super) fn report_progress(
        &mut self,
        request: &Message,
        body: Body,
    ) -> Result<(), ShardError> {
        if let Some(call) = request.intent.call_id() {
            self.notify_sender(request, body, Intent::Progress(call))?;
        }
        Ok(())
    }

    /// Reports a failed attempt, and the delay before the next one, to the request's sender.
    pub(super) fn report_attempt(
        &mut self,
        request: &RequestRecord,
        note: &str,
        delay_ms: u64,
    ) -> Result<(), ShardError> {
        let attempts = request.attempts;
        if attempts > ATTEMPTS_REPORTED && !attempts.is_power_of_two() {
            return Ok(());
        }
        let delay = match delay_ms {
            0 => None,
            ms if ms.is_multiple_of(1000) => Some(format!("{} s", ms / 1000)),
            ms => Some(format!("{ms} ms")),
        };
        let line = self.records.wording().attempt_note(note, delay.as_deref());
        let line = Body::from_data(Data::text(line));
        self.notify_sender(&request.message, line, Intent::Report)
            .map(drop)
    }

    /// Sends a message to the instance that made a request, if there is one, and returns its id.
    pub(super) fn notify_sender(
        &mut self,
        request: &Message,
        body: Body,
        intent: Intent,
    ) -> Result<Option<MessageId>, ShardError> {
        let to = request.from.clone().filter(|sender| sender.key().is_some());
        let Some(to) = to else { return Ok(None) };
        let stamp = self.records.own_stamp(Some(&request.stamp));
        let id = stamp.id;
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(request.to.without_key()),
            to,
            body,
            intent,
        )))?;
        Ok(Some(id))
    }
}

impl Workers {
    /// Delivers a progress report if the call is still waiting.
    pub(crate) fn deliver_progress(
        &mut self,
        call: vm::CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(&message.to)? else {
            return Ok(());
        };
        let runs = instance.record.status == InstanceStatus::Running;
        let holds_inputs = instance.record.holds_inputs();
        if runs && (!holds_inputs || self.routing.records.tracks_calls()) {
            self.routing.load_run(&mut instance)?;
            // A calling worker reports its cancellation in the same way, so that it bypasses the mailbox.
            let is_from_caller = message
                .from
                .as_ref()
                .is_some_and(|from| from.key().is_some());
            let awaits = instance.view().awaits(call)
                || (is_from_caller && self.routing.cancels_only_handlers(&instance)?);
            if awaits && !holds_inputs {
                return self.turn(handle, instance, &TurnTrigger::message(message));
            }
            if awaits {
                let kept = &mut instance.record.retry_replies;
                let records = &mut self.routing.records;
                if let Some(older) = replaced_report(kept, &message, records.semantics) {
                    records.note_message(&kept.remove(older), MessageFate::Late);
                }
                records.note_message(&message, MessageFate::Waiting);
                kept.push(message);
                self.cache.put(handle, instance);
                return Ok(());
            }
        }
        self.cache.put(handle, instance);
        self.routing
            .records
            .note_message(&message, MessageFate::Late);
        Ok(())
    }

    /// Adds the result of an attempt to the sender's history.
    pub(crate) fn deliver_report(&mut self, message: Message) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(&message.to)? else {
            return Ok(());
        };
        if instance.record.status != InstanceStatus::Running {
            self.cache.put(handle, instance);
            return Ok(());
        }
        instance.record.step += 1;
        let note = message.body.data().ok();
        let note = note.as_ref().and_then(Data::as_text);
        let input = TurnInput::Attempt {
            from: message.from,
            note: note
                .map(vm::text::Text::to_string_lossy)
                .unwrap_or_default(),
        };
        let trigger = TurnTrigger::input(message.stamp, input);
        self.routing
            .records
            .note_without_turn(&mut instance, &trigger, &TurnOutcome::Waiting)?;
        self.cache.put(handle, instance);
        Ok(())
    }
}

/// Returns the position of the held report that `report` replaces. A suspended instance holds only the newest progress
/// of a call, but all of its chunks.
fn replaced_report(held: &[Message], report: &Message, semantics: Semantics) -> Option<usize> {
    let of_call = || (0..held.len()).filter(|at| held[*at].intent == report.intent);
    if !semantics.streams_chunks() || of_call().count() >= REPORTS_HELD_MAX {
        return of_call().next();
    }
    let has_chunks = |body: Data| body.property("type") == Some(&Data::text(CHUNKS_TYPE));
    let is_progress = |message: &Message| !message.body.data().is_ok_and(has_chunks);
    of_call()
        .find(|at| is_progress(&held[*at]))
        .filter(|_| is_progress(report))
}

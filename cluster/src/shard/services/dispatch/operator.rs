//! Lets an operator retry, answer or fail an open call.
//!
//! A retry applies in the shard that holds the request. An answer or failure applies in the caller's shard, so that it
//! ends the call in the same entry, wherever the request is. Each adds a line to the caller's history.

use transport::{Address, Stamp};
use vm::{CallId, Data, Intent};

use crate::entries::outcome::Refusal;
use crate::message::{Body, Message};
use crate::record::{InstanceStatus, RequestPlace};
use crate::shard::{ShardError, Workers};

/// The error code for a call that is not open.
const NOT_FOUND: &str = "E-not-found";

impl Workers {
    /// Sends the request of a call again without waiting for its backoff or for its service.
    pub(crate) fn retry_call(&mut self, call: CallId) -> Result<Option<Refusal>, ShardError> {
        let Some(mut request) = self.outbox.records.request_of_call(&call)? else {
            let why = "the call has no open request to retry: it has ended, a worker serves it, \
                       or the script's `unless` decides when it is repeated";
            return Ok(Some(Refusal::new(NOT_FOUND, why)));
        };
        let message = request.message.clone();
        match request.place {
            RequestPlace::Held => {
                let why = "the call is queued behind an earlier `send` to the same service";
                return Ok(Some(Refusal::new("E-bad-request", why)));
            }
            RequestPlace::Ready => self.ask_again(&request)?,
            RequestPlace::Resting(_) | RequestPlace::Taken(_) => {
                self.leave_place(&request);
                if matches!(request.place, RequestPlace::Taken(_)) {
                    request.attempts += 1;
                }
                self.ready_request(request)?;
                self.ask_more(&message.to.without_key())?;
            }
        }
        let line = Body::from_data(Data::text("retried by an operator"));
        self.outbox.tell_sender(&message, line, Intent::Report)?;
        Ok(None)
    }

    /// Ends a call with `reply` in place of its service's, and withdraws its request. `line` goes into history.
    pub(crate) fn resolve_call(
        &mut self,
        (caller, call): (&Address, CallId),
        cause: &Stamp,
        line: &str,
        reply: Body,
    ) -> Result<Option<Refusal>, ShardError> {
        let Some(service) = self.withdraw_open_call(caller, call)? else {
            let why = format!("{caller} is no longer waiting for this call");
            return Ok(Some(Refusal::new(NOT_FOUND, why)));
        };
        let message = |stamp, body, intent| Message {
            stamp,
            from: Some(service.clone()),
            to: caller.clone(),
            program: None,
            hops: 0,
            body,
            intent,
        };
        let line = Body::from_data(Data::text(line));
        self.take_report(message(cause.clone(), line, Intent::Report))?;
        let stamp = self.outbox.records.own_stamp(Some(cause));
        self.answer(call, message(stamp, reply, Intent::Answer(call)))?;
        Ok(None)
    }

    /// Withdraws a call that has no reply yet, and returns its service.
    fn withdraw_open_call(
        &mut self,
        caller: &Address,
        call: CallId,
    ) -> Result<Option<Address>, ShardError> {
        let Some((place, mut instance)) = self.take(caller)? else {
            return Ok(None);
        };
        // A paused instance keeps the replies that it has not processed yet.
        let mut kept = instance.record.retry_replies.iter();
        let is_answered = kept.any(|reply| reply.intent == Intent::Answer(call));
        let mut calls = Vec::new();
        if instance.record.status == InstanceStatus::Running && !is_answered {
            self.outbox.load_run(&mut instance)?;
            calls = self.outbox.records.service_calls(instance.run.as_deref());
            calls.retain(|(open, _)| *open == call);
        }
        let service = calls.first().and_then(|(_, service)| {
            Address::bare(caller.namespace().clone(), service.name.as_str()).ok()
        });
        self.outbox.send_withdrawals(&instance.record, calls)?;
        self.hot.put(place, instance);
        Ok(service)
    }
}

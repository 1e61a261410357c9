//! Lets an operator retry, answer or fail an open call.
//!
//! A retry applies in the shard that holds the request. An answer or failure applies in the caller's shard, so that it
//! ends the call in the same entry, wherever the request is. Each adds a line to the caller's history.

use transport::{Address, Stamp};
use vm::{CallId, Data, Intent};

use crate::entries::dispatch::CallAction;
use crate::entries::outcome::Rejection;
use crate::message::{Body, Message};
use crate::record::{InstanceStatus, RequestState};
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{ShardError, Workers};

/// The error code for a call that is not open.
const NOT_FOUND: &str = "E-not-found";

impl Workers {
    /// Resends a call's request now, even if it is backing off or the service is still working on it.
    pub(crate) fn retry_call(&mut self, call: CallId) -> Result<Option<Rejection>, ShardError> {
        let Some(mut request) = self.routing.records.request_of_call(&call)? else {
            let reason = "the call has no open request to retry: it has ended, a worker serves it, \
                       or the script's `unless` decides when it is repeated";
            return Ok(Some(Rejection::new(NOT_FOUND, reason)));
        };
        let message = request.message.clone();
        match request.state {
            RequestState::Held => {
                let reason = "the call is queued behind an earlier `send` to the same service";
                return Ok(Some(Rejection::new("E-bad-request", reason)));
            }
            RequestState::Ready => self.resend(&request)?,
            RequestState::BackingOff(_) | RequestState::Accepted(_) => {
                self.unindex_request(&request)?;
                if matches!(request.state, RequestState::Accepted(_)) {
                    request.attempts += 1;
                }
                self.ready_request(request)?;
                self.send_ready(&message.to.without_key())?;
            }
        }
        let line = Body::from_data(Data::text("retried by an operator"));
        self.routing.notify_sender(&message, line, Intent::Report)?;
        Ok(None)
    }

    /// Ends a call with `reply` in place of its service's, and withdraws its request. `line` goes into history.
    pub(crate) fn resolve_call(
        &mut self,
        (caller, call): (&Address, CallId),
        cause: &Stamp,
        line: &str,
        reply: Body,
    ) -> Result<Option<Rejection>, ShardError> {
        let Some(service) = self.withdraw_open_call(caller, call)? else {
            let reason = format!("{caller} is no longer waiting for this call");
            return Ok(Some(Rejection::new(NOT_FOUND, reason)));
        };
        let message = |stamp, body, intent| {
            Message::new(stamp, Some(service.clone()), caller.clone(), body, intent)
        };
        let line = Body::from_data(Data::text(line));
        self.deliver_report(message(cause.clone(), line, Intent::Report))?;
        let stamp = self.routing.records.own_stamp(Some(cause));
        self.deliver_reply(call, message(stamp, reply, Intent::Reply(call)))?;
        Ok(None)
    }

    /// Passes the action to a step that waits for its next try. Only the run knows its request then.
    pub(crate) fn decide_in_backoff(
        &mut self,
        (caller, call): (&Address, CallId),
        cause: &Stamp,
        action: &CallAction,
    ) -> Result<Option<Rejection>, ShardError> {
        let gone = || {
            Rejection::new(
                NOT_FOUND,
                format!("{caller} is no longer waiting to retry this call"),
            )
        };
        let Some(decision) = decision(call, action) else {
            return Ok(Some(Rejection::new(
                "E-bad-request",
                "the reply is invalid",
            )));
        };
        let Some((handle, mut instance)) = self.take(caller)? else {
            return Ok(Some(gone()));
        };
        let rejection = if instance.record.status != InstanceStatus::Running {
            Some(gone())
        } else if instance.record.holds_inputs() {
            Some(Rejection::new(
                "E-bad-request",
                format!("{caller} is paused or suspended; resume it first"),
            ))
        } else if let Some(paused) = self.routing.worker_paused(caller) {
            Some(paused)
        } else {
            self.routing.load_for_input(&mut instance)?;
            (!instance.view().is_backing_off(call)).then(gone)
        };
        if rejection.is_some() {
            self.cache.put(handle, instance);
        } else {
            let message = self
                .routing
                .records
                .operator_message(caller, cause, decision);
            self.turn(handle, instance, &TurnTrigger::message(message))?;
        }
        Ok(rejection)
    }

    /// Withdraws a call that has no reply yet, and returns its service.
    fn withdraw_open_call(
        &mut self,
        caller: &Address,
        call: CallId,
    ) -> Result<Option<Address>, ShardError> {
        let Some((handle, mut instance)) = self.take(caller)? else {
            return Ok(None);
        };
        // A paused instance keeps the replies that it has not processed yet.
        let mut kept = instance.record.retry_replies.iter();
        let is_answered = kept.any(|reply| reply.intent == Intent::Reply(call));
        let mut calls = Vec::new();
        if instance.record.status == InstanceStatus::Running && !is_answered {
            self.routing.load_run(&mut instance)?;
            calls = self.routing.records.service_calls(instance.run.as_deref());
            calls.retain(|(open, _)| *open == call);
        }
        let service = calls.first().and_then(|(_, service)| {
            Address::bare(caller.namespace().clone(), service.name.as_str()).ok()
        });
        self.routing.send_withdrawals(&instance.record, calls)?;
        self.cache.put(handle, instance);
        Ok(service)
    }
}

/// Returns an action in the form that `backoff.ts` expects.
fn decision(call: CallId, action: &CallAction) -> Option<Body> {
    let (action, detail) = match action {
        CallAction::Retry => ("retry", ("value", Data::Null)),
        CallAction::Answer(reply) => ("answer", ("value", reply.data().ok()?)),
        CallAction::Fail(reason) => ("fail", ("message", Data::text(reason.as_str()))),
    };
    let request = Data::Number(call.backoff_request()?.into());
    Data::object_from([("request", request), ("action", Data::text(action)), detail])
        .ok()
        .map(Body::from_data)
}

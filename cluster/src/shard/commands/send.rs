//! `Send`, `Ask`, their variants for an existing run, `SendLater` and `BusMessage`: a message from a gateway.
//!
//! The message is applied once, however often the gateway or the client repeats it. It is rejected while the shard is
//! overloaded.

use transport::Address;
use vm::Intent;

use crate::codes;
use crate::entries::command::{CancelMessageRequest, Due, SendLaterRequest, SendRequest};
use crate::entries::outcome::{Outcome, Rejection};
use crate::message::{Body, Message};
use crate::query;
use crate::record::MessageFate;
use crate::shard::{GENERATED_KEY_PREFIX, Shard, ShardError, Workers};

pub(crate) fn apply(
    shard: &mut Shard,
    request: &SendRequest,
    intent: Intent,
) -> Result<Outcome, ShardError> {
    accept(shard, request, true, intent)
}

/// Like [`apply`], for a message whose sender gets no response.
pub(crate) fn from_bus(shard: &mut Shard, request: &SendRequest) -> Result<Outcome, ShardError> {
    accept(shard, request, false, Intent::Send)
}

pub(crate) fn later(shard: &mut Shard, request: &SendLaterRequest) -> Result<Outcome, ShardError> {
    let send = &request.send;
    shard.request(&send.gateway, &send.to, |workers| {
        if let Some(rejection) = rejection(workers, &send.to, &send.body, true)? {
            return Ok(Some(rejection));
        }
        let now_ms = workers.routing.records.now_ms;
        let due_ms = match request.due {
            Due::After(delay_ms) => now_ms.saturating_add(delay_ms),
            Due::At(at_ms) => at_ms.max(now_ms),
        };
        let message = message(workers, send, request.mode.intent())?;
        workers.delay(&message, due_ms);
        Ok(None)
    })
}

/// `CancelMessage`. A message that is already cancelled is not an error.
pub(crate) fn cancel(
    shard: &mut Shard,
    request: &CancelMessageRequest,
) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.to, |workers| {
        let record = query::message(&*workers.routing.records.store, request.message)?;
        match record.map(|record| record.fate) {
            Some(MessageFate::Delayed { number, .. }) => {
                workers.withdraw_delayed(&request.to, number)?;
                Ok(None)
            }
            Some(MessageFate::Withdrawn) => Ok(None),
            _ => {
                let id = request.message;
                let message =
                    format!("message {id} has been delivered, or was sent without a delay");
                Ok(Some(Rejection::new(codes::NOT_DELAYED, message)))
            }
        }
    })
}

fn accept(
    shard: &mut Shard,
    request: &SendRequest,
    can_reject: bool,
    intent: Intent,
) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.to, |workers| {
        workers.routing.records.set_can_reject(can_reject);
        if let Some(rejection) = rejection(workers, &request.to, &request.body, can_reject)? {
            return Ok(Some(rejection));
        }
        let message = message(workers, request, intent)?;
        workers.accept(message)?;
        let records = &mut workers.routing.records;
        records.note_if_queued(&request.gateway.stamp, &request.to)?;
        Ok(None)
    })
}

fn message(
    workers: &mut Workers,
    request: &SendRequest,
    intent: Intent,
) -> Result<Message, ShardError> {
    let (routing, gateway) = (&mut workers.routing, &request.gateway);
    let stamp = routing.stamp_after_stop(&request.to, &gateway.stamp);
    let cause = routing.client_cause(gateway, &request.to)?;
    let span = routing.records.request_span(&gateway.stamp);
    let mut body = request.body.clone().with_cause(cause).with_span(span);
    workers.sign_request(&request.to, &mut body)?;
    Ok(Message::new(
        stamp,
        request.from.clone(),
        request.to.clone(),
        body,
        intent,
    ))
}

/// Returns why the shard does not accept a client's message.
pub(super) fn rejection(
    workers: &mut Workers,
    to: &Address,
    body: &Body,
    can_reject: bool,
) -> Result<Option<Rejection>, ShardError> {
    let routing = &workers.routing;
    let busy = routing.busy().or(routing.worker_busy(to)?);
    // A publisher on the bus cannot receive a rejection, so its message is queued until the quota allows it.
    let over_quota = || routing.over_quota(to).filter(|_| can_reject);
    if let Some(rejection) = busy.or_else(over_quota) {
        return Ok(Some(rejection));
    }
    if let Some(rejection) = workers.mailbox_busy(to)? {
        return Ok(Some(rejection));
    }
    if let Some(rejection) = check_generated_key(workers, to)? {
        return Ok(Some(rejection));
    }
    if let Some(rejection) = reactive(workers, to)? {
        return Ok(Some(rejection));
    }
    let (bytes, max) = (
        body.bytes().len(),
        workers.routing.records.limits.turn.message_bytes,
    );
    Ok((bytes as u64 > max).then(|| {
        let message = format!(
            "the message has {bytes} bytes, at most {max} are allowed (limit `message_bytes`)"
        );
        Rejection::new(codes::TOO_LARGE, message)
    }))
}

/// Rejects a message to a reactive function, if this shard knows the name.
fn reactive(workers: &mut Workers, to: &Address) -> Result<Option<Rejection>, ShardError> {
    let serving = workers.routing.serving(to)?;
    if !serving.is_some_and(|(_, _, facts)| facts.reactive) {
        return Ok(None);
    }
    let name = to.name();
    Ok(Some(Rejection::new(
        codes::REACTIVE,
        format!(
            "{name} is a reactive function, which takes no messages: read it, `troupe watch {name} ARGS` \
             or GET /v1/reactive/{name}?args=[…]"
        ),
    )))
}

/// Rejects a message to a nonexistent instance with a generated key, because only the runtime may create one.
fn check_generated_key(
    workers: &mut Workers,
    to: &Address,
) -> Result<Option<Rejection>, ShardError> {
    let is_generated = to
        .key()
        .is_some_and(|key| key.starts_with(GENERATED_KEY_PREFIX));
    if !is_generated || workers.is_running(to)?.is_some() {
        return Ok(None);
    }
    let reserved = workers
        .routing
        .records
        .wording()
        .reserved_key(GENERATED_KEY_PREFIX);
    let message = format!("there is no {to}; {reserved}");
    Ok(Some(Rejection::new(codes::UNKNOWN_INSTANCE, message)))
}

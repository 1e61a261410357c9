//! `Send`, `Ask`, their variants for an existing run, and `BusMessage`: a message from a gateway.
//!
//! The message is applied once, however often the gateway or the client repeats it. It is rejected while the shard is
//! overloaded.

use transport::Address;
use vm::Intent;

use crate::codes;
use crate::entries::command::SendRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::message::Message;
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
    accept(shard, request, false, Intent::Tell)
}

fn accept(
    shard: &mut Shard,
    request: &SendRequest,
    can_reject: bool,
    intent: Intent,
) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.to, |workers| {
        workers.outbox.records.set_can_reject(can_reject);
        let outbox = &workers.outbox;
        let busy = outbox.busy().or_else(|| outbox.worker_busy(&request.to));
        // A publisher on the bus cannot receive a rejection, so its message is queued until the quota allows it.
        let over_quota = || outbox.over_quota(&request.to).filter(|_| can_reject);
        if let Some(rejection) = busy.or_else(over_quota) {
            return Ok(Some(rejection));
        }
        if let Some(rejection) = workers.mailbox_busy(&request.to)? {
            return Ok(Some(rejection));
        }
        if let Some(rejection) = check_generated_key(workers, &request.to)? {
            return Ok(Some(rejection));
        }
        if let Some(rejection) = reactive(workers, &request.to)? {
            return Ok(Some(rejection));
        }
        if request.body.bytes().len() as u64 > workers.outbox.records.limits.turn.message_bytes {
            return Ok(Some(Rejection::new(
                codes::TOO_LARGE,
                format!(
                    "the message has {} bytes, at most {} are allowed (limit `message_bytes`)",
                    request.body.bytes().len(),
                    workers.outbox.records.limits.turn.message_bytes
                ),
            )));
        }
        let stamp = workers
            .outbox
            .stamp_after_stop(&request.to, &request.gateway.stamp);
        let cause = workers
            .outbox
            .records
            .client_cause(&request.gateway, &request.to);
        workers.accept(Message {
            stamp,
            from: request.from.clone(),
            to: request.to.clone(),
            program: None,
            hops: 0,
            body: request.body.clone().with_cause(cause),
            intent,
        })?;
        Ok(None)
    })
}

/// Rejects a message to a reactive function, if this shard knows the name.
fn reactive(workers: &mut Workers, to: &Address) -> Result<Option<Rejection>, ShardError> {
    let serving = workers
        .outbox
        .programs
        .serving(&*workers.outbox.records.store, to)?;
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
        .outbox
        .records
        .wording()
        .reserved_key(GENERATED_KEY_PREFIX);
    let message = format!("there is no {to}; {reserved}");
    Ok(Some(Rejection::new(codes::UNKNOWN_INSTANCE, message)))
}

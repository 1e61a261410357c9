//! `EffectDone`: applies the result of a service request under semantics version 1. Each message's result counts once.

use transport::Address;
use vm::Intent;

use crate::entries::command::{EffectDone, EffectResult};
use crate::entries::outcome::Outcome;
use crate::message::{Body, Message, Parcel};
use crate::record::MessageFate;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, done: &EffectDone) -> Result<Outcome, ShardError> {
    let service = done.service.without_key();
    match &done.result {
        EffectResult::Unanswered { reason } => {
            workers.service_timed_out(&service, done.message, reason)?;
        }
        EffectResult::TooLarge { reason } => {
            workers.service_too_large(&service, done.message, reason)?;
        }
        EffectResult::Acknowledged => {
            if let Some(request) = workers.service_done(&service, done.message)? {
                // A call needs a reply, so an empty acknowledgement becomes `null`.
                let call = request.intent.call_id();
                let reply = call.map(|_| Body::from_data(vm::Data::Null));
                answer(workers, service, &request, reply)?;
            }
        }
        EffectResult::Answer(body) => {
            if let Some(request) = workers.service_done(&service, done.message)? {
                answer(workers, service, &request, Some(body.clone()))?;
            }
        }
    }
    workers.run_queue()?;
    Ok(Outcome::Done)
}

/// Records that a service accepted a message, and forwards its reply to the sender.
fn answer(
    workers: &mut Workers,
    service: Address,
    request: &Message,
    body: Option<Body>,
) -> Result<(), ShardError> {
    let Some((body, to)) = body.zip(request.from.clone()) else {
        workers
            .routing
            .records
            .note_message(request, MessageFate::Acknowledged { answer: None });
        return Ok(());
    };
    let stamp = workers.routing.records.own_stamp(Some(&request.stamp));
    let answer = Some(stamp.id);
    workers
        .routing
        .records
        .note_message(request, MessageFate::Acknowledged { answer });
    workers.routing.send(Parcel::Message(Message {
        stamp,
        from: Some(service),
        to,
        program: None,
        hops: 0,
        body,
        // Mark the response to a call as its reply: the caller's shard may already use a later semantics version.
        intent: request.intent.call_id().map_or(Intent::Send, Intent::Reply),
    }))
}

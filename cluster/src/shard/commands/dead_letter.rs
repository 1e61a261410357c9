//! `RetryDeadLetter` and `DiscardDeadLetter`. A retry sends the message once, with its original id.

use transport::Address;
use vm::Intent;

use crate::codes;
use crate::entries::command::DeadLetterRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys::{self, decode};
use crate::message::{Message, Parcel};
use crate::record::DeadLetter;
use crate::shard::{Job, Shard, ShardError, Workers};

pub(crate) fn retry(shard: &mut Shard, request: &DeadLetterRequest) -> Result<Outcome, ShardError> {
    with_letter(shard, request, |workers, letter| {
        let message = Message {
            stamp: workers
                .routing
                .stamp_after_stop(&letter.message.to, &letter.message.stamp),
            hops: 0,
            intent: match letter.message.intent {
                Intent::Step(key) => Intent::Repeat(key),
                Intent::OneWay(key, _) => Intent::OneWay(key, true),
                intent => intent,
            },
            ..letter.message
        };
        workers.routing.push(Job::Parcel(Parcel::Message(message)));
        workers.run_queue()
    })
}

pub(crate) fn discard(
    shard: &mut Shard,
    request: &DeadLetterRequest,
) -> Result<Outcome, ShardError> {
    with_letter(shard, request, |workers, _| workers.run_queue())
}

fn with_letter(
    shard: &mut Shard,
    request: &DeadLetterRequest,
    act: impl FnOnce(&mut Workers, DeadLetter) -> Result<(), ShardError>,
) -> Result<Outcome, ShardError> {
    let key = keys::dead_letter(request.number);
    let letter: Option<DeadLetter> = match shard.workers.routing.records.store.get(&key)? {
        Some(bytes) => Some(decode(&key, &bytes)?),
        None => None,
    };
    let target: Option<Address> = letter.as_ref().map(|letter| letter.message.to.clone());
    shard.own_request(&request.gateway, target.as_ref(), |workers| {
        let Some(letter) = letter else {
            return Ok(Some(Rejection::new(
                codes::UNKNOWN_DEAD_LETTER,
                format!("this shard has no dead letter {}", request.number),
            )));
        };
        workers
            .routing
            .records
            .meta
            .link(keys::DEAD_LETTER, &request.number.to_be_bytes());
        workers.routing.records.store.delete(&key);
        act(workers, letter)?;
        Ok(None)
    })
}

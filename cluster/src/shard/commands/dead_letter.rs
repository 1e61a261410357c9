//! `RetryDeadLetter` and `DiscardDeadLetter`. A retry sends the message once, with its original id.

use transport::Address;
use vm::{Data, Intent};

use crate::codes;
use crate::entries::command::DeadLetterRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys::{self, decode};
use crate::message::{Message, Parcel};
use crate::record::DeadLetter;
use crate::shard::{Job, Shard, ShardError, Workers};

pub(crate) fn retry(shard: &mut Shard, request: &DeadLetterRequest) -> Result<Outcome, ShardError> {
    with_letter(shard, request, |workers, letter| {
        let mut message = Message {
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
        mark_due_time(workers, &mut message)?;
        workers.routing.push(Job::Parcel(Parcel::Message(message)));
        workers.run_queue()
    })
}

/// Wraps the property `schedule` of an actor's due time, so that the method runs even if the schedule is gone. The
/// runtime of an earlier release takes such a message for an ordinary call. See `runtime/api/schedules.ts`.
fn mark_due_time(workers: &mut Workers, message: &mut Message) -> Result<(), ShardError> {
    let routing = &mut workers.routing;
    if !routing.records.semantics.retries_due_times() || message.from.as_ref() != Some(&message.to)
    {
        return Ok(());
    }
    let serving = routing.serving(&message.to)?;
    if serving.is_none_or(|(_, program, _)| program.rules_of(message.to.name()).has_workflows())
        && let Some(marked) = as_retried(&message.body.data().unwrap_or_default())
    {
        message.body.set_data(marked);
    }
    Ok(())
}

fn as_retried(body: &Data) -> Option<Data> {
    let Data::Object(object) = body else {
        return None;
    };
    let tick = body.property("schedule")?;
    // A probe has no arguments.
    tick.as_array().and(body.property("args"))?;
    let retried = Data::object_from([("retried", tick.clone())]).ok()?;
    let mut fields = object.properties().clone();
    fields.insert("schedule".into(), retried);
    Data::object(fields).ok()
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
        let records = &mut workers.routing.records;
        records.remove_dead_letter(request.number, &letter.message.to)?;
        act(workers, letter)?;
        Ok(None)
    })
}

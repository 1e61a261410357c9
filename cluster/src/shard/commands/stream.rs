//! `OpenStream` and `StreamBatch`: the messages of a JetStream stream, each accepted once and in order.
//!
//! A shard accepts a batch up to the first message that its worker cannot take now. The rest stays in the stream.

use transport::Address;
use vm::Intent;

use crate::codes;
use crate::entries::command::{StreamBatch, StreamMessage, StreamReader};
use crate::entries::outcome::{Outcome, Rejection};
use crate::invariants::{Violation, require};
use crate::keys::{self, decode};
use crate::limits::{STREAM_BATCH_SHARES, STREAM_QUEUE_JOBS_MAX};
use crate::message::Message;
use crate::record::{Failure, StreamRecord};
use crate::shard::turns::causes::stream_cause;
use crate::shard::{Records, Shard, ShardError, Workers};
use crate::store::StateRead;

/// Fences off earlier readers, so that the record in the outcome is final for them.
pub(crate) fn open(shard: &mut Shard, reader: &StreamReader) -> Result<Outcome, ShardError> {
    let records = &mut shard.workers.routing.records;
    let mut record = load(records, reader)?;
    if reader.epoch > record.epoch {
        record.epoch = reader.epoch;
        store(records, reader, &record);
    }
    Ok(position(shard, record))
}

pub(crate) fn accept(shard: &mut Shard, batch: &StreamBatch) -> Result<Outcome, ShardError> {
    let (workers, reader) = (&mut shard.workers, &batch.reader);
    let before = load(&workers.routing.records, reader)?;
    if reader.epoch < before.epoch {
        return Ok(position(shard, before));
    }
    let mut record = before.clone();
    // A recovery can have lost the `OpenStream`.
    record.epoch = reader.epoch;
    record.raise_floor(reader.epoch, batch.floor, batch.created_ns);
    let budget = &mut workers.routing.records.budget;
    budget.slice = (budget.share).map(|share| share.saturating_mul(STREAM_BATCH_SHARES));
    let (mut count, mut obstacle) = (0, None);
    for message in &batch.messages {
        if !record.has(message.mark) {
            // Beyond the budget, messages would only move from the stream to the queue of deferred jobs.
            if !workers.routing.records.has_budget() {
                break;
            }
            obstacle = find_obstacle(workers, batch, message)?;
            if obstacle.is_some() {
                break;
            }
            deliver(workers, batch, message)?;
            record.add(message.mark);
        }
        count += 1;
    }
    if record != before {
        store(&mut workers.routing.records, reader, &record);
    }
    Ok(Outcome::StreamAccepted {
        count,
        obstacle,
        cut: shard.last_cut,
    })
}

fn position(shard: &Shard, record: StreamRecord) -> Outcome {
    Outcome::StreamPosition {
        record: Box::new(record),
        cut: shard.last_cut,
    }
}

fn load(records: &Records, reader: &StreamReader) -> Result<StreamRecord, ShardError> {
    let key = keys::stream(&reader.name, &reader.stream);
    let bytes = records.store.get(&key)?;
    let record = bytes.map(|bytes| decode(&key, &bytes)).transpose()?;
    Ok(record.unwrap_or_default())
}

fn store(records: &mut Records, reader: &StreamReader, record: &StreamRecord) {
    let bytes = keys::encode_record(record);
    records.meta.link(keys::META, &bytes);
    let key = keys::stream(&reader.name, &reader.stream);
    records.store.put(&key, bytes);
}

/// Returns why a message must wait in the stream.
fn find_obstacle(
    workers: &mut Workers,
    batch: &StreamBatch,
    message: &StreamMessage,
) -> Result<Option<Rejection>, ShardError> {
    let (routing, to) = (&workers.routing, &message.to);
    let name = to.name();
    if routing.programs.active(to) != Some(batch.program) {
        return Ok(Some(busy(format!("a deploy of {name} is in progress"))));
    }
    let overload = routing.busy().or(routing.worker_busy(to)?);
    let over_quota = || routing.over_quota(to).filter(|_| batch.is_retained);
    if let Some(rejection) = overload.or_else(over_quota) {
        return Ok(Some(rejection));
    }
    let queued = routing.queued_for(to);
    if queued >= STREAM_QUEUE_JOBS_MAX {
        return Ok(Some(busy(format!("{queued} jobs for {name} are queued"))));
    }
    if to.key().is_none() {
        return Ok(None);
    }
    if let Some(rejection) = mailbox_obstacle(workers, to, queued)? {
        return Ok(Some(rejection));
    }
    let stamp = workers.routing.stamp_after_stop(to, &message.stamp);
    let cause = workers.start_obstacle(to, &stamp)?;
    Ok(cause.map(|cause| Rejection::new(&cause.code, cause.message)))
}

fn mailbox_obstacle(
    workers: &mut Workers,
    to: &Address,
    queued: u64,
) -> Result<Option<Rejection>, ShardError> {
    // Every queued job may be a message for this instance.
    let messages = workers.mailbox_length(to)?.unwrap_or(0) + queued;
    let records = &workers.routing.records;
    let most = records.limits.busy_mailbox_messages();
    Ok((messages >= most).then(|| busy(records.wording().mailbox_busy(messages, to))))
}

fn busy(message: String) -> Rejection {
    Rejection::new(codes::BUSY, message)
}

fn deliver(
    workers: &mut Workers,
    batch: &StreamBatch,
    from_stream: &StreamMessage,
) -> Result<(), ShardError> {
    let (records, to) = (&mut workers.routing.records, &from_stream.to);
    records.meta.hybrid = (records.meta.hybrid).merge(from_stream.stamp.time, records.now_ms);
    let span = records.request_span(&from_stream.stamp);
    let cause = stream_cause(&batch.reader, from_stream.mark);
    let stamp = workers.routing.stamp_after_stop(to, &from_stream.stamp);
    let mut body = from_stream.body.clone();
    body = body.with_cause(Some(cause)).with_span(span);
    workers.sign_request(to, &mut body)?;
    let message = Message {
        program: Some(batch.program),
        ..Message::new(stamp, None, to.clone(), body, Intent::Send)
    };
    let routing = &mut workers.routing;
    let bytes = from_stream.body.bytes().len();
    if bytes as u64 > routing.records.limits.turn.message_bytes {
        let reason = routing.records.wording().parcel_too_large(bytes);
        let failure = Failure::new(codes::TOO_LARGE, reason);
        return routing.records.dead_letter(message, failure, None);
    }
    workers.accept(message)
}

/// Checks the invariants of a shard's stream records.
pub(crate) fn validate(store: &dyn StateRead) -> Result<(), Violation> {
    for record in crate::query::values::<StreamRecord>(store, &keys::STREAMS)? {
        require!(
            record.accepted.is_sorted_by(|one, next| one < next),
            "the accepted messages of a stream must be distinct and ascending"
        );
        let (epoch, floor) = record.floor.unwrap_or_default();
        require!(
            epoch <= record.epoch,
            "the floor of a stream must come from a reader that the shard knows"
        );
        require!(
            !record.accepted.iter().any(|mark| floor.covers(*mark)),
            "a message below the floor of its stream must be forgotten"
        );
    }
    Ok(())
}

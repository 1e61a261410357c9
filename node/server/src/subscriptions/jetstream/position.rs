//! Makes this node the only reader of a stream, and determines which messages the shards have accepted.
//!
//! The shards list the accepted messages themselves, so the result does not depend on the `key` function that routed them.

use std::collections::BTreeSet;

use cluster::Outcome;
use cluster::command::{Command, StreamReader};
use cluster::record::{ReaderEpoch, StreamMark, StreamRecord};
use futures::future::try_join_all;
use transport::{Address, NodeId};

use super::consumer::{Consumer, StreamError, StreamInfo};
use super::stored_message::StoredMessage;
use crate::gateway::Gateway;

/// The position that earlier readers reached.
pub(super) struct Position {
    /// The new reader.
    pub(super) reader: StreamReader,
    /// `None` if the worker has never had a reader of this stream.
    pub(super) floor: Option<Floor>,
    /// The accepted messages. The set is complete above the floor.
    pub(super) accepted: BTreeSet<StreamMark>,
    /// The latest backup cut of a shard.
    pub(super) cut: u64,
}

/// The message up to which all are accepted.
#[derive(Clone, Copy)]
pub(super) struct Floor {
    mark: StreamMark,
    /// When its stream was created.
    created_ns: u64,
}

impl Floor {
    /// Returns the time of this floor if the stream has lost what followed it, as the result of [`locate`] shows.
    pub(super) fn lost_since_ns(self, located: StreamMark, stream: &StreamInfo) -> Option<u64> {
        let is_recreated =
            self.created_ns != stream.created_ns() && located == StreamMark::default();
        let has_shrunk = located.sequence < self.mark.sequence;
        (is_recreated || has_shrunk).then(|| self.mark.time_ns.max(self.created_ns))
    }
}

/// Fences off all earlier readers, and returns their position.
pub(super) async fn take_over(
    gateway: &Gateway,
    name: &Address,
    stream: &str,
) -> Result<Position, StreamError> {
    let mut reader = StreamReader {
        name: name.clone(),
        stream: stream.to_owned(),
        epoch: ReaderEpoch::default(),
    };
    // The default epoch fences off no reader, so the first round only reads.
    let (records, _) = open_all(gateway, &reader).await?;
    let latest = records.iter().map(|it| it.epoch.number).max();
    reader.epoch = ReaderEpoch {
        number: latest.unwrap_or(0) + 1,
        node: Some(NodeId(gateway.groups().local())),
    };
    let (records, cut) = open_all(gateway, &reader).await?;
    if records.iter().any(|it| it.epoch != reader.epoch) {
        return Err(replaced());
    }
    let floors = records
        .iter()
        .filter_map(|it| Some((it.floor?, it.created_ns)));
    Ok(Position {
        reader,
        floor: floors
            .max()
            .map(|((_, mark), created_ns)| Floor { mark, created_ns }),
        accepted: records.into_iter().flat_map(|it| it.accepted).collect(),
        cut,
    })
}

/// Returns whether a reader has stored a floor, after which every loss is counted.
pub(super) async fn has_floor(gateway: &Gateway, name: &Address, stream: &str) -> bool {
    let Ok(home) = gateway.shard_of(name) else {
        return false;
    };
    let read = Command::OpenStream(StreamReader {
        name: name.clone(),
        stream: stream.to_owned(),
        epoch: ReaderEpoch::default(),
    });
    let outcome = gateway.propose(home, read).await;
    matches!(outcome, Ok(Outcome::StreamPosition { record, .. }) if record.floor.is_some())
}

pub(super) fn replaced() -> StreamError {
    StreamError::refused("another node has begun to read the stream")
}

/// Returns the records of all shards, and their latest backup cut.
async fn open_all(
    gateway: &Gateway,
    reader: &StreamReader,
) -> Result<(Vec<StreamRecord>, u64), StreamError> {
    let open = |shard| gateway.propose(shard, Command::OpenStream(reader.clone()));
    let (mut records, mut latest_cut) = (Vec::new(), 0);
    for outcome in try_join_all(gateway.shards().into_iter().map(open)).await? {
        let Outcome::StreamPosition { record, cut } = outcome else {
            return Err(unexpected(outcome));
        };
        records.push(*record);
        latest_cut = latest_cut.max(cut);
    }
    Ok((records, latest_cut))
}

/// Returns the error for the outcome of a shard that has stopped or has moved.
pub(super) fn unexpected(outcome: Outcome) -> StreamError {
    match outcome {
        Outcome::Rejected(rejection) => StreamError::Refused(rejection.message),
        other => StreamError::Refused(format!("unexpected outcome from a shard: {other:?}")),
    }
}

/// Returns the floor in the stream as it is now. The floor is lower if the stream was recreated or has lost its end, because later
/// messages then reuse the numbers of accepted ones.
pub(super) async fn locate(
    consumer: &Consumer<'_>,
    stored: Floor,
    stream: &StreamInfo,
) -> Result<StreamMark, StreamError> {
    let first_from = |sequence| async move {
        let found = StoredMessage::fetch(consumer, sequence).await?;
        Ok::<_, StreamError>(found.map(|it| it.mark))
    };
    let floor = stored.mark;
    // A mirror or a restored copy has another time of creation, and messages that are older than it.
    let is_copied = |first: StreamMark| floor.covers(first) && first.time_ns < stream.created_ns();
    if stored.created_ns != stream.created_ns()
        && first_from(floor.sequence.max(1)).await? != Some(floor)
        && !first_from(1).await?.is_some_and(is_copied)
    {
        return Ok(StreamMark::default());
    }
    let top = floor.sequence.min(stream.last().sequence);
    if top == 0 || first_from(top).await?.is_some_and(|it| floor.covers(it)) {
        return Ok(StreamMark {
            sequence: top,
            ..floor
        });
    }
    // Find the number after the last message that the floor covers.
    let (mut low, mut high) = (1, top + 1);
    while low < high {
        let middle = low + (high - low) / 2;
        match first_from(middle).await? {
            Some(mark) if floor.covers(mark) => low = (mark.sequence + 1).min(high),
            _ => high = middle,
        }
    }
    let sequence = first_from(low)
        .await?
        .map_or(top, |next| top.min(next.sequence - 1));
    Ok(StreamMark { sequence, ..floor })
}

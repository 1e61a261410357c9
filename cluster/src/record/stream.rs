//! A shard's record of a worker's position in a JetStream stream.
//!
//! No shard has the whole position. It consists of the latest floor of any shard, and the messages above it that each has accepted.

use serde::{Deserialize, Serialize};
use transport::NodeId;

/// Identifies a message of a stream. The time distinguishes the messages of a recreated stream, whose numbers repeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StreamMark {
    /// The sequence number, from 1.
    pub sequence: u64,
    /// When the stream stored the message, in Unix nanoseconds. In a floor, no earlier message has a later time.
    pub time_ns: u64,
}

impl StreamMark {
    /// Returns whether a message is at or below this floor.
    #[must_use]
    pub const fn covers(self, message: StreamMark) -> bool {
        message.sequence <= self.sequence && message.time_ns <= self.time_ns
    }

    /// Returns the floor that also covers the next message, even if the stream's clock has been set back.
    #[must_use]
    pub fn followed_by(self, next: StreamMark) -> StreamMark {
        StreamMark {
            sequence: next.sequence,
            time_ns: self.time_ns.max(next.time_ns),
        }
    }
}

/// Orders the readers of a stream. The default precedes every reader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReaderEpoch {
    /// Higher than any number that the reader has found in a shard.
    pub number: u64,
    /// Breaks the tie between two nodes that have chosen the same number.
    pub node: Option<NodeId>,
}

/// A shard's record of one worker and one stream. It outlasts the subscription, which can therefore resume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamRecord {
    /// The latest reader.
    pub epoch: ReaderEpoch,
    /// The latest floor of a batch, with its reader. A later reader has a lower floor if the stream was recreated.
    pub floor: Option<(ReaderEpoch, StreamMark)>,
    /// When the stream of that floor was created, in Unix nanoseconds.
    pub created_ns: u64,
    /// The messages above the floor that this shard has accepted, in ascending order.
    pub accepted: Vec<StreamMark>,
}

impl StreamRecord {
    /// Adopts a floor unless a later one is known, and removes the messages that it covers.
    pub(crate) fn raise_floor(&mut self, epoch: ReaderEpoch, floor: StreamMark, created_ns: u64) {
        if self.floor < Some((epoch, floor)) {
            self.floor = Some((epoch, floor));
            self.created_ns = created_ns;
            self.accepted.retain(|mark| !floor.covers(*mark));
        }
    }

    pub(crate) fn has(&self, mark: StreamMark) -> bool {
        self.floor.is_some_and(|(_, floor)| floor.covers(mark))
            || self.accepted.binary_search(&mark).is_ok()
    }

    pub(crate) fn add(&mut self, mark: StreamMark) {
        let at = self.accepted.partition_point(|earlier| *earlier < mark);
        self.accepted.insert(at, mark);
    }
}

//! The commands with which the reader of a JetStream stream delivers messages straight to the shards of their instances.

use serde::{Deserialize, Serialize};
use transport::{Address, Stamp};

use crate::message::{Body, ProgramId};
use crate::record::{ReaderEpoch, StreamMark};

/// One period in which a node reads a stream for a worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamReader {
    /// The worker, without a key.
    pub name: Address,
    /// The name of the stream. It is empty for a plain subject, whose reader numbers the messages itself.
    pub stream: String,
    /// A shard accepts nothing from a reader once it has seen a later epoch.
    pub epoch: ReaderEpoch,
}

/// The oldest messages of a stream that a shard has not accepted yet, in the order of the stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamBatch {
    /// The sender.
    pub reader: StreamReader,
    /// The program whose `key` function has selected the instances.
    pub program: ProgramId,
    /// The message up to which the shards have accepted the whole stream.
    pub floor: StreamMark,
    /// When the stream was created, in Unix nanoseconds.
    pub created_ns: u64,
    /// Whether a stream retains the messages. If not, those over a quota are queued in the shard instead of refused.
    pub is_retained: bool,
    /// The messages.
    pub messages: Vec<StreamMessage>,
}

/// A message of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamMessage {
    /// Its location in the stream.
    pub mark: StreamMark,
    /// Its id, time and trace context.
    pub stamp: Stamp,
    /// Its instance. If the `key` function has failed, this is the bare name, whose shard records the dead letter.
    pub to: Address,
    /// The message body.
    pub body: Body,
}

impl StreamMessage {
    /// Returns the approximate encoded size.
    #[must_use]
    pub fn bytes(&self) -> usize {
        const AROUND: usize = 256;
        AROUND + self.to.key().map_or(0, str::len) + self.body.bytes().len()
    }
}

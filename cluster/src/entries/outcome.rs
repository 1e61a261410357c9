//! The result of each command, returned to its proposer.
//!
//! A rejection has a stable code and changes no state except its own deduplication record.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, Incarnation, MessageId, RunId, ShardId};

use crate::record::StreamRecord;

/// The result of one command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// A gateway request was accepted and takes effect exactly once.
    Accepted(Receipt),
    /// The command was rejected and had no effect.
    Rejected(Rejection),
    /// The reply to `Deliver` from a shard that has made no backup cut: the next parcel number that it expects.
    ChannelExpects(u64),
    /// The command was applied and has no result.
    Done,
    /// The hash of the state after a checkpoint.
    Checkpoint(StateHash),
    /// The result of `Prune`.
    Pruned(Pruned),
    /// The reply to `Handshake`.
    HandshakeAck(HandshakeAck),
    /// The reply to `Cut`: the number of this shard's last backup cut.
    Cut(u64),
    /// Like `ChannelExpects`, but from a shard that has made a backup cut.
    ChannelExpectsInCut {
        /// The next parcel number that the channel expects.
        next: u64,
        /// The number of the shard's last cut.
        cut: u64,
    },
    /// The reply to `ServiceReport`: whether the request was still open.
    Wanted(bool),
    /// The result of `Migrate`.
    Migrated(Migrated),
    /// The result of `Control` or a sweep.
    Controlled(Controlled),
    /// The result of a step of erasing an instance.
    Erased(Erased),
    /// For each checked run that the slice has reached, whether it now has the new program.
    MigratedRuns(Vec<bool>),
    /// The reply to `OpenStream`, and to a `StreamBatch` of a reader that has been replaced.
    StreamPosition {
        /// The shard's record of the stream.
        record: Box<StreamRecord>,
        /// The number of the shard's last backup cut.
        cut: u64,
    },
    /// The reply to `StreamBatch`.
    StreamAccepted {
        /// The number of messages at the start of the batch that the shard has accepted, now or earlier.
        count: u32,
        /// Why the next message must wait. Without it, the rest can follow at once.
        obstacle: Option<Rejection>,
        /// The number of the shard's last backup cut.
        cut: u64,
    },
}

/// A step of erasing an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EraseStep {
    /// Look up the instance's slot, without changing anything.
    Find,
    /// Remove data of the instance with this slot. Slots are never reused, so a late duplicate cannot erase an instance
    /// that was created since under the same address.
    Instance(u64),
    /// Remove the dead letters to or from the instance, starting at this number. Every shard may have some.
    DeadLetters(u64),
    /// Like `Instance`, but only if this is the instance's latest run. Since semantics version 7.
    Run(RunId),
    /// Only end the instance's run, so that it sends nothing more. Since semantics version 8, like the following.
    Stop,
    /// Begin to remove only the instance's history, and the unreachable objects in its heap.
    History,
    /// Continue to remove its history.
    Steps(ErasedSteps),
}

/// The history steps that an erasure removes from an instance that may live on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasedSteps {
    /// The instance's slot, which a later instance with the same address does not have.
    pub slot: u64,
    /// The last step to remove.
    pub last: u64,
}

/// The result of one step of erasing an instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erased {
    /// Whether the instance exists or existed.
    pub found: bool,
    /// Whether a run was killed.
    pub killed: bool,
    /// The number of history steps.
    pub steps: u64,
    /// The number of output values.
    pub outputs: u64,
    /// The number of dead letters, which includes the messages that were in the mailbox or delayed.
    pub dead_letters: u64,
    /// The next step in this shard, unless it is done.
    pub next: Option<EraseStep>,
}

/// The result of one step of an operation on all instances of a worker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Controlled {
    /// The shard's hybrid logical time, an upper bound for the times of all messages that it has sent or accepted.
    pub time: HybridTime,
    /// Deferred jobs of the worker in this shard.
    pub queued: u64,
    /// Instances that the step changed.
    pub instances: u64,
    /// The last instance that a `Sweep` visited, as the cursor for the next page; `None` after the last page.
    pub next: Option<Address>,
}

/// The result of one page of a migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migrated {
    /// The number of migrated instances.
    pub moved: u64,
    /// The last visited instance; `None` if the migration is complete.
    pub next: Option<Address>,
}

/// The result of one page of history pruning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pruned {
    /// The number of pruned steps.
    pub steps: u64,
    /// The remaining bytes of history.
    pub history_bytes: u64,
    /// The cursor for the next page; `None` if the scan is complete or enough was pruned.
    pub next: Option<PruneFrom>,
}

/// The status of a gateway request when it is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The id of the message, start or kill.
    pub message: MessageId,
    /// The instance that the request reached or was forwarded to; `None` for an external service.
    pub instance: Option<Address>,
    /// How far the request got while its command was applied.
    pub progress: Progress,
    /// Whether the request was accepted before, under the same gateway sequence number or idempotency key.
    pub duplicate: bool,
}

/// How far a client's request got while its command was applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// The request is in the run queue, a mailbox, or the queue of an external service.
    Queued,
    /// The request was forwarded to the shard of [`Receipt::instance`].
    Forwarded,
    /// The instance processed the request in a turn.
    Applied {
        /// The run.
        run: RunId,
        /// The step of the instance.
        step: u64,
    },
    /// The request became a dead letter.
    DeadLetter {
        /// The dead letter's number in this shard.
        number: u64,
        /// The error code.
        code: String,
    },
    /// The message is stored until it is due.
    Delayed {
        /// The due time, in milliseconds of shard time.
        due_ms: u64,
    },
    /// The start found a running instance, and sent its message to it.
    Attached {
        /// The run.
        run: RunId,
    },
}

/// The reason why a command was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    /// A stable code, one of [`crate::codes`].
    pub code: String,
    /// A description of the problem and its fix.
    pub message: String,
    /// The suggested delay before a retry, if the error is transient.
    pub retry_after_ms: Option<u64>,
}

impl Rejection {
    /// Creates a non-retryable rejection.
    pub fn new(code: &str, message: impl Into<String>) -> Rejection {
        Rejection {
            code: code.to_owned(),
            message: message.into(),
            retry_after_ms: None,
        }
    }
}

/// The hash of a shard's state, equal on all replicas that applied the same entries.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StateHash(pub [u8; 32]);

impl std::fmt::Display for StateHash {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(&transport::hex(&self.0))
    }
}

impl std::fmt::Debug for StateHash {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "StateHash({self})")
    }
}

/// A cursor for history pruning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PruneFrom {
    /// Continue with ended runs, from this store key.
    Ended(Bytes),
    /// Continue with running instances, from this store key.
    Running(Bytes),
}

/// How far the receiving shard has read a channel (the ordered stream of parcels from another shard).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelPosition {
    /// The incarnation of the sending shard.
    pub incarnation: Incarnation,
    /// The incarnation of the receiving shard.
    pub target_incarnation: Incarnation,
    /// The number of the last accepted parcel.
    pub through: u64,
}

/// A shard's reply to the announcement of a new incarnation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandshakeAck {
    /// The replying shard.
    pub target: ShardId,
    /// The incarnation of the replying shard.
    pub target_incarnation: Incarnation,
    /// The last parcels accepted from the announcing shard. No more are accepted from its earlier incarnations.
    pub positions: Vec<ChannelPosition>,
    /// The number of the replying shard's parcels that were acknowledged, but then lost in the other shard's recovery.
    pub lost: u64,
}

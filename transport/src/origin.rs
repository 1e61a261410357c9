//! Derives message and run ids deterministically from their origin, so that all replicas and resends agree on them.
//!
//! Callers must never reuse an origin. Different origins give different ids, barring a collision in the last 80 bits.
//! All messages of a story (a first message and everything it causes) share an id prefix, the story's tag. The ids from
//! one gateway or shard sort by story, and roughly by time within a story. See `docs/decisions/0001-message-ids.md` for
//! the layout.

use xxhash_rust::xxh3::xxh3_128;

use crate::clock::HybridTime;
use crate::ids::{ClusterId, Incarnation, MessageId, NodeId, RunId, ShardId};

/// Length of the story tag: the id prefix shared by a first message and all messages that it causes.
pub const STORY_TAG_BYTES: usize = 6;

/// The first byte of each hashed layout identifies the kind of origin. Never reuse a value.
const KIND_GATEWAY: u8 = 1;
const KIND_STEP: u8 = 2;
const KIND_RUN: u8 = 3;
const KIND_FIRST: u8 = 4;
const KIND_GATEWAY_INCARNATION: u8 = 5;
const KIND_SHARD_INCARNATION: u8 = 6;

/// Number of leading bytes of a story tag that identify the incarnation of the gateway or shard that started the story.
/// The remaining bytes of the tag are the story's sequence number there.
const INCARNATION_BYTES: usize = 2;

/// Number of id bytes after the story tag that hold the low bits of the send time, to order messages within a story.
const TIME_BYTES: usize = 5;

/// The origin of a message that a client sent through a gateway. Such a message starts a new story (causal chain).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GatewayOrigin {
    /// The cluster.
    pub cluster: ClusterId,
    /// The gateway's node.
    pub node: NodeId,
    /// The node's incarnation, which increases with every start.
    pub node_incarnation: Incarnation,
    /// The number of the message within this incarnation of the gateway.
    pub sequence: u64,
}

/// The origin of a run, from which its id is derived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunOrigin {
    /// The cluster of the run.
    pub cluster: ClusterId,
    /// The shard that owns the run.
    pub shard: ShardId,
    /// The shard's incarnation.
    pub incarnation: Incarnation,
    /// The sequence number of the run within its shard. Unlike a log index, it does not depend on how commands were
    /// batched into entries. 0 for messages that the shard itself sends.
    pub run_number: u64,
    /// Distinguishes runs with the same number; 0 if the number is unique.
    pub run_ordinal: u32,
}

/// The origin of a message that a run sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Origin {
    /// The cluster of the sender.
    pub cluster: ClusterId,
    /// The sender's shard.
    pub shard: ShardId,
    /// The incarnation of the sender's shard.
    pub incarnation: Incarnation,
    /// The number of the sender's run, as in [`RunOrigin`].
    pub run_number: u64,
    /// Distinguishes runs with the same `run_number`; 0 if the number is unique.
    pub run_ordinal: u32,
    /// The number of the history step in which the sender sent the message, from 0.
    pub step: u64,
    /// The position of the message among those sent in `step`.
    pub ordinal: u32,
}

impl RunOrigin {
    /// Returns the origin of a message that this run sends.
    #[must_use]
    pub fn message(&self, step: u64, ordinal: u32) -> Origin {
        Origin {
            cluster: self.cluster,
            shard: self.shard,
            incarnation: self.incarnation,
            run_number: self.run_number,
            run_ordinal: self.run_ordinal,
            step,
            ordinal,
        }
    }
}

impl Origin {
    fn hash(&self) -> [u8; 16] {
        let mut layout = Layout::<49>::new(KIND_STEP);
        layout.bytes(&self.cluster.0);
        layout.bytes(&self.shard.0.to_le_bytes());
        layout.bytes(&self.incarnation.0.to_le_bytes());
        layout.bytes(&self.run_number.to_le_bytes());
        layout.bytes(&self.run_ordinal.to_le_bytes());
        layout.bytes(&self.step.to_le_bytes());
        layout.bytes(&self.ordinal.to_le_bytes());
        layout.hash()
    }
}

impl MessageId {
    /// Returns the id of a message that enters through a gateway and starts a new story (causal chain).
    #[must_use]
    pub fn root(origin: &GatewayOrigin) -> Self {
        let mut incarnation = Layout::<29>::new(KIND_GATEWAY_INCARNATION);
        incarnation.bytes(&origin.cluster.0);
        incarnation.bytes(&origin.node.0.to_le_bytes());
        incarnation.bytes(&origin.node_incarnation.0.to_le_bytes());
        let mut layout = Layout::<37>::new(KIND_GATEWAY);
        layout.bytes(&origin.cluster.0);
        layout.bytes(&origin.node.0.to_le_bytes());
        layout.bytes(&origin.node_incarnation.0.to_le_bytes());
        layout.bytes(&origin.sequence.to_le_bytes());
        Self::first(incarnation.hash(), origin.sequence, layout.hash())
    }

    /// Returns the id of a message that a shard sends on its own, outside any run. It starts a new story.
    #[must_use]
    pub fn own(origin: &Origin) -> Self {
        let mut incarnation = Layout::<25>::new(KIND_SHARD_INCARNATION);
        incarnation.bytes(&origin.cluster.0);
        incarnation.bytes(&origin.shard.0.to_le_bytes());
        incarnation.bytes(&origin.incarnation.0.to_le_bytes());
        Self::first(incarnation.hash(), origin.step, origin.hash())
    }

    fn first(incarnation: [u8; 16], number: u64, mut id: [u8; 16]) -> Self {
        id[..INCARNATION_BYTES].copy_from_slice(&incarnation[..INCARNATION_BYTES]);
        id[INCARNATION_BYTES..STORY_TAG_BYTES].copy_from_slice(&(number as u32).to_be_bytes());
        Self(id)
    }

    /// Returns the id of a message that a run sends at `time`. `root` is the first message in its chain of causes.
    #[must_use]
    pub fn derived(root: MessageId, origin: &Origin, time: HybridTime) -> Self {
        let mut id = origin.hash();
        id[..STORY_TAG_BYTES].copy_from_slice(&root.0[..STORY_TAG_BYTES]);
        let time = time.packed().to_be_bytes();
        id[STORY_TAG_BYTES..][..TIME_BYTES].copy_from_slice(&time[8 - TIME_BYTES..]);
        Self(id)
    }

    /// Returns the id of the initial message of the run that the request `start` starts. The id depends only on
    /// `start`, so a gateway can compute it in advance and wait for that message.
    #[must_use]
    pub fn first_of(start: MessageId) -> Self {
        let mut layout = Layout::<17>::new(KIND_FIRST);
        layout.bytes(&start.0);
        let mut id = layout.hash();
        id[..STORY_TAG_BYTES].copy_from_slice(&start.0[..STORY_TAG_BYTES]);
        Self(id)
    }

    /// Returns the id prefix that this message shares with all others that stem from the same first message.
    #[must_use]
    pub fn story_tag(&self) -> [u8; STORY_TAG_BYTES] {
        let mut tag = [0; STORY_TAG_BYTES];
        tag.copy_from_slice(&self.0[..STORY_TAG_BYTES]);
        tag
    }
}

impl RunId {
    /// Returns the id of a run.
    #[must_use]
    pub fn derived(origin: &RunOrigin) -> Self {
        let mut layout = Layout::<37>::new(KIND_RUN);
        layout.bytes(&origin.cluster.0);
        layout.bytes(&origin.shard.0.to_le_bytes());
        layout.bytes(&origin.incarnation.0.to_le_bytes());
        layout.bytes(&origin.run_number.to_le_bytes());
        layout.bytes(&origin.run_ordinal.to_le_bytes());
        Self(layout.hash())
    }
}

/// The bytes to hash: a kind, then fixed-width little-endian fields. Written by hand, because stored ids depend on the
/// layout and it must not change with an encoder's version.
struct Layout<const N: usize> {
    bytes: [u8; N],
    filled: usize,
}

impl<const N: usize> Layout<N> {
    fn new(kind: u8) -> Self {
        let mut bytes = [0; N];
        bytes[0] = kind;
        Self { bytes, filled: 1 }
    }

    fn bytes(&mut self, field: &[u8]) {
        self.bytes[self.filled..self.filled + field.len()].copy_from_slice(field);
        self.filled += field.len();
    }

    /// Returns the 128-bit XXH3 hash, big-endian.
    fn hash(self) -> [u8; 16] {
        assert_eq!(self.filled, N, "the layout is completely filled");
        xxh3_128(&self.bytes).to_be_bytes()
    }
}

#[cfg(test)]
mod tests;

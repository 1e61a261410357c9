//! The identity and counters of a shard, in one record that every entry rewrites. Counters that ids derive from only
//! increase.

use serde::{Deserialize, Serialize};
use transport::{ClusterId, HybridTime, Incarnation, ShardId};

use super::Span;
use crate::hash::linked;

/// The identity of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ShardIdentity {
    /// Its cluster.
    pub cluster: ClusterId,
    /// Its number.
    pub shard: ShardId,
    /// Its incarnation.
    pub incarnation: Incarnation,
    /// The number of shards in the cluster.
    pub shard_count: u32,
}

/// The shard's identity, counters and hashes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Meta {
    pub identity: ShardIdentity,
    /// Shard time of the last entry, in milliseconds.
    pub time_ms: u64,
    /// The last hybrid time issued.
    pub hybrid: HybridTime,
    pub runs: u64,
    /// The number of messages that the shard itself has generated.
    pub generated: u64,
    /// The number of slots (numeric ids used in store keys) assigned to instances and services.
    pub slots: u64,
    /// Number of the next job of the run queue.
    pub queue_next: u64,
    pub dead_letters: Span,
    /// The sequence numbers of the records of messages that are not history steps.
    pub messages: Span,
    /// The approximate bytes of all retained history steps and their index entries.
    pub history_bytes: u64,
    /// The number of steps pruned early to free space.
    pub pruned_steps: u64,
    /// The sum of the hashes of all instances.
    pub instances: u128,
    /// A hash chain over the records that the state hash does not cover otherwise, such as dead letters, gateway
    /// requests, idempotency keys and service items.
    pub chain: [u8; 16],
}

impl Meta {
    pub(crate) fn new(identity: ShardIdentity) -> Meta {
        Meta {
            identity,
            time_ms: 0,
            hybrid: HybridTime::default(),
            runs: 0,
            generated: 0,
            slots: 0,
            queue_next: 1,
            dead_letters: Span::default(),
            messages: Span::default(),
            history_bytes: 0,
            pruned_steps: 0,
            instances: 0,
            chain: [0; 16],
        }
    }

    /// Adds bytes to the hash chain.
    pub(crate) fn link(&mut self, tag: u8, bytes: &[u8]) {
        self.chain = linked(&self.chain, tag, bytes);
    }

    /// Replaces one instance's hash in the sum.
    pub(crate) fn fold(&mut self, old: Option<u128>, new: Option<u128>) {
        let less = self.instances.wrapping_sub(old.unwrap_or(0));
        self.instances = less.wrapping_add(new.unwrap_or(0));
    }
}

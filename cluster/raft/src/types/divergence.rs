//! The record of a replica whose state differs from the majority's.

use cluster::StateHash;
use serde::{Deserialize, Serialize};
use transport::ShardId;

use super::NodeId;

/// The error code of a diverged replica.
pub const DIVERGED: &str = "E-diverged";

/// A replica whose state differs from the majority's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Divergence {
    /// The shard.
    pub shard: ShardId,
    /// The number of applied entries at which the states were hashed.
    pub unit: u64,
    /// The hash that this replica computed.
    pub own: StateHash,
    /// The hash that the majority computed.
    pub majority: StateHash,
    /// The hash that each replica reported.
    pub reported: Vec<(NodeId, StateHash)>,
}

impl Divergence {
    /// Returns the index of the checkpoint's entry.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.unit.saturating_sub(1)
    }
}

//! Requested placements and the reasons for moves.
//!
//! A placement that is currently impossible is retained, and takes effect once it becomes possible.

use serde::{Deserialize, Serialize};
use transport::NodeId;

use super::ShardView;

/// A requested placement of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// The requested leader; `None` lets the controller choose.
    pub leader: Option<NodeId>,
    /// The requested replicas, ascending; empty lets the controller choose.
    pub replicas: Vec<NodeId>,
    /// The origin of the request.
    pub reason: PlacementReason,
}

/// The origin of a requested placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlacementReason {
    /// An operator chose the leader. It stays until the next rebalance, even if leaders are unbalanced.
    Transfer,
    /// A rebalance chose the placement. The request is dropped once met, because the planner keeps balanced counts.
    Rebalance,
}

impl Placement {
    /// Returns whether the shard has this placement.
    #[must_use]
    pub fn is_reached(&self, shard: &ShardView) -> bool {
        let mut held = shard.replicas.clone();
        held.sort_unstable();
        self.leader.is_none_or(|node| shard.leader == Some(node))
            && (self.replicas.is_empty() || self.replicas == held)
    }
}

/// The reason for a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveReason {
    /// The replica diverged from the majority.
    Diverged,
    /// The shard has too few replicas.
    Missing,
    /// A node is draining or gone.
    NodeLeaving,
    /// The shard has too many replicas.
    Surplus,
    /// Replicas or leaders are unbalanced.
    Unbalanced,
    /// The leader's disk is full.
    Full,
    /// The leader's clock is wrong.
    WrongClock,
    /// An operator requested this leader.
    Transfer,
    /// A rebalance requested the move.
    Rebalance,
    /// Several of the shard's replicas are in one zone. Requires semantics version 4.
    Zones,
}

impl From<PlacementReason> for MoveReason {
    fn from(reason: PlacementReason) -> MoveReason {
        match reason {
            PlacementReason::Transfer => MoveReason::Transfer,
            PlacementReason::Rebalance => MoveReason::Rebalance,
        }
    }
}

impl std::fmt::Display for MoveReason {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self {
            MoveReason::Diverged => "the replica diverged",
            MoveReason::Missing => "a replica is missing",
            MoveReason::NodeLeaving => "a node is draining or gone",
            MoveReason::Surplus => "surplus replica",
            MoveReason::Unbalanced => "replicas or leaders are unbalanced",
            MoveReason::Full => "the leader's disk is full",
            MoveReason::WrongClock => "the leader's clock is wrong",
            MoveReason::Transfer => "transfer",
            MoveReason::Rebalance => "rebalance",
            MoveReason::Zones => "replicas share a zone",
        })
    }
}

//! Requested placements and the reasons for moves.
//!
//! A placement that is currently impossible is retained, and takes effect once it becomes possible.

use serde::{Deserialize, Serialize};
use transport::NodeId;

use super::ShardView;

/// A requested placement of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The requested leader; `None` lets the controller choose.
    pub leader: Option<NodeId>,
    /// The requested replicas, ascending; empty lets the controller choose.
    pub replicas: Vec<NodeId>,
    /// The origin of the request.
    pub wish: Wish,
}

/// The origin of a requested placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wish {
    /// An operator chose the leader. It stays until the next rebalance, even if leaders are unbalanced.
    Transfer,
    /// A rebalance. The request is dropped once it is met, because its counts are balanced.
    Rebalance,
}

impl Place {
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
pub enum Reason {
    /// The replica diverged from the majority.
    Differs,
    /// The shard has too few replicas.
    Missing,
    /// A node is draining or gone.
    Leaves,
    /// The shard has too many replicas.
    Surplus,
    /// Replicas or leaders are unbalanced.
    Uneven,
    /// The leader's disk is full.
    Full,
    /// The leader's clock is wrong.
    WrongClock,
    /// An operator requested this leader.
    Transfer,
    /// A rebalance requested the move.
    Rebalance,
}

impl From<Wish> for Reason {
    fn from(wish: Wish) -> Reason {
        match wish {
            Wish::Transfer => Reason::Transfer,
            Wish::Rebalance => Reason::Rebalance,
        }
    }
}

impl std::fmt::Display for Reason {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self {
            Reason::Differs => "the replica diverged",
            Reason::Missing => "a replica is missing",
            Reason::Leaves => "a node is draining or gone",
            Reason::Surplus => "surplus replica",
            Reason::Uneven => "replicas or leaders are unbalanced",
            Reason::Full => "the leader's disk is full",
            Reason::WrongClock => "the leader's clock is wrong",
            Reason::Transfer => "transfer",
            Reason::Rebalance => "rebalance",
        })
    }
}

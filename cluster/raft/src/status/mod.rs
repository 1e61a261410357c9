//! The cluster status as known to one node: members, shards and moves.
//!
//! It is built only from local state and heartbeats, so it is available while other nodes are down.

pub(crate) mod copies;
mod health;
mod overview;
mod redundancy;
mod turns;

use std::time::Duration;

use cluster::StateHash;
use cluster::placement::{Move, MoveReason, Placement};
use cluster::system::Member;
use transport::{ClusterId, Incarnation, ShardId};

use crate::types::{NodeId, Problem};
pub use copies::GroupCopy;
pub(crate) use overview::Overview;
pub use overview::ProblemSource;
pub use redundancy::Redundancy;
pub(crate) use turns::TurnStatus;

/// The status of a shard. All but its id and its load are those of its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardStatus {
    /// The shard.
    pub shard: ShardId,
    /// The first shard of its group.
    pub group: ShardId,
    /// The shard's incarnation.
    pub incarnation: Incarnation,
    /// Its leader, if known.
    pub leader: Option<NodeId>,
    /// The nodes that have a replica.
    pub replicas: Vec<NodeId>,
    /// The applied entries of the local replica, or else as reported by the leader.
    pub applied: u64,
    /// The current state hash of the local replica, or else the hash of the leader's last checkpoint.
    pub state_hash: Option<StateHash>,
    /// The applied-entry count and the majority's hash at the last comparison of the replicas' states. The hash is
    /// absent if there was no majority and the shard has halted.
    pub agreed: Option<(u64, Option<StateHash>)>,
    /// The nodes whose replica has diverged and is quarantined.
    pub fenced: Vec<NodeId>,
    /// Nodes whose replica is damaged, has stopped or is being rebuilt.
    pub damaged: Vec<NodeId>,
    /// The recent commands per second.
    pub load: u64,
    /// The move in progress, if any.
    pub moving: Option<MoveStatus>,
    /// The requested placement, if any.
    pub place: Option<Placement>,
    /// The replicas that are catching up.
    pub behind: Vec<LaggingReplica>,
}

/// A replica that is catching up with its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LaggingReplica {
    /// The node that holds it.
    pub node: NodeId,
    /// The number of entries by which it lags.
    pub units: u64,
    /// The bytes received so far of an incoming snapshot.
    pub snapshot_bytes: Option<u64>,
}

/// A move in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MoveStatus {
    /// The move.
    pub step: Move,
    /// The reason for the move, if known to this node.
    pub reason: Option<MoveReason>,
    /// The percentage of the log that a new replica last reported as applied.
    pub percent: Option<u64>,
}

/// The status of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    /// The member.
    pub member: Member,
    /// The time since its last report; zero for this node.
    pub silence: Duration,
    /// Whether it counts as silent.
    pub is_silent: bool,
    /// Whether its clock is skewed beyond the limit, so that it should not lead any shard.
    pub has_wrong_clock: bool,
    /// How far its clock is ahead of the median, in milliseconds, if it reported recently.
    pub clock_ahead_ms: Option<i64>,
    /// The number of shards that it leads.
    pub leads: u32,
    /// The number of its shard replicas.
    pub replicas: u32,
    /// The commands per second of the shards that it leads.
    pub load: u64,
    /// The problems that it reports.
    pub problems: Vec<Problem>,
}

/// The last reported status of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// The node that holds it.
    pub node: NodeId,
    /// The time since that node's last report; zero for this node.
    pub silence: Duration,
    /// Whether it counts as silent.
    pub is_silent: bool,
    /// Whether it has diverged and is quarantined.
    pub is_fenced: bool,
    /// The number of applied entries, if it was ever reported.
    pub applied: Option<u64>,
    /// The length of its log, including uncommitted entries.
    pub held: Option<u64>,
}

/// The status of the cluster, as known to this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// This node.
    pub local: NodeId,
    /// The cluster.
    pub cluster: Option<ClusterId>,
    /// Whether this node was removed from the cluster, in which case the other fields are stale.
    pub is_removed: bool,
    /// Whether this node is disconnected from the bus, so that other nodes may only appear silent.
    pub is_off_bus: bool,
    /// All members.
    pub nodes: Vec<NodeStatus>,
    /// All shards.
    pub shards: Vec<ShardStatus>,
}

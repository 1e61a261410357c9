//! The cluster as one node knows it: members, shards, moves. The shard map, this node's replicas and
//! the reports of the others come before it; the gateway, for people, after it. Guarantees: an answer
//! without asking anybody, so that it comes also where others are down. Left to others: showing it.

mod health;
mod overview;

use std::time::Duration;

use cluster::StateHash;
use cluster::placement::{Move, Place, Reason};
use cluster::system::Member;
use transport::{ClusterId, Incarnation, ShardId};

use crate::types::{NodeId, Problem};
pub(crate) use overview::Overview;
pub use overview::ProblemSource;

/// One replica, as this node knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardStatus {
    /// The shard.
    pub shard: ShardId,
    /// Which incarnation of it.
    pub incarnation: Incarnation,
    /// Who leads it.
    pub leader: Option<NodeId>,
    /// The nodes that hold it.
    pub replicas: Vec<NodeId>,
    /// Units applied: here where a replica is here, else as its leader reported.
    pub applied: u64,
    /// The hash of the state now where a replica is here, else of the leader's last checkpoint.
    pub state_hash: Option<StateHash>,
    /// The unit of the last checkpoint that the replicas gave a verdict on, and what the majority
    /// said there; no hash where there was no majority, and the shard has stopped.
    pub agreed: Option<(u64, Option<StateHash>)>,
    /// Nodes whose replica was found to differ and does not take part until it begins anew.
    pub fenced: Vec<NodeId>,
    /// Nodes whose replica is damaged, has stopped or is being rebuilt.
    pub damaged: Vec<NodeId>,
    /// Messages and other commands that it took in a second, lately.
    pub load: u64,
    /// The move of it that is under way.
    pub moving: Option<Moving>,
    /// Where it was asked to be.
    pub place: Option<Place>,
    /// Replicas that catch up.
    pub behind: Vec<Behind>,
}

/// A replica that catches up with its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Behind {
    /// The node that holds it.
    pub node: NodeId,
    /// Units that it has not applied yet, of what its leader has.
    pub units: u64,
    /// Bytes that came so far of a snapshot that it is being sent.
    pub snapshot_bytes: Option<u64>,
}

/// A move under way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moving {
    /// The move.
    pub step: Move,
    /// Why it is made; none where its decision is not known here yet.
    pub reason: Option<Reason>,
    /// How much of the log a replica that is added has, of 100, as it reported last.
    pub percent: Option<u64>,
}

/// One member, as this node knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    /// The member.
    pub member: Member,
    /// How long it has been silent; zero for this node.
    pub silence: Duration,
    /// Whether it counts as silent.
    pub is_silent: bool,
    /// Whether it found that its clock is not that of the others, and leads nothing.
    pub has_wrong_clock: bool,
    /// How far its clock is ahead of the median of the nodes, in milliseconds; none where that was
    /// not heard lately.
    pub clock_ahead_ms: Option<i64>,
    /// Shards that it leads.
    pub leads: u32,
    /// Shards of which it holds a replica.
    pub replicas: u32,
    /// Messages and other commands that the shards took in a second that it leads.
    pub load: u64,
    /// What is wrong on it, by its own report.
    pub problems: Vec<Problem>,
}

/// One replica, as it was heard last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// The node that holds it.
    pub node: NodeId,
    /// How long that node has been silent; zero for this one.
    pub silence: Duration,
    /// Whether it counts as silent.
    pub is_silent: bool,
    /// Whether it was found to differ and does not take part.
    pub is_fenced: bool,
    /// Units applied, all of them committed; none where it was never heard.
    pub applied: Option<u64>,
    /// Units that its log holds, whether committed or not.
    pub held: Option<u64>,
}

/// The cluster, as this node knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// This node.
    pub local: NodeId,
    /// The cluster.
    pub cluster: Option<ClusterId>,
    /// Whether this node was removed from it: what else is said here is old then.
    pub is_removed: bool,
    /// Whether this node has no connection to the bus, so that it may hear none of the others.
    pub is_off_bus: bool,
    /// All members.
    pub nodes: Vec<NodeStatus>,
    /// All shards.
    pub shards: Vec<ShardStatus>,
}

//! The wire format of heartbeats.

use cluster::StateHash;
use cluster::agreement::Agreement;
use cluster::store::GroupId;
use serde::{Deserialize, Serialize};
use transport::{ClusterId, Incarnation, ShardId};

use super::log_ends::LogEnds;
use crate::types::{NodeId, NodeInfo, Problem};

/// A message that a node broadcasts to all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Heartbeat {
    /// The sender is looking for a cluster.
    Seeking(Seeking),
    /// The status of a member.
    Report(Report),
    /// A notice from the system leader to a removed node. Releases that do not know this variant ignore it.
    Removal(Removal),
    /// The ends of the sender's logs. Requires semantics version 5.
    LogEnds(LogEnds),
}

/// A notice to a removed node that still reports as a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// The removed node.
    pub node: NodeId,
    /// The cluster that it was removed from.
    pub cluster: ClusterId,
    /// The incarnation of the system group that issued the notice.
    pub incarnation: Incarnation,
    /// The version of the system state that the notice is based on.
    pub version: u64,
}

/// A node without a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seeking {
    /// The node.
    pub node: NodeId,
    /// Its name and address.
    pub info: NodeInfo,
    /// The number of times it has proposed to form a new cluster.
    pub rounds: u64,
    /// The proposal to form a cluster that it has accepted, as proposer, round and cluster id.
    pub promise: Option<(NodeId, u64, ClusterId)>,
    /// Its wall clock at the time of sending, in Unix nanoseconds.
    pub clock: u64,
}

/// The status of a member and its replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The node.
    pub node: NodeId,
    /// Its name and address.
    pub info: NodeInfo,
    /// Its cluster.
    pub cluster: ClusterId,
    /// A number that increases with every start of the node.
    pub incarnation: u32,
    /// A random number that distinguishes two processes with the same node id.
    pub process: u64,
    /// Whether the node has finished starting. Only such nodes prove that their cluster already exists on the bus.
    pub serving: bool,
    /// Whether its disk is full, so that it keeps its replicas but accepts no new work.
    pub full: bool,
    /// The system group.
    pub system: SystemReport,
    /// Its replicas.
    pub shards: Vec<ShardReport>,
    /// The shards whose local replica has diverged from the majority and no longer participates.
    pub fenced: Vec<ShardId>,
    /// Its wall clock at the time of sending, in Unix nanoseconds.
    pub clock: u64,
    /// Whether its clock is skewed beyond the limit.
    pub wrong_clock: bool,
}

/// A node's health, sent after its [`Report`] in the same message. Older releases ignore these trailing bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The size of the node's cluster and whether it has data.
    pub weight: Weight,
    /// The groups whose replica on this node is damaged, stopped or being rebuilt.
    pub damaged: Vec<u32>,
    /// The problems of this node.
    pub problems: Vec<Problem>,
}

impl Health {
    pub(crate) fn is_damaged(&self, group: GroupId) -> bool {
        self.damaged.contains(&group.0)
    }
}

/// A node's progress, sent in the message of its [`Report`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The length of its longest current or recent stall.
    pub stall_ms: u64,
    /// Whether it leaves its work to the other nodes.
    pub is_withdrawn: bool,
    /// The members whose reports it does not receive. A node cannot notice by itself that its messages are lost.
    pub unheard: Vec<NodeId>,
}

/// The facts that decide which of two clusters with the same name may stay on a bus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weight {
    /// Whether a program was ever deployed. Without one there are no instances and no messages.
    pub has_data: bool,
    /// The number of nodes.
    pub members: u32,
}

impl Weight {
    /// Returns whether this cluster must leave the bus to `other`. A cluster with data never has to.
    pub(crate) fn yields_to(self, other: Self) -> bool {
        !self.has_data && (other.has_data || other.members > self.members)
    }
}

/// A node's replica of the system group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SystemReport {
    /// The group's incarnation.
    pub incarnation: Incarnation,
    /// The replica's current term.
    pub term: u64,
    /// Whether this node is the leader.
    pub leads: bool,
    /// The number of applied entries.
    pub applied: u64,
}

/// The status of a shard replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardReport {
    /// The shard.
    pub shard: ShardId,
    /// The shard's incarnation.
    pub incarnation: Incarnation,
    /// The replica's current term.
    pub term: u64,
    /// Whether this node is the leader.
    pub leads: bool,
    /// The number of applied entries.
    pub applied: u64,
    /// The length of the log, including uncommitted entries.
    pub held: u64,
    /// The bytes received so far of an incoming snapshot.
    pub receiving: Option<u64>,
    /// The commands applied per second.
    pub load: u64,
    /// The applied-entry count and state hash at the last checkpoint, where replicas compare their states. A follower
    /// reports them only until the leader has logged the majority's hash.
    pub checkpoint: Option<(u64, StateHash)>,
    /// On the leader, the applied-entry count and the majority's hash at the last completed state comparison. The hash
    /// is absent if there was no majority and the shard has halted.
    pub agreed: Option<(u64, Option<StateHash>)>,
}

/// Returns the result of the last state comparison in the form of `ShardReport::agreed`.
pub(crate) fn agreed(agreement: &Agreement) -> Option<(u64, Option<StateHash>)> {
    (agreement.count > 0).then_some((agreement.unit, agreement.hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_cluster_yields() {
        let of = |has_data, members| Weight { has_data, members };
        assert!(of(false, 5).yields_to(of(true, 1)));
        assert!(of(false, 1).yields_to(of(false, 3)));
        assert!(!of(false, 3).yields_to(of(false, 3)));
        assert!(!of(true, 1).yields_to(of(true, 5)));
        assert!(!of(true, 1).yields_to(of(false, 5)));
    }
}

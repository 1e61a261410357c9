//! What a node tells all others of itself: that it looks for its cluster, or how it is. The node that sends it comes
//! before it, the board of every other node after it. Left to others: when it is told.

use cluster::StateHash;
use cluster::agreement::Agreement;
use cluster::store::GroupId;
use serde::{Deserialize, Serialize};
use transport::{ClusterId, Incarnation, ShardId};

use crate::types::{NodeId, NodeInfo, Problem};

/// One word of a node to all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Heartbeat {
    /// It has no cluster yet.
    Seeking(Seeking),
    /// It is a member.
    Report(Report),
    /// It leads the system group, and hears a node that was removed. A release that does not know this word skips it.
    Removal(Removal),
}

/// A node speaks as a member that is none any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// That node.
    pub node: NodeId,
    /// The cluster that it was removed from.
    pub cluster: ClusterId,
    /// Which incarnation of the system group says so.
    pub incarnation: Incarnation,
    /// The version of the members that it goes by.
    pub version: u64,
}

/// A node without a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seeking {
    /// The node.
    pub node: NodeId,
    /// Its name and address.
    pub info: NodeInfo,
    /// Proposals that it has made.
    pub rounds: u64,
    /// The proposal that it is promised to: proposer, round, cluster.
    pub promise: Option<(NodeId, u64, ClusterId)>,
    /// What its wall clock showed when it sent this, in nanoseconds since 1970.
    pub clock: u64,
}

/// A member, and what it holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The node.
    pub node: NodeId,
    /// Its name and address.
    pub info: NodeInfo,
    /// Its cluster.
    pub cluster: ClusterId,
    /// Which incarnation of the node.
    pub incarnation: u32,
    /// Drawn by its process: two of one id differ in it.
    pub process: u64,
    /// Whether it serves; a node that only starts has no say about the cluster's id.
    pub serving: bool,
    /// Whether its disk is full: it keeps its replicas, and takes no new work.
    pub full: bool,
    /// The system group.
    pub system: SystemReport,
    /// Its replicas.
    pub shards: Vec<ShardReport>,
    /// Shards whose replica here was found to differ from the majority's and does not take part.
    pub fenced: Vec<ShardId>,
    /// What its wall clock showed when it sent this, in nanoseconds since 1970.
    pub clock: u64,
    /// Whether it found that its clock is not that of the others.
    pub wrong_clock: bool,
}

/// Follows a [`Report`] in the same message. Releases that do not know it ignore the trailing bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The contents of the node's cluster.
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

/// Decides which of two clusters with the same name stays on the bus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weight {
    /// Whether a program was ever deployed. Without one there are no instances and no messages.
    pub has_data: bool,
    /// The number of nodes.
    pub members: u32,
}

impl Weight {
    /// Whether this cluster gives way to `other`. A cluster with data never does.
    pub(crate) fn yields_to(self, other: Self) -> bool {
        !self.has_data && (other.has_data || other.members > self.members)
    }
}

/// A node's replica of the system group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SystemReport {
    /// Which incarnation of it.
    pub incarnation: Incarnation,
    /// The term that it knows.
    pub term: u64,
    /// Whether this node leads.
    pub leads: bool,
    /// Units applied.
    pub applied: u64,
}

/// A replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardReport {
    /// The shard.
    pub shard: ShardId,
    /// Which incarnation of it.
    pub incarnation: Incarnation,
    /// The term that it knows.
    pub term: u64,
    /// Whether this node leads.
    pub leads: bool,
    /// Units applied.
    pub applied: u64,
    /// Units that its log holds, whether committed or not.
    pub held: u64,
    /// Bytes that came so far of a snapshot that it is being sent.
    pub receiving: Option<u64>,
    /// Commands that it took in a second.
    pub load: u64,
    /// This replica's hash of the state at the last checkpoint, with the unit of that. A follower
    /// says it only while no verdict is known.
    pub checkpoint: Option<(u64, StateHash)>,
    /// Of the leader: the unit of the last verdict, and what the majority said; no hash where there
    /// was no majority, and the shard has stopped.
    pub agreed: Option<(u64, Option<StateHash>)>,
}

/// A verdict as it is reported.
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

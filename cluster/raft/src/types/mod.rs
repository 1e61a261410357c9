//! The types that all raft groups share, including openraft's type configuration.
//!
//! The formats on disk and on the wire do not depend on openraft's types; see `log::encoding` and `rpc::encoding`.

mod divergence;
mod fitness;
mod hold;
mod payload;
mod problem;
mod proposal;
mod quarantine;

use std::cmp::Ordering;
use std::fmt;
use std::marker::PhantomData;

use bytes::Bytes;
use cluster::SystemState;
use cluster::store::GroupId;
use openraft::impls::leader_id_adv;
use openraft::{AsyncRuntime, RaftTypeConfig};
use serde::{Deserialize, Serialize};
use transport::ShardId;

pub use divergence::{DIVERGED, Divergence};
pub use fitness::{Condition, Fitness, Impairment, NODE_STALLED};
pub use hold::{HoldRequest, HoldStep};
pub use payload::Reference;
pub use problem::Problem;
pub use proposal::Proposal;
pub use quarantine::{QuarantineVote, QuarantineVotes, TurnQuarantine};

/// The system group.
pub const SYSTEM: GroupId = GroupId(0);

/// Returns the id of the group whose first shard is `shard`.
#[must_use]
pub fn group_of(shard: ShardId) -> GroupId {
    GroupId(shard.0 + 1)
}

/// The id of a node. It is generated once, stored in the data directory, and never reused.
pub type NodeId = u64;

/// The number of bits in a node id; see `records::identity`.
const NODE_BITS: u32 = 48;

/// The id of a replica, which raft calls a node: the node's id and the number of its earlier replicas of that shard.
///
/// Raft assumes that an id keeps its log forever. A node that is assigned a shard again starts with an empty log, so it
/// needs a new id; otherwise old membership entries would make it a voter.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ReplicaId(u64);

impl ReplicaId {
    /// Returns the id of replica `number` on `node`. The first has number 0.
    #[must_use]
    pub const fn new(node: NodeId, number: u16) -> Self {
        Self((number as u64) << NODE_BITS | node)
    }

    /// Returns the replica's node.
    #[must_use]
    pub const fn node(self) -> NodeId {
        self.0 & ((1 << NODE_BITS) - 1)
    }

    /// Returns the replica's number on its node.
    #[must_use]
    pub const fn number(self) -> u16 {
        (self.0 >> NODE_BITS) as u16
    }
}

impl From<NodeId> for ReplicaId {
    /// Returns the first replica of a node.
    fn from(node: NodeId) -> Self {
        Self::new(node, 0)
    }
}

impl fmt::Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.number() {
            0 => write!(f, "{}", self.node()),
            number => write!(f, "{}/{number}", self.node()),
        }
    }
}

/// A leader id in openraft's advanced mode: term and replica.
pub type LeaderId = leader_id_adv::LeaderId<u64, ReplicaId>;
/// Id of an entry: leader and index.
pub type LogId = openraft::LogId<LeaderId>;
/// A vote. Once `committed`, it denotes an established leader.
pub type Vote = openraft::impls::Vote<LeaderId>;
/// The content of an entry: blank, commands, or a membership.
pub type Payload = openraft::EntryPayload<EntryData, ReplicaId, NodeInfo>;
/// One entry of a group's log.
pub type Entry = openraft::Entry<LeaderId, Payload>;
/// The voters and learners of a group.
pub type Membership = openraft::Membership<ReplicaId, NodeInfo>;
/// A membership with the log id that set it.
pub type StoredMembership = openraft::StoredMembership<LeaderId, ReplicaId, NodeInfo>;

/// Returns the number of entries up to and including `last`, which is its log index plus one. The state store calls
/// this count a "unit".
#[must_use]
pub fn units(last: Option<LogId>) -> u64 {
    last.map_or(0, |id| id.index() + 1)
}

/// The encoded command entry: opaque to raft and to the log.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct EntryData(pub Bytes);

impl fmt::Debug for EntryData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl fmt::Display for EntryData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The state machine's encoded response to an entry, which is opaque to raft.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AppliedEntry(pub Vec<u8>);

/// A node's name and address, as stored in a membership.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NodeInfo {
    /// The node's name, unique in its cluster.
    pub name: String,
    /// The `host:port` of its HTTP gateway, or empty if it has none.
    pub http: String,
}

impl fmt::Display for NodeInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.http)
    }
}

/// Returns a member's name and address.
#[must_use]
pub fn info_of(state: &SystemState, node: NodeId) -> NodeInfo {
    let member = state.members.get(&transport::NodeId(node));
    member.map_or_else(NodeInfo::default, |member| NodeInfo {
        name: member.name.clone(),
        http: member.http.clone(),
    })
}

/// The configuration that production and tests use.
pub type Config = TypeConfig<openraft_rt_tokio::TokioRuntime>;

/// openraft's type configuration, generic over the runtime so that a simulation can provide its own.
pub struct TypeConfig<R>(PhantomData<fn() -> R>);

impl<R> fmt::Debug for TypeConfig<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TypeConfig")
    }
}

impl<R> Clone for TypeConfig<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for TypeConfig<R> {}

impl<R> Default for TypeConfig<R> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<R> PartialEq for TypeConfig<R> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<R> Eq for TypeConfig<R> {}

impl<R> PartialOrd for TypeConfig<R> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<R> Ord for TypeConfig<R> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

impl<R: AsyncRuntime> RaftTypeConfig for TypeConfig<R> {
    type D = EntryData;
    type R = AppliedEntry;
    type NodeId = ReplicaId;
    type Node = NodeInfo;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Payload = Payload;
    type Entry = Entry;
    type AsyncRuntime = R;
    type Responder<T>
        = openraft::impls::OneshotResponder<Self, T>
    where
        T: openraft::OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: openraft::OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_replica_of_a_node_has_its_id() {
        let node = (1 << NODE_BITS) - 1;
        let first = ReplicaId::from(node);
        let encoded = postcard::to_stdvec(&first).unwrap();
        assert_eq!(encoded, postcard::to_stdvec(&node).unwrap());
        let later = ReplicaId::new(node, u16::MAX);
        assert_eq!((later.node(), later.number()), (node, u16::MAX));
        assert_eq!((first.node(), first.number()), (node, 0));
        assert_ne!(first, later);
    }
}

//! The types that every raft group of this project is built with. They come before everything
//! else in this crate: the log stores `EntryData`, the network carries it, the state machine
//! answers with `AppliedEntry`. Guarantees: the encoding on disk and on the wire never depends on
//! them (`log::encoding` has its own). What the bytes mean is left to `cluster`.

mod divergence;
mod hold;
mod payload;
mod problem;
mod proposal;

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
pub use hold::{HoldRequest, Step};
pub use payload::Reference;
pub use problem::Problem;
pub use proposal::Proposal;

/// The system group.
pub const SYSTEM: GroupId = GroupId(0);

/// The group of a shard.
#[must_use]
pub fn group_of(shard: ShardId) -> GroupId {
    GroupId(shard.0 + 1)
}

/// Id of a node within its cluster. Made once, kept in the node's data folder, never reused.
pub type NodeId = u64;

/// Bits of a node's id; see `records::identity`.
const NODE_BITS: u32 = 48;

/// Id of a replica within its group, which is what raft calls a node: the node, and how often it was given that shard
/// before. Raft takes an id for one log for ever. A node that comes back with an empty log reads in the old entries who
/// voted when they were written; under an id of its own it finds itself in none of them.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ReplicaId(u64);

impl ReplicaId {
    /// The replica of a node with that number: 0 for the first.
    #[must_use]
    pub const fn new(node: NodeId, number: u16) -> Self {
        Self((number as u64) << NODE_BITS | node)
    }

    /// The node that holds it.
    #[must_use]
    pub const fn node(self) -> NodeId {
        self.0 & ((1 << NODE_BITS) - 1)
    }

    /// Which replica of that node it is.
    #[must_use]
    pub const fn number(self) -> u16 {
        (self.0 >> NODE_BITS) as u16
    }
}

impl From<NodeId> for ReplicaId {
    /// The first replica of a node.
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

/// The leader of a term, as openraft's advanced mode has it: (term, replica).
pub type LeaderId = leader_id_adv::LeaderId<u64, ReplicaId>;
/// Id of an entry: leader and index.
pub type LogId = openraft::LogId<LeaderId>;
/// A vote, or the lead once `committed`.
pub type Vote = openraft::impls::Vote<LeaderId>;
/// What an entry holds: nothing, a command, or a membership.
pub type Payload = openraft::EntryPayload<EntryData, ReplicaId, NodeInfo>;
/// One entry of a group's log.
pub type Entry = openraft::Entry<LeaderId, Payload>;
/// The voters and learners of a group.
pub type Membership = openraft::Membership<ReplicaId, NodeInfo>;
/// A membership with the log id that set it.
pub type StoredMembership = openraft::StoredMembership<LeaderId, ReplicaId, NodeInfo>;

/// The unit of the store that holds everything up to an entry: a log begins at index 0, a store's
/// units at 1.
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

/// What applying one entry answers to the one who proposed it: encoded, opaque to raft.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AppliedEntry(pub Vec<u8>);

/// What a membership knows of a node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NodeInfo {
    /// The node's name, unique in its cluster.
    pub name: String,
    /// Where its HTTP gateway listens, `host:port`; empty if it has none.
    pub http: String,
}

impl fmt::Display for NodeInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.http)
    }
}

/// What a group's membership knows of a node.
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

/// openraft's type configuration, generic over the task runtime so that a simulation can bring
/// its own. It holds nothing.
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

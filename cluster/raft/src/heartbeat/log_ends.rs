//! The wire format in which nodes tell each other where their logs end, so that a recovery can find the newest.

use serde::{Deserialize, Serialize};
use transport::Incarnation;

use crate::types::{NodeId, ReplicaId};

/// The ends of a node's logs of the groups that may need a recovery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnds {
    /// The node.
    pub node: NodeId,
    /// One item for each such group.
    pub ends: Vec<LogEnd>,
}

/// The last entry in the log of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    /// The id of the replica's group.
    pub group: u32,
    /// The group's incarnation.
    pub incarnation: Incarnation,
    /// The replica's number on its node.
    pub number: u16,
    /// The entry's term, leader and index. Raft considers the log with the greater value more up to date.
    pub last: (u64, ReplicaId, u64),
}

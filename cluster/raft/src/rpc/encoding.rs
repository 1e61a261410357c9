//! Encodes messages between nodes, and raft's records in the state store, as a version byte followed by postcard.
//!
//! Raft's types have their own wire structs here, so the format is independent of openraft. Decoding never panics.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::types::{LeaderId, LogId, Membership, NodeInfo, ReplicaId, StoredMembership, Vote};

/// The first byte of every message. Other versions are rejected.
pub const VERSION: u8 = 1;

/// An error from decoding a message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The version is unsupported.
    #[error("the message has protocol version {found}, but this node reads version {VERSION}")]
    Version {
        /// The version byte; 0 for an empty message.
        found: u8,
    },
    /// The message is truncated or invalid.
    #[error("the message is malformed: {0}")]
    Malformed(String),
}

/// A log id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireLogId {
    term: u64,
    node: ReplicaId,
    index: u64,
}

impl From<LogId> for WireLogId {
    fn from(id: LogId) -> Self {
        Self {
            term: id.committed_leader_id().term,
            node: id.committed_leader_id().node_id,
            index: id.index(),
        }
    }
}

impl From<WireLogId> for LogId {
    fn from(id: WireLogId) -> Self {
        let leader = LeaderId {
            term: id.term,
            node_id: id.node,
        };
        LogId::new(leader, id.index)
    }
}

/// A vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireVote {
    term: u64,
    node: ReplicaId,
    committed: bool,
}

impl From<Vote> for WireVote {
    fn from(vote: Vote) -> Self {
        Self {
            term: vote.leader_id.term,
            node: vote.leader_id.node_id,
            committed: vote.committed,
        }
    }
}

impl From<WireVote> for Vote {
    fn from(vote: WireVote) -> Self {
        if vote.committed {
            Vote::new_committed(vote.term, vote.node)
        } else {
            Vote::new(vote.term, vote.node)
        }
    }
}

/// The voters (two sets during a membership change) and all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireMembership {
    voters: Vec<BTreeSet<ReplicaId>>,
    nodes: BTreeMap<ReplicaId, NodeInfo>,
}

impl From<&Membership> for WireMembership {
    fn from(membership: &Membership) -> Self {
        Self {
            voters: membership.get_joint_config().clone(),
            nodes: membership
                .nodes()
                .map(|(id, node)| (*id, node.clone()))
                .collect(),
        }
    }
}

impl TryFrom<WireMembership> for Membership {
    type Error = WireError;

    fn try_from(wire: WireMembership) -> Result<Self, WireError> {
        if wire.voters.is_empty() {
            return Ok(Membership::default());
        }
        Membership::new(wire.voters, wire.nodes)
            .map_err(|error| WireError::Malformed(error.to_string()))
    }
}

/// A membership and the entry that set it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireStoredMembership {
    log_id: Option<WireLogId>,
    membership: WireMembership,
}

impl From<&StoredMembership> for WireStoredMembership {
    fn from(stored: &StoredMembership) -> Self {
        Self {
            log_id: stored.log_id().map(Into::into),
            membership: stored.membership().into(),
        }
    }
}

impl TryFrom<WireStoredMembership> for StoredMembership {
    type Error = WireError;

    fn try_from(wire: WireStoredMembership) -> Result<Self, WireError> {
        let membership = wire.membership.try_into()?;
        Ok(StoredMembership::new(
            wire.log_id.map(Into::into),
            membership,
        ))
    }
}

/// Encodes a message.
pub fn encode<T: Serialize>(message: &T) -> Bytes {
    transport::codec::with_version(message, VERSION)
        .expect("postcard encodes every message of this module")
}

/// Decodes a message.
///
/// # Errors
/// Fails if `bytes` is not a complete message of this version.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, WireError> {
    match bytes.split_first() {
        Some((&VERSION, rest)) => {
            postcard::from_bytes(rest).map_err(|error| WireError::Malformed(error.to_string()))
        }
        Some((&found, _)) => Err(WireError::Version { found }),
        None => Err(WireError::Version { found: 0 }),
    }
}

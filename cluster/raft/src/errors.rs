//! The errors of groups, state machines and proposals that several modules share.

use std::time::Duration;

use cluster::store::{GroupId, StoreError};

use crate::types::{Divergence, NodeId};

/// An error from an operation on a raft group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// This node is not the leader.
    #[error("E-not-leader: this node is not the leader of group {group}")]
    NotLeader {
        /// The group.
        group: GroupId,
        /// The current leader, if known.
        leader: Option<NodeId>,
        /// Whether the operation certainly had no effect.
        unsent: bool,
    },
    /// The group has stopped on this node.
    #[error("E-group-stopped: group {group} has stopped on this node: {reason}")]
    Stopped {
        /// The group.
        group: GroupId,
        /// The cause.
        reason: String,
    },
    /// The operation was rejected, for example because another membership change is in progress.
    #[error("E-group-refused: group {group} rejected the operation: {reason}")]
    Refused {
        /// The group.
        group: GroupId,
        /// The cause.
        reason: String,
    },
    /// The operation timed out and may still take effect.
    #[error("E-group-deadline: group {group} did not respond within {} ms", after.as_millis())]
    Deadline {
        /// The group.
        group: GroupId,
        /// The timeout.
        after: Duration,
    },
}

/// A fatal state machine error, which stops the group on this node.
#[derive(Debug, thiserror::Error)]
pub enum MachineError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// This replica's state differs from the majority's.
    #[error(
        "E-diverged: this replica of shard {} has diverged at log index {}: its state hash is {}, the majority's \
         is {}",
        .0.shard, .0.index(), .0.own, .0.majority
    )]
    Diverged(Box<Divergence>),
    /// An entry cannot be decoded, or the state machine failed.
    #[error("{0}")]
    Broken(String),
}

impl MachineError {
    pub(crate) fn broken(error: impl std::fmt::Display) -> Self {
        Self::Broken(error.to_string())
    }
}

/// An error from proposing commands.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum ProposeError {
    /// This node is not the leader.
    #[error("E-not-leader: this node is not the leader of {group}")]
    NotLeader {
        /// The group's display name.
        group: String,
        /// The current leader, if known.
        hint: Option<NodeId>,
    },
    /// The proposal queue is full, or its delay is too long.
    #[error(
        "E-overloaded: {group} gets more requests than it can process; try again in {retry_after_ms} ms"
    )]
    Overloaded {
        /// The group's display name.
        group: String,
        /// The suggested delay before a retry.
        retry_after_ms: u64,
    },
    /// One command is too large for an entry.
    #[error("E-too-large: a command of {bytes} bytes exceeds the entry limit of {bytes_max} bytes")]
    TooLarge {
        /// The command's size.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The disk of the leader is full; nothing was written.
    #[error("{reason}")]
    Full {
        /// A message with the free and the required space.
        reason: String,
    },
    /// The proposal may or may not be committed. Retry it only if its sequence number lets the shard deduplicate it.
    #[error("E-outcome-unknown: {reason}; the operation may or may not have taken effect")]
    Unknown {
        /// The cause.
        reason: String,
    },
    /// The group is not running on this node, or has failed.
    #[error("E-unavailable: {reason}")]
    Unavailable {
        /// The cause.
        reason: String,
    },
    /// The shard has halted because no majority of its replicas agrees on a state.
    #[error("E-disagreement: {reason}")]
    Halted {
        /// A message that names the shard and the next step.
        reason: String,
    },
    /// The leader has too much unflushed state to accept client requests.
    #[error(
        "E-disk-behind: the leader of {group} has {bytes} unflushed bytes; try again in {retry_after_ms} ms"
    )]
    Behind {
        /// The group's display name.
        group: String,
        /// The amount of unflushed state.
        bytes: u64,
        /// The suggested delay before a retry.
        retry_after_ms: u64,
    },
}

impl ProposeError {
    /// Returns whether the proposal certainly had no effect.
    #[must_use]
    pub const fn is_unsent(&self) -> bool {
        matches!(
            self,
            Self::Overloaded { .. }
                | Self::Behind { .. }
                | Self::TooLarge { .. }
                | Self::Full { .. }
                | Self::Halted { .. }
        )
    }
}

/// Converts a group error into the error for the proposer.
#[must_use]
pub fn propose_error(group: GroupId, error: GroupError) -> ProposeError {
    match error {
        GroupError::NotLeader { leader, .. } => ProposeError::NotLeader {
            group: group_name(group),
            hint: leader,
        },
        GroupError::Deadline { .. } => ProposeError::Unknown {
            reason: error.to_string(),
        },
        other => ProposeError::Unavailable {
            reason: other.to_string(),
        },
    }
}

/// Returns a group's display name: that of its first shard.
#[must_use]
pub fn group_name(group: GroupId) -> String {
    match group.0 {
        0 => "the system group".to_owned(),
        number => format!("shard {}", number - 1),
    }
}

/// Returns the error message for two processes with the same node id.
pub(crate) fn duplicate_node_message(node: NodeId, other: &str) -> String {
    format!(
        "E-node-twice: another process is running as node {node:016x} ({other}), probably from a copied data \
         directory; stop one of the two, and restart it with an empty data directory to join as a new node"
    )
}

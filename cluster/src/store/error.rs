//! The errors of a state store.

use std::sync::Arc;

use super::GroupId;

/// An error of the state store. It is cheap to clone, because a failed store returns the same error to every caller.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// Reading or writing failed.
    #[error("state store could not {operation}: {reason}")]
    Io {
        /// The operation, phrased to follow "could not".
        operation: &'static str,
        /// The error from the operating system or the storage engine.
        reason: Arc<str>,
    },
    /// An earlier write failed, so the store accepts no more writes and retrying is useless. Commits that did not reach
    /// the disk can be recovered from the log. Reads still work.
    #[error(
        "state store stopped after a failed write ({reason}); free or repair the disk and restart the node, which \
         recovers from its log"
    )]
    Poisoned {
        /// The first failure.
        reason: Arc<str>,
    },
    /// The stored data of a group is invalid.
    #[error(
        "state of group {group} is corrupt: {reason}; the node rebuilds it if another node has an intact replica"
    )]
    Corrupt {
        /// The group.
        group: GroupId,
        /// A description of the damage.
        reason: Arc<str>,
    },
    /// The files that all groups share are damaged, so no group can be opened.
    #[error("E-store-corrupt: the state directory is damaged: {reason}")]
    Unreadable {
        /// A description of the damage.
        reason: Arc<str>,
    },
    /// The group is already open.
    #[error(
        "state of group {group} is already open; close the first handle before opening it again"
    )]
    InUse {
        /// The group.
        group: GroupId,
    },
    /// The group was removed, or the node of this handle crashed.
    #[error("state of group {group} is closed")]
    Closed {
        /// The group.
        group: GroupId,
    },
    /// The index of a commit did not increase.
    #[error("unit {index} cannot follow unit {committed}: log indexes must grow")]
    StaleIndex {
        /// The log index of the rejected commit.
        index: u64,
        /// The log index of the last successful commit.
        committed: u64,
    },
    /// A key or value outside its limits.
    #[error("{part} of {bytes} bytes is outside its limits of {bytes_min} to {bytes_max} bytes")]
    Limit {
        /// `key` or `value`.
        part: &'static str,
        /// Its size.
        bytes: usize,
        /// The smallest allowed size.
        bytes_min: usize,
        /// The largest allowed size.
        bytes_max: usize,
    },
    /// The pairs of a snapshot are not in ascending order of their keys.
    #[error("snapshot is out of order after {pairs} pairs; it was not installed")]
    Order {
        /// How many pairs were in order.
        pairs: u64,
    },
    /// The source of a snapshot failed.
    #[error("snapshot could not be read: {reason}; it was not installed")]
    Source {
        /// The source's error.
        reason: Arc<str>,
    },
}

impl StoreError {
    /// The stable code that documentation and clients use.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Io { .. } => "E-store-io",
            Self::Poisoned { .. } => "E-store-stopped",
            Self::Corrupt { .. } | Self::Unreadable { .. } => "E-store-corrupt",
            Self::InUse { .. } => "E-store-in-use",
            Self::Closed { .. } => "E-store-closed",
            Self::StaleIndex { .. } => "E-store-index",
            Self::Limit { .. } => "E-store-limit",
            Self::Order { .. } => "E-store-order",
            Self::Source { .. } => "E-store-snapshot",
        }
    }
}

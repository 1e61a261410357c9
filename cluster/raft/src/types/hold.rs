//! The requests that a backup's coordinator sends to the nodes that hold its data.

use serde::{Deserialize, Serialize};
use transport::ShardId;

/// A request to a node that holds data for a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldRequest {
    /// The backup's number.
    pub backup: u64,
    /// The step to perform.
    pub step: HoldStep,
}

/// A step of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldStep {
    /// Retain a view of this node's replica of a shard.
    View(ShardId),
    /// Also retain the shard's log entries from that view to the backup's marker entry, once it is applied.
    Tail(ShardId),
    /// Return some bytes of a group's section, or none at the end.
    Read {
        /// The group.
        group: u32,
        /// The offset of the first byte.
        offset: u64,
    },
    /// Postpone the expiry of the retained data.
    Renew,
    /// Free the retained data.
    Release,
}

//! The requests that a backup's coordinator sends to the nodes that hold its data.

use serde::{Deserialize, Serialize};
use transport::ShardId;

/// A request to a node that holds data for a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldRequest {
    /// The number of the backup's cut.
    pub backup: u64,
    /// The step to perform.
    pub step: HoldStep,
}

/// A step of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldStep {
    /// Hold a view of this node's replica of a shard.
    View(ShardId),
    /// Add the entries up to the cut, once they are applied.
    Tail(ShardId),
    /// Return some bytes of a group's section, or none at the end.
    Read {
        /// The group.
        group: u32,
        /// The offset of the first byte.
        offset: u64,
    },
    /// Renew the hold.
    Renew,
    /// Release the hold.
    Release,
}

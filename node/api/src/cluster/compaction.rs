//! Types for compacting the state files on request.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The state of the last requested compaction.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CompactionView {
    /// The members of the cluster.
    pub nodes: Vec<NodeCompaction>,
}

/// The state of a compaction on one node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeCompaction {
    /// The node's name.
    pub node: String,
    /// Whether the node is still compacting.
    pub running: bool,
    /// The current size of its state files. Absent if the node does not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Why deleted data remains on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

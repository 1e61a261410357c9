//! The proposal to form a new cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::ClusterId;

use super::{NodeId, NodeInfo};

/// A proposal to form a cluster. One node makes it, and all its members must accept it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The node that made the proposal and alone may execute it.
    pub proposer: NodeId,
    /// The proposer's count of proposals, which orders its attempts.
    pub round: u64,
    /// The id of the proposed cluster.
    pub cluster: ClusterId,
    /// The founding members.
    pub members: BTreeMap<NodeId, NodeInfo>,
}

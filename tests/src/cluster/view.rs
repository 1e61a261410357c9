//! The fields of `GET /v1/cluster` that tests read.

use serde::Deserialize;

/// The cluster as one node sees it.
#[derive(Clone, Debug, Deserialize)]
pub struct View {
    /// The id of the node that responded.
    pub answered_by: u64,
    /// All members.
    pub nodes: Vec<MemberView>,
    /// All shards.
    pub shards: Vec<ShardView>,
}

/// A node of the cluster.
#[derive(Clone, Debug, Deserialize)]
pub struct MemberView {
    /// The node id.
    pub id: u64,
    /// The node name.
    pub name: String,
    /// The membership state: `live`, `silent` or `leaving`.
    pub state: String,
    /// The number of shards that the node leads.
    pub leads: u32,
    /// The number of shard replicas that the node holds.
    pub replicas: u32,
    /// Commands per second on the shards that the node leads.
    pub load: u64,
}

/// One shard.
#[derive(Clone, Debug, Deserialize)]
pub struct ShardView {
    /// The shard number.
    pub id: u32,
    /// The id of the node that leads the shard.
    pub leader: Option<u64>,
    /// The ids of the nodes with a replica.
    pub replicas: Vec<u64>,
    /// The index of the last log entry applied on the responding node, if that node holds a replica.
    pub applied: u64,
    /// The hash of the shard's state on the responding node.
    pub state_hash: String,
}

impl View {
    /// Returns the name of a shard's leader.
    #[must_use]
    pub fn leader_of(&self, shard: u32) -> Option<&str> {
        let leader = self.shards.iter().find(|one| one.id == shard)?.leader?;
        self.nodes
            .iter()
            .find(|node| node.id == leader)
            .map(|node| node.name.as_str())
    }

    /// Returns the member with this name.
    #[must_use]
    pub fn member(&self, name: &str) -> Option<&MemberView> {
        self.nodes.iter().find(|node| node.name == name)
    }
}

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

/// One member.
#[derive(Clone, Debug, Deserialize)]
pub struct MemberView {
    /// Its id.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// `live`, `silent` or `leaving`.
    pub state: String,
    /// The number of shards that it leads.
    pub leads: u32,
    /// The number of replicas that it holds.
    pub replicas: u32,
    /// Commands per second on the shards that it leads.
    pub load: u64,
}

/// One shard.
#[derive(Clone, Debug, Deserialize)]
pub struct ShardView {
    /// Its number.
    pub id: u32,
    /// The id of the node that leads it.
    pub leader: Option<u64>,
    /// The ids of the nodes with a replica.
    pub replicas: Vec<u64>,
    /// The last applied index on the responding node, if it holds a replica.
    pub applied: u64,
    /// The state hash of that replica.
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

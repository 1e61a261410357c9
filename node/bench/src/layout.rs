//! The raft groups of a running cluster and their leaders.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The part of `GET /v1/cluster` that describes groups, in a form that also fits releases with one group per shard.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Layout {
    nodes: Vec<Node>,
    shards: Vec<Shard>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct Node {
    id: u64,
    name: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct Shard {
    id: u32,
    group: Option<u32>,
    leader: Option<u64>,
    replicas: Vec<u64>,
    moving: Option<String>,
}

impl Layout {
    /// Returns the leader of each group, by the group's first shard.
    pub(super) fn leaders(&self) -> BTreeMap<u32, Option<u64>> {
        let shards = self.shards.iter();
        shards
            .map(|shard| (shard.group.unwrap_or(shard.id), shard.leader))
            .collect()
    }

    /// Returns the name of the node that leads `shard`.
    pub(super) fn leader_of(&self, shard: u32) -> Option<&str> {
        let leader = self.shards.iter().find(|one| one.id == shard)?.leader?;
        let node = self.nodes.iter().find(|node| node.id == leader)?;
        Some(&node.name)
    }

    /// Returns whether every group has a leader, none is being moved, and leaders and replicas are spread evenly.
    pub(super) fn is_settled(&self) -> bool {
        let is_first = |shard: &&Shard| shard.group.is_none_or(|group| group == shard.id);
        let groups = || self.shards.iter().filter(is_first);
        let nodes = || self.nodes.iter().map(|node| node.id);
        let led = |node| groups().filter(|one| one.leader == Some(node)).count();
        let held = |node| groups().filter(|one| one.replicas.contains(&node)).count();
        let fewest = nodes().map(held).min().unwrap_or(0);
        let share = groups().count().div_ceil(self.nodes.len().max(1));
        groups().all(|group| group.leader.is_some() && group.moving.is_none())
            && nodes().all(|node| held(node) <= fewest + 1 && led(node) <= share)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn layout(shards: &Value) -> Layout {
        let nodes = json!([{ "id": 7, "name": "node-1" }]);
        serde_json::from_value(json!({ "nodes": nodes, "shards": shards })).unwrap()
    }

    #[test]
    fn shards_of_one_group_count_once() {
        let shard = |id, group| json!({ "id": id, "group": group, "leader": 7, "replicas": [7] });
        let layout = layout(&json!([shard(0, 0), shard(1, 0), shard(2, 2)]));
        assert_eq!(layout.leaders(), [(0, Some(7)), (2, Some(7))].into());
        assert_eq!(layout.leader_of(1), Some("node-1"));
        assert!(layout.is_settled());
    }

    #[test]
    fn earlier_releases_have_a_group_for_each_shard() {
        let shard = |id, leader: Value| json!({ "id": id, "leader": leader, "replicas": [7] });
        let layout = layout(&json!([shard(0, json!(7)), shard(1, Value::Null)]));
        assert_eq!(layout.leaders(), [(0, Some(7)), (1, None)].into());
        assert_eq!(layout.leader_of(1), None);
        assert!(!layout.is_settled());
    }

    #[test]
    fn a_cluster_has_not_settled_until_a_new_node_has_its_share() {
        let shard = |id| json!({ "id": id, "leader": 7, "replicas": [7] });
        let mut layout = layout(&json!([shard(0), shard(1)]));
        let name = "node-2".to_owned();
        layout.nodes.push(Node { id: 8, name });
        assert!(!layout.is_settled());
        layout.shards[1].replicas.push(8);
        assert!(!layout.is_settled());
        layout.shards[1].leader = Some(8);
        assert!(layout.is_settled());
    }
}

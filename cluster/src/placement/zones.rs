//! Zones: groups of nodes that may fail together, such as the nodes of one data centre.

use std::collections::BTreeMap;

use transport::NodeId;

/// The zone of each node that has one. A node without a zone shares its zone with no other node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Zones(pub BTreeMap<NodeId, String>);

impl Zones {
    /// Counts the nodes among `others` that are in the zone of `node`, not including `node` itself.
    pub(super) fn neighbours(&self, node: NodeId, others: impl Iterator<Item = NodeId>) -> usize {
        let Some(zone) = self.0.get(&node) else {
            return 0;
        };
        others
            .filter(|other| *other != node && self.0.get(other) == Some(zone))
            .count()
    }

    /// Returns whether a majority of `voters` remains after the loss of any one zone.
    #[must_use]
    pub fn keeps_quorum(&self, voters: &[NodeId]) -> bool {
        let in_zone = |node: &NodeId| 1 + self.neighbours(*node, voters.iter().copied());
        voters.iter().all(|node| in_zone(node) * 2 < voters.len())
    }

    /// Picks `count` nodes, as few as possible from each zone. Earlier candidates are preferred.
    pub(super) fn spread(&self, mut candidates: Vec<NodeId>, count: usize) -> Vec<NodeId> {
        let mut picked = Vec::new();
        while picked.len() < count {
            let rank = |at: &usize| self.neighbours(candidates[*at], picked.iter().copied());
            let Some(best) = (0..candidates.len()).min_by_key(rank) else {
                break;
            };
            picked.push(candidates.remove(best));
        }
        picked
    }
}

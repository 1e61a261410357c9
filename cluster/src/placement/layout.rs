//! The division of a new cluster's shards into raft groups.

use std::ops::Range;

use transport::ShardId;

use crate::store::KeyPrefix;

/// Up to this many nodes share one group, so that replacing one of three nodes splits nothing.
const ONE_GROUP_NODES_MAX: usize = 4;

/// The groups with which a cluster was founded. It never changes, because a replica that replays a log from its start
/// needs the range that the group had then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    /// The number of shards.
    pub shard_count: u32,
    /// The number of founding groups, whose shards share a store and a log. `None` if every shard has a group of its
    /// own, and neither keys nor commands name their shard.
    pub groups: Option<u32>,
}

impl Layout {
    /// Returns the first shards of `count` groups of nearly equal size, ascending.
    pub fn even(self, count: u32) -> impl DoubleEndedIterator<Item = ShardId> {
        (0..count).map(move |group| ShardId(group * self.shard_count / count))
    }

    /// Returns the first shards of the founding groups, ascending.
    pub fn founding_groups(self) -> impl Iterator<Item = ShardId> {
        self.even(self.groups.unwrap_or(self.shard_count))
    }

    /// Returns the shards with which the group at `first` was founded; none if a split created it.
    #[must_use]
    pub fn founding_shards(self, first: ShardId) -> Range<u32> {
        let count = self.groups.unwrap_or(self.shard_count);
        let group = (first.0 * count).div_ceil(self.shard_count.max(1));
        let start = |group: u32| group * self.shard_count / count.max(1);
        if group < count && start(group) == first.0 {
            first.0..start(group + 1)
        } else {
            first.0..first.0
        }
    }

    /// Returns the prefix of a shard's keys.
    #[must_use]
    pub const fn prefix(self, shard: ShardId) -> KeyPrefix {
        match self.groups {
            Some(_) => KeyPrefix::of(shard),
            None => KeyPrefix::NONE,
        }
    }
}

/// Returns the number of groups for a cluster of this size: the largest power of two within the number of nodes, so
/// that halving gives groups of equal size.
#[must_use]
pub fn groups_for(nodes: usize, shard_count: u32) -> u32 {
    if nodes <= ONE_GROUP_NODES_MAX {
        1
    } else {
        (1 << nodes.ilog2()).min(shard_count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn founding_groups_cover_each_shard_once() {
        for shard_count in [1, 2, 7, 16, 4096] {
            for groups in [None, Some(1), Some(2), Some(3), Some(7), Some(shard_count)] {
                let groups = groups.map(|groups| groups.min(shard_count));
                let layout = Layout {
                    shard_count,
                    groups,
                };
                let founded = |shard| layout.founding_shards(shard);
                let all = (0..shard_count).map(ShardId).flat_map(founded);
                assert!(all.eq(0..shard_count), "{layout:?}");
                assert!(layout.founding_groups().all(|it| !founded(it).is_empty()));
            }
        }
    }

    #[test]
    fn groups_grow_with_the_nodes() {
        let groups = [1, 4, 5, 6, 9, 50].map(|nodes| groups_for(nodes, 16));
        assert_eq!(groups, [1, 1, 4, 4, 8, 16]);
    }
}

//! Types for raft groups, each of which replicates a range of shards.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The status of a raft group: a range of shards with one log, one leader and the same replicas.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct GroupView {
    /// The group's number, which is that of its first shard.
    pub group: u32,
    /// The group's first shard.
    pub first: u32,
    /// The group's last shard, inclusive.
    pub last: u32,
    /// The id of the leader node; null if there is no leader.
    pub leader: Option<u64>,
    /// The ids of the nodes that hold a replica.
    pub replicas: Vec<u64>,
    /// The recent rate of messages and other commands per second, summed over the group's shards.
    pub load: u64,
}

impl GroupView {
    /// Returns the group's shards.
    #[must_use]
    pub fn range(&self) -> ShardRange {
        ShardRange {
            first: self.first,
            last: self.last,
        }
    }
}

/// The shards of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShardRange {
    /// The first shard.
    pub first: u32,
    /// The last shard, inclusive.
    pub last: u32,
}

impl ShardRange {
    /// Returns whether the range includes a shard.
    #[must_use]
    pub fn contains(self, shard: u32) -> bool {
        (self.first..=self.last).contains(&shard)
    }

    /// Returns whether the range has only one shard.
    #[must_use]
    pub fn is_single(self) -> bool {
        self.first == self.last
    }

    /// Formats the range as `shard 3` or `shards 0-7`.
    #[must_use]
    pub fn label(self) -> String {
        if self.is_single() {
            format!("shard {self}")
        } else {
            format!("shards {self}")
        }
    }
}

impl fmt::Display for ShardRange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_single() {
            write!(out, "{}", self.first)
        } else {
            write!(out, "{}-{}", self.first, self.last)
        }
    }
}

/// The body of `POST /v1/cluster/split`. With neither `shard` nor `groups`, the group with the most shards is halved.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SplitRequest {
    /// Halve the group that has this shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<u32>,
    /// Halve the widest groups until the cluster has this many. Only this form is safe to repeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<u32>,
    /// Whether to return the resulting groups without splitting. Default: false.
    #[serde(default)]
    pub dry_run: bool,
}

/// The result of a split.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SplitView {
    /// All groups of the cluster after the split, in ascending order.
    pub groups: Vec<ShardRange>,
}

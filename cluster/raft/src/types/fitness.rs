//! A node's own judgement of whether it makes progress, which `health::progress` keeps up to date.

use std::collections::BTreeSet;

use transport::ShardId;

/// The error code of a node that makes no progress.
pub const NODE_STALLED: &str = "E-node-stalled";

/// The reason why a node makes no progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impairment {
    /// A flush of the log does not return.
    Log,
    /// The state store has reached its limit of unflushed data, and writes none of it.
    Store,
    /// A replica does not apply committed entries that other replicas have applied.
    Apply,
    /// The node receives the reports of other nodes, but they do not receive its own.
    Unheard,
}

impl std::fmt::Display for Impairment {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self {
            Self::Log => "its disk does not flush the log",
            Self::Store => "its disk does not write the state",
            Self::Apply => "it does not apply entries that the other replicas have applied",
            Self::Unheard => "the other nodes do not receive its messages",
        })
    }
}

/// The condition of a node as a whole.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Condition {
    /// It makes progress.
    #[default]
    Healthy,
    /// It is slow, but keeps its roles, because no majority of the nodes does better.
    Slow(Impairment),
    /// Like `Slow`, for so long that it is more likely hung than slow.
    Stuck(Impairment),
    /// It leaves leadership, services and streams to a healthy majority.
    Withdrawn(Impairment),
    /// It receives no reports from a majority. It cannot tell whether it is cut off or the others have stopped.
    Alone,
}

impl Condition {
    /// Returns whether other nodes take over this node's work.
    #[must_use]
    pub const fn is_withdrawn(self) -> bool {
        matches!(self, Self::Withdrawn(_))
    }

    /// Returns whether the node waits for its disk.
    #[must_use]
    pub const fn is_disk_stalled(self) -> bool {
        match self {
            Self::Healthy | Self::Alone => false,
            Self::Slow(cause) | Self::Stuck(cause) | Self::Withdrawn(cause) => {
                matches!(cause, Impairment::Log | Impairment::Store)
            }
        }
    }

    /// Describes an impairment, with its error code.
    #[must_use]
    pub fn problem(self) -> Option<String> {
        match self {
            Self::Healthy | Self::Alone => None,
            Self::Slow(cause) | Self::Stuck(cause) => Some(format!(
                "{NODE_STALLED}: {cause}, and no healthy majority can take over"
            )),
            Self::Withdrawn(cause) => Some(format!(
                "{NODE_STALLED}: {cause}, so it leaves its work to the other nodes"
            )),
        }
    }
}

/// The work that a node can do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fitness {
    /// The condition of the node.
    pub condition: Condition,
    /// The shards whose leader this node has not reached for longer than an election takes.
    pub unreachable: BTreeSet<ShardId>,
}

impl Fitness {
    /// Returns whether a lasting connection for a shard should stay on this node.
    #[must_use]
    pub fn serves(&self, shard: ShardId) -> bool {
        !self.condition.is_withdrawn() && !self.unreachable.contains(&shard)
    }
}

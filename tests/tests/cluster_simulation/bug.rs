//! Seeded bugs, which prove that the simulation detects violations.

use cluster::Shard;
use cluster::shard::Mutant;

use crate::disk::DiskBug;

/// A bug injected into a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    None,
    /// The log reports unflushed writes as flushed.
    SkippedFlush,
    /// The log reports a vote before flushing it. A later flush may still persist it.
    EarlyVote,
    /// A crash loses a unit of a store, and keeps later ones.
    StoreDisorder,
    /// A node that gets a shard again reuses the id of its earlier replica.
    ReusedIds,
    /// Distant nodes use the timeouts of nearby ones.
    ShortTimes,
    /// A restarted follower votes at once, although its leader's lease may depend on it.
    NoLeaseGuard,
    /// A leader sends queued requests whose calls have ended.
    SendsWithdrawn,
    /// A mutation of the shard logic.
    Core(Mutant),
}

impl Bug {
    /// Every bug with the first seed to try. Runs are slow, so this is the seed that last exposed it.
    pub(crate) const ALL: [(Self, u64); 13] = [
        (Self::SkippedFlush, 0),
        (Self::EarlyVote, 0),
        (Self::StoreDisorder, 0),
        (Self::ReusedIds, 44),
        (Self::ShortTimes, 0),
        (Self::NoLeaseGuard, 1),
        (Self::SendsWithdrawn, 0),
        (Self::Core(Mutant::SkipChannelDedup), 0),
        (Self::Core(Mutant::SkipGatewayDedup), 1),
        (Self::Core(Mutant::DropQueue), 0),
        (Self::Core(Mutant::AckEarly), 0),
        (Self::Core(Mutant::DropTail), 2),
        (Self::Core(Mutant::ForeignEntropy(0)), 0),
    ];

    /// Returns the bug with this name, or `Bug::None`.
    pub(crate) fn named(name: &str) -> Self {
        let mut all = Self::ALL.into_iter().map(|(bug, _)| bug);
        all.find(|bug| format!("{bug:?}") == name)
            .unwrap_or(Self::None)
    }

    /// Whether the run has mailers. They would only slow down the search for other bugs.
    pub(crate) fn has_mail(self) -> bool {
        matches!(self, Self::None | Self::SendsWithdrawn)
    }

    pub(crate) fn disk_bug(self) -> DiskBug {
        match self {
            Self::SkippedFlush => DiskBug::SkippedFlush,
            Self::EarlyVote => DiskBug::EarlyVote,
            _ => DiskBug::None,
        }
    }

    /// Injects the bug into the shards that this machine opens in its next step.
    pub(crate) fn apply(self, machine: usize) {
        let mutant = match self {
            Self::Core(Mutant::ForeignEntropy(_)) => Mutant::ForeignEntropy(machine as u8),
            Self::Core(mutant) => mutant,
            _ => return,
        };
        Shard::mutate_all(Some(mutant));
    }
}

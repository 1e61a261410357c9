//! Seeded bugs: proof that the simulation is not blind. A run is given one by name; disks, stores and shards come
//! after it. Guarantees: without one, nothing is changed. Left to others: finding them (`main`).

use cluster::Shard;
use cluster::shard::Mutant;

use crate::disk::Lie;

/// A bug that a run is seeded with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    None,
    /// The log reports what it did not flush.
    SkippedFlush,
    /// The log reports a vote without its flush; the next flush may make up for it.
    EarlyVote,
    /// A crash loses a unit of a store, and keeps later ones.
    StoreDisorder,
    /// A node that is given a shard again takes part under the id that its earlier replica had.
    ReusedIds,
    /// Nodes that are far from each other wait no longer than near ones.
    ShortTimes,
    /// A follower that starts again votes at once, though its leader may rely on it for a lease.
    ForgottenPledge,
    /// A leader sends queued requests whose calls have ended.
    SendsWithdrawn,
    /// In the shards.
    Core(Mutant),
}

impl Bug {
    /// Each with the seed that is tried first, which showed it last time: a run takes long.
    pub(crate) const ALL: [(Self, u64); 13] = [
        (Self::SkippedFlush, 0),
        (Self::EarlyVote, 0),
        (Self::StoreDisorder, 0),
        (Self::ReusedIds, 44),
        (Self::ShortTimes, 0),
        (Self::ForgottenPledge, 1),
        (Self::SendsWithdrawn, 0),
        (Self::Core(Mutant::SkipChannelDedup), 0),
        (Self::Core(Mutant::SkipGatewayDedup), 1),
        (Self::Core(Mutant::DropQueue), 0),
        (Self::Core(Mutant::AckEarly), 0),
        (Self::Core(Mutant::DropTail), 2),
        (Self::Core(Mutant::ForeignEntropy(0)), 0),
    ];

    /// The bug of that name; none for any other.
    pub(crate) fn named(name: &str) -> Self {
        let mut all = Self::ALL.into_iter().map(|(bug, _)| bug);
        all.find(|bug| format!("{bug:?}") == name)
            .unwrap_or(Self::None)
    }

    /// Whether the run has mailers. They would only slow down the search for other bugs.
    pub(crate) fn has_mail(self) -> bool {
        matches!(self, Self::None | Self::SendsWithdrawn)
    }

    pub(crate) fn lie(self) -> Lie {
        match self {
            Self::SkippedFlush => Lie::SkippedFlush,
            Self::EarlyVote => Lie::EarlyVote,
            _ => Lie::None,
        }
    }

    /// Seeds the shards that this machine opens in its next step.
    pub(crate) fn apply(self, machine: usize) {
        let mutant = match self {
            Self::Core(Mutant::ForeignEntropy(_)) => Mutant::ForeignEntropy(machine as u8),
            Self::Core(mutant) => mutant,
            _ => return,
        };
        Shard::mutate_all(Some(mutant));
    }
}

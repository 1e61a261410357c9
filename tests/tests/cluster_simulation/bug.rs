//! Deliberately injected bugs, which prove that the simulation's checks detect violations.

use cluster::Shard;
use cluster::shard::Mutant;

use crate::disk::DiskBug;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    None,
    /// The log reports unflushed writes as flushed.
    SkippedFlush,
    /// The log reports a Raft vote as durable before flushing it. A later flush may still persist it.
    EarlyVote,
    /// A crash loses one commit of a state store but keeps later commits.
    StoreDisorder,
    /// A node that is assigned a shard for the second time reuses the Raft id of its earlier replica.
    ReusedIds,
    /// Nodes on a high-latency network use the timeouts meant for a low-latency one.
    ShortTimes,
    /// A restarted follower votes immediately, although the leader's read lease may rely on it not voting yet.
    NoLeaseGuard,
    /// A leader sends queued service requests even though the script has already cancelled those calls.
    SendsWithdrawn,
    /// A bug injected into the shard state machine.
    Core(Mutant),
}

impl Bug {
    /// Every bug, with the seed that last exposed it. The search starts at that seed because runs are slow.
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

    /// Whether the run includes the HTTP call workload of `mail.rs`, which would only slow the search for other bugs.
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

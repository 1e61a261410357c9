//! Deliberately injected bugs, which prove that the simulation's checks detect violations.

use cluster::Shard;
use cluster::shard::Mutant;

use crate::disk::DiskBug;
use crate::openings::Opening;
use crate::stores::StoreBug;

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
    /// A follower whose probe of the leader fails starts an election at once, and the voters ignore their leases.
    ProbeEndsLease,
    /// Followers grant the short lease to a leader of an older release, which serves reads for the long one.
    IgnoresOldLeaders,
    /// A crash loses the unflushed changes of a group's last shard, but keeps those of its other shards.
    ShardsFlushApart,
    /// A store reads the values of a damaged value file as absent. Only the mixed faults damage one.
    HiddenValueLoss,
    /// A bug injected into the state machine or into the code that splits groups.
    Core(Mutant),
}

impl Bug {
    /// All bugs, each with the seed that last exposed it. The search starts there.
    pub(crate) const ALL: [(Self, u64); 31] = [
        (Self::SkippedFlush, 4),
        (Self::EarlyVote, 0),
        (Self::StoreDisorder, 1),
        (Self::ReusedIds, 0),
        (Self::ShortTimes, 0),
        (Self::NoLeaseGuard, 2),
        (Self::SendsWithdrawn, 0),
        (Self::Core(Mutant::SkipChannelDedup), 0),
        (Self::Core(Mutant::SkipGatewayDedup), 2),
        (Self::Core(Mutant::DropQueue), 2),
        (Self::Core(Mutant::AckEarly), 1),
        (Self::Core(Mutant::DropTail), 19),
        (Self::Core(Mutant::ForeignEntropy(0)), 2),
        (Self::ProbeEndsLease, 0),
        (Self::IgnoresOldLeaders, 0),
        (Self::ShardsFlushApart, 2),
        (Self::HiddenValueLoss, 0),
        (Self::Core(Mutant::LocalSkipsNumber), 0),
        (Self::Core(Mutant::LocalSkipsHybridTime), 2),
        (Self::Core(Mutant::BudgetReadsClock(0)), 1),
        (Self::Core(Mutant::ParentAcceptsCommand), 0),
        (Self::Core(Mutant::ParentAnswersRead), 1),
        (Self::Core(Mutant::ChildStartsAtTermZero), 1),
        (Self::Core(Mutant::RecoveredParentKeepsShards), 1),
        (Self::Core(Mutant::BacklogStarvesShard), 0),
        (Self::Core(Mutant::ChildOpensEarly), 0),
        (Self::Core(Mutant::ChildLosesVote), 0),
        (Self::Core(Mutant::LearnerCreatesChild), 0),
        (Self::Core(Mutant::RemovedChildReturns), 3),
        (Self::Core(Mutant::CutCoversOneShard), 0),
        (Self::Core(Mutant::BackupSpansSplit), 0),
    ];

    /// Returns the bug with this name, or `Bug::None`.
    pub(crate) fn named(name: &str) -> Self {
        let mut all = Self::ALL.into_iter().map(|(bug, _)| bug);
        all.find(|bug| format!("{bug:?}") == name)
            .unwrap_or(Self::None)
    }

    /// Returns the opening that exposes the bug, if random faults rarely do.
    pub(crate) fn opening(self) -> Option<Opening> {
        let Self::Core(mutant) = self else {
            return (self == Self::ReusedIds).then_some(Opening::Return);
        };
        Some(match mutant {
            Mutant::BacklogStarvesShard | Mutant::ParentAcceptsCommand => Opening::Backlog,
            Mutant::ChildOpensEarly => Opening::LateFollowers,
            Mutant::ChildLosesVote => Opening::CrashAfterVote,
            Mutant::LearnerCreatesChild | Mutant::RemovedChildReturns => Opening::Moves,
            Mutant::CutCoversOneShard => Opening::LateCut,
            Mutant::BackupSpansSplit => Opening::SplitInBackup,
            _ => return None,
        })
    }

    /// Whether the run includes the HTTP call workload of `mail.rs`, which would only slow the search for other bugs.
    pub(crate) fn has_mail(self) -> bool {
        matches!(self, Self::None | Self::SendsWithdrawn)
    }

    pub(crate) fn needs_backups(self) -> bool {
        self == Self::Core(Mutant::DropTail)
    }

    pub(crate) fn disk_bug(self) -> DiskBug {
        match self {
            Self::SkippedFlush => DiskBug::SkippedFlush,
            Self::EarlyVote => DiskBug::EarlyVote,
            _ => DiskBug::None,
        }
    }

    pub(crate) fn store_bug(self) -> StoreBug {
        match self {
            Self::StoreDisorder => StoreBug::Disorder,
            Self::ShardsFlushApart => StoreBug::ShardsApart,
            _ => StoreBug::None,
        }
    }

    /// Injects the bug into this machine's next step, and into the shards that it opens in that step.
    pub(crate) fn apply(self, machine: usize, now_ms: u64) {
        Shard::mutate_all(match self {
            Self::Core(Mutant::ForeignEntropy(_)) => Some(Mutant::ForeignEntropy(machine as u8)),
            Self::Core(Mutant::BudgetReadsClock(_)) => Some(Mutant::BudgetReadsClock(now_ms)),
            Self::Core(mutant) => Some(mutant),
            _ => None,
        });
    }
}

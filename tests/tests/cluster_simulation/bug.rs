//! Deliberately injected bugs, which prove that the simulation's checks detect violations.

use cluster::Shard;
use cluster::shard::Mutant;

use crate::disk::DiskBug;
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
    /// A bug injected into the state machine or into the code that splits groups.
    Core(Mutant),
}

impl Bug {
    /// The bugs that seeds detect, each with the seed that last exposed it. The search starts there.
    pub(crate) const ALL: [(Self, u64); 23] = [
        (Self::SkippedFlush, 4),
        (Self::EarlyVote, 0),
        (Self::StoreDisorder, 0),
        (Self::ReusedIds, 44),
        (Self::ShortTimes, 0),
        (Self::NoLeaseGuard, 2),
        (Self::SendsWithdrawn, 0),
        (Self::Core(Mutant::SkipChannelDedup), 0),
        (Self::Core(Mutant::SkipGatewayDedup), 1),
        (Self::Core(Mutant::DropQueue), 2),
        (Self::Core(Mutant::AckEarly), 0),
        (Self::Core(Mutant::DropTail), 8),
        (Self::Core(Mutant::ForeignEntropy(0)), 2),
        (Self::ProbeEndsLease, 0),
        (Self::IgnoresOldLeaders, 0),
        (Self::ShardsFlushApart, 2),
        (Self::Core(Mutant::LocalSkipsNumber), 0),
        (Self::Core(Mutant::LocalSkipsHybridTime), 2),
        (Self::Core(Mutant::BudgetReadsClock(0)), 1),
        (Self::Core(Mutant::ParentAcceptsCommand), 2),
        (Self::Core(Mutant::ParentAnswersRead), 1),
        (Self::Core(Mutant::ChildStartsAtTermZero), 1),
        (Self::Core(Mutant::RecoveredParentKeepsShards), 1),
    ];

    /// Bugs that no seed is known to expose. `TROUPE_SIMULATION_PROCESS` can inject them into `one_seed`.
    const UNDETECTED: [Mutant; 7] = [
        Mutant::BacklogStarvesShard,
        Mutant::ChildOpensEarly,
        Mutant::ChildLosesVote,
        Mutant::LearnerCreatesChild,
        Mutant::RemovedChildReturns,
        Mutant::CutCoversOneShard,
        Mutant::BackupSpansSplit,
    ];

    /// Returns the bug with this name, or `Bug::None`.
    pub(crate) fn named(name: &str) -> Self {
        let detected = Self::ALL.into_iter().map(|(bug, _)| bug);
        let mut all = detected.chain(Self::UNDETECTED.map(Self::Core));
        all.find(|bug| format!("{bug:?}") == name)
            .unwrap_or(Self::None)
    }

    /// Whether the run includes the HTTP call workload of `mail.rs`, which would only slow the search for other bugs.
    pub(crate) fn has_mail(self) -> bool {
        matches!(self, Self::None | Self::SendsWithdrawn)
    }

    pub(crate) fn needs_backups(self) -> bool {
        use Mutant::{BackupSpansSplit, CutCoversOneShard, DropTail};
        matches!(
            self,
            Self::Core(DropTail | CutCoversOneShard | BackupSpansSplit)
        )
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

//! Detects diverged replicas: proposes a checkpoint, at which all hash their state, and logs the majority's hash.
//!
//! The task runs on every replica and acts only on the leader. An idle shard gets no checkpoints. A new leader
//! completes an undecided checkpoint, and a halted shard resumes once a majority agrees.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::agreement::{Decision, Verdict, decide};
use cluster::limits::VERDICT_REPLICAS_MAX;
use cluster::{Command, StateHash};
use tokio::time::Instant;
use transport::{NodeId, ShardId};

use super::DriverParts;

/// Periodically compares the replicas' state hashes while this node is the leader.
pub(crate) async fn run(parts: Arc<DriverParts>) {
    let every = Duration::from_millis(parts.limits.checkpoint_ms);
    let poll_interval = Duration::from_millis(parts.limits.agreement_poll_ms);
    let mut next = Instant::now() + every;
    let mut open = PendingCheckpoint::default();
    loop {
        let leads = parts.group.leads();
        if !leads {
            // The next leader decides a pending checkpoint.
            open = PendingCheckpoint::default();
        }
        match parts.agreement_status.undecided().filter(|_| leads) {
            Some(checkpoint) => {
                settle(&parts, checkpoint, &mut open).await;
                tokio::time::sleep(poll_interval).await;
            }
            None => tokio::time::sleep_until(next.min(Instant::now() + LEADERSHIP_POLL)).await,
        }
        if Instant::now() < next || open.is_awaited(&parts) {
            continue;
        }
        next = Instant::now() + every;
        let status = &parts.agreement_status;
        if parts.group.leads() && !status.is_stopped() && parts.group.applied() > status.covered() {
            // A failed proposal is retried at the next interval.
            let _ = parts.try_propose(Command::Checkpoint).await;
        }
    }
}

/// The maximum delay before a new leader picks up an undecided checkpoint.
const LEADERSHIP_POLL: Duration = Duration::from_secs(2);

/// The checkpoint whose hashes are being collected, and when collection started.
#[derive(Default)]
struct PendingCheckpoint {
    checkpoint: Option<(u64, Instant)>,
    has_warned: bool,
    is_abandoned: bool,
}

impl PendingCheckpoint {
    fn since(&mut self, unit: u64) -> Instant {
        match self.checkpoint {
            Some((open, since)) if open == unit => since,
            _ => {
                let now = Instant::now();
                *self = Self {
                    checkpoint: Some((unit, now)),
                    ..Self::default()
                };
                now
            }
        }
    }

    /// Warns once if the hashes differ and there is no majority yet.
    fn warn(&mut self, shard: ShardId, reported_hashes: &BTreeMap<NodeId, StateHash>) {
        let hashes: BTreeSet<&StateHash> = reported_hashes.values().collect();
        if hashes.len() > 1 && !self.has_warned {
            self.has_warned = true;
            tracing::warn!(%shard, ?reported_hashes, "replica state hashes differ; waiting for the remaining replicas");
        }
    }

    /// Returns whether this checkpoint blocks the next one, which it does until it is decided or times out.
    fn is_awaited(&self, parts: &DriverParts) -> bool {
        let (open, undecided) = (self.checkpoint, parts.agreement_status.undecided());
        let is_same = open.map(|(unit, _)| unit) == undecided.map(|(unit, _)| unit);
        open.is_some() && is_same && !self.is_abandoned
    }
}

/// Proposes the result of comparing the state hashes, if enough replicas have reported.
async fn settle(parts: &DriverParts, checkpoint: (u64, StateHash), open: &mut PendingCheckpoint) {
    let (unit, own) = checkpoint;
    let reports = reported_hashes(parts, unit, own);
    let (voters, _) = parts.group.members();
    let voters: BTreeSet<NodeId> = voters.into_iter().map(NodeId).collect();
    let is_late = open.since(unit).elapsed() >= Duration::from_millis(parts.limits.agreement_ms);
    let lost = if is_late {
        voters.clone()
    } else {
        BTreeSet::new()
    };
    let hash = match decide(&voters, &reports, &lost) {
        Decision::Majority(hash) => Some(hash),
        Decision::Impossible if parts.agreement_status.is_stopped() => return,
        Decision::Impossible => None,
        Decision::Open => {
            open.warn(parts.shard, &reports);
            open.is_abandoned = is_late;
            return;
        }
    };
    let reports = reports.into_iter().take(VERDICT_REPLICAS_MAX).collect();
    let verdict = Verdict {
        unit,
        hash,
        reported: reports,
    };
    parts.propose(Command::Agreed(verdict)).await;
}

/// Returns the state hashes that the replicas have reported for the checkpoint after `unit` entries.
fn reported_hashes(parts: &DriverParts, unit: u64, own: StateHash) -> BTreeMap<NodeId, StateHash> {
    let router = &parts.router;
    let mut reported_hashes = BTreeMap::from([(NodeId(router.endpoint.local), own)]);
    for report in router.board.reports() {
        let of_shard = report.shards.iter().find(|one| one.shard == parts.shard);
        if let Some((at, hash)) = of_shard.and_then(|one| one.checkpoint)
            && at == unit
        {
            reported_hashes.insert(NodeId(report.node), hash);
        }
    }
    reported_hashes
}

//! What this node tells all others of itself, from time to time, and soon where something changed. Its replicas and its
//! health come before it, the boards of the other nodes after it. Guarantees: nothing is told before this node is a
//! member. Left to others: what the others make of it (`heartbeat`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;

use crate::group::Group;
use crate::group::replica::LocalShard;
use crate::heartbeat::{self, Report, ReportSoon, ShardReport, SystemReport, agreed};
use crate::records::identity::Keeper;
use crate::status::Overview;
use crate::types::NodeInfo;

/// What reports are made from.
pub(crate) struct Reporter {
    /// Who this node is.
    pub(crate) keeper: Arc<Keeper>,
    /// This node's name and address.
    pub(crate) info: NodeInfo,
    /// How it is.
    pub(crate) overview: Arc<Overview>,
    pub(crate) soon: ReportSoon,
    /// Whether this node takes part for others to see.
    pub(crate) serving: AtomicBool,
}

impl Reporter {
    /// What this node tells of itself; none before it is a member.
    fn report(&self) -> Option<Report> {
        let identity = self.keeper.get();
        let Overview {
            router,
            quarantine,
            log,
            time,
            ..
        } = &*self.overview;
        let system = router.system()?;
        let system = SystemReport {
            incarnation: system.incarnation,
            term: term_of(&system.group),
            leads: system.group.leads(),
            applied: system.group.applied(),
        };
        let shards = router.locals();
        let now_ms = time.believed_ms();
        Some(Report {
            node: identity.node,
            info: self.info.clone(),
            cluster: identity.cluster?,
            incarnation: identity.incarnation,
            process: router.board.own().number,
            serving: self.serving.load(Ordering::Relaxed),
            full: log.shortage().is_some(),
            system,
            shards: shards
                .iter()
                .map(|local| of_shard(local, router.silent_after(), now_ms))
                .collect(),
            fenced: quarantine.shards(),
            wrong_clock: time.is_wrong(),
            clock: time.wall(),
        })
    }

    /// Tells all nodes.
    pub(crate) async fn tell(&self) {
        if let Some(report) = self.report() {
            let endpoint = &self.overview.router.endpoint;
            heartbeat::report(endpoint, report, self.overview.health()).await;
        }
    }

    /// From now on others see this node take part.
    pub(crate) fn serve(&self) {
        self.serving.store(true, Ordering::Relaxed);
        self.soon.ring();
    }
}

/// A leader that heard no quorum for `silent_after` does not say that it leads: it can commit nothing.
fn of_shard(local: &LocalShard, silent_after: Duration, now_ms: u64) -> ShardReport {
    let leads = local.group.leads();
    let standing = &local.standing;
    let verdict = || agreed(&standing.agreement());
    ShardReport {
        shard: local.id,
        incarnation: local.incarnation,
        term: term_of(&local.group),
        leads: local.group.leads_quorum(silent_after),
        applied: local.group.applied(),
        held: local.group.held(),
        receiving: local.group.receiving(),
        load: local.load.per_second(now_ms),
        // Once there is a verdict, a follower's word is of no more use to anybody.
        checkpoint: standing.own().filter(|_| leads).or(standing.undecided()),
        agreed: leads.then(verdict).flatten(),
    }
}

fn term_of(group: &Group) -> u64 {
    let vote = group.raft().server_metrics().borrow_watched().vote;
    vote.leader_id.term
}

/// Tells all nodes from time to time, and soon where leadership changes or a node that starts asks.
pub(crate) async fn tell_all(reporter: Arc<Reporter>) {
    let router = &reporter.overview.router;
    let every = Duration::from_millis(router.limits.report_ms);
    let at_least = Duration::from_millis(router.limits.hello_ms) / 2;
    loop {
        reporter.tell().await;
        tokio::time::sleep(at_least).await;
        tokio::select! {
            biased;
            () = tokio::time::sleep(every.saturating_sub(at_least)) => {}
            () = reporter.soon.rung() => {}
            () = router.board.asked() => {}
        }
    }
}

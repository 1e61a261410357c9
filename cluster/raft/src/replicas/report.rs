//! Broadcasts this node's status periodically and after changes, once it is a member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;

use crate::group::Group;
use crate::group::replica::LocalGroup;
use crate::heartbeat::{self, Report, ReportTrigger, ShardReport, Standing, SystemReport, agreed};
use crate::records::identity::IdentityStore;
use crate::status::Overview;
use crate::types::NodeInfo;

/// The sources of this node's status reports.
pub(crate) struct Reporter {
    pub(crate) identity_store: Arc<IdentityStore>,
    /// This node's name and address.
    pub(crate) info: NodeInfo,
    pub(crate) overview: Arc<Overview>,
    pub(crate) trigger: ReportTrigger,
    /// Whether this node has finished starting.
    pub(crate) serving: AtomicBool,
}

impl Reporter {
    /// Builds the report, or returns `None` before this node is a member.
    fn report(&self) -> Option<Report> {
        let identity = self.identity_store.get();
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
        let now_ms = time.trusted_ms();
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
                .flat_map(|local| of_group(local, router.silent_after(), now_ms))
                .collect(),
            fenced: quarantine.shards(),
            wrong_clock: time.is_wrong(),
            clock: time.wall(),
        })
    }

    pub(crate) async fn broadcast(&self) {
        if let Some(report) = self.report() {
            let endpoint = &self.overview.router.endpoint;
            // The votes are read after the report, so they cover every entry that it counts as applied.
            let (health, votes) = (self.overview.health(), self.overview.turns.votes());
            let progress = self.overview.router.progress();
            heartbeat::report(endpoint, report, health, votes, progress, self.standing()).await;
        }
    }

    fn standing(&self) -> Standing {
        let Overview {
            router,
            network,
            time,
            ..
        } = &*self.overview;
        let state = Arc::clone(&router.states.borrow());
        // Until it serves, this node may not know all members.
        let is_serving = self.serving.load(Ordering::Relaxed);
        let has_left = |node| is_serving && !state.members.contains_key(&transport::NodeId(node));
        Standing {
            flushes: network.flush_marks.report(has_left),
            clock: time.standing(),
        }
    }

    /// Marks this node as serving.
    pub(crate) fn serve(&self) {
        self.serving.store(true, Ordering::Relaxed);
        self.trigger.trigger();
    }
}

/// Builds the reports of a group's shards, which differ only in their load. A leader without a response from a quorum
/// for `silent_after` does not claim leadership, because it cannot commit.
fn of_group(local: &LocalGroup, silent_after: Duration, now_ms: u64) -> Vec<ShardReport> {
    let leads = local.group.leads();
    let agreement_status = &local.agreement_status;
    let verdict = || agreed(&agreement_status.agreement());
    let first = ShardReport {
        shard: local.id,
        incarnation: local.incarnation,
        term: term_of(&local.group),
        leads: local.group.leads_quorum(silent_after),
        applied: local.group.applied(),
        held: local.group.log_length(),
        receiving: local.group.receiving(),
        load: 0,
        // A follower reports its state hash only until the leader has logged the majority's.
        checkpoint: agreement_status
            .own()
            .filter(|_| leads)
            .or(agreement_status.undecided()),
        agreed: leads.then(verdict).flatten(),
    };
    let of_shard = |shard| ShardReport {
        shard,
        load: local.load.per_second(shard, now_ms),
        ..first.clone()
    };
    local.shards().map(of_shard).collect()
}

fn term_of(group: &Group) -> u64 {
    let vote = group.raft().server_metrics().borrow_watched().vote;
    vote.leader_id.term
}

/// Reports periodically, and early when triggered or when a starting node needs a report.
pub(crate) async fn run(reporter: Arc<Reporter>) {
    let router = &reporter.overview.router;
    let every = Duration::from_millis(router.limits.report_ms);
    let at_least = Duration::from_millis(router.limits.hello_ms) / 2;
    loop {
        reporter.overview.turns.check();
        reporter.broadcast().await;
        tokio::time::sleep(at_least).await;
        tokio::select! {
            biased;
            () = tokio::time::sleep(every.saturating_sub(at_least)) => {}
            () = reporter.trigger.triggered() => {}
            () = router.board.report_requested() => {}
        }
    }
}

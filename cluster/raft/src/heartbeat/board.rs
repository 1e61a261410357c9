//! What was heard last from every node. Heartbeats come before it; leader look-ups, bootstrap and placement after it.
//! Guarantees: the last word of each node, with the time it was heard; a member that is silent leads nothing. Left to
//! others: what follows from it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;
use transport::{ClusterId, Incarnation, ShardId};

use super::report::{Health, Heartbeat, Removal, Report, Seeking};
use crate::clock::NodeTime;
use crate::rpc::encoding;
use crate::types::NodeId;

/// Who leads a group: its incarnation, the term, the node.
pub type Leader = (Incarnation, u64, NodeId);

/// This process, as its reports name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Process {
    /// Which incarnation of the node.
    pub incarnation: u32,
    /// Drawn once.
    pub number: u64,
}

struct Heard<T> {
    what: T,
    at: Instant,
}

#[derive(Default)]
struct Book {
    seeking: BTreeMap<NodeId, Heard<Seeking>>,
    reports: BTreeMap<NodeId, Heard<Report>>,
    /// From the last report of each node whose release sends it.
    health: BTreeMap<NodeId, Health>,
    cluster: Option<ClusterId>,
    /// Another process that runs under this node's id.
    twin: Option<Report>,
    /// The last word that this node was removed.
    removal: Option<Removal>,
    /// Versions of messages that this node cannot read.
    strange: BTreeSet<u8>,
}

impl Book {
    /// Reports of members of this node's cluster that are not older than that.
    fn counting(&self, silent_after: Duration) -> impl Iterator<Item = &Heard<Report>> {
        self.reports.values().filter(move |heard| {
            Some(heard.what.cluster) == self.cluster && heard.at.elapsed() < silent_after
        })
    }
}

/// What was heard last from every node.
pub struct HeartbeatBoard {
    book: Mutex<Book>,
    heard: Notify,
    asked: Notify,
    began: Instant,
    silent_after: Duration,
    local: NodeId,
    own: Process,
    time: Arc<NodeTime>,
}

impl HeartbeatBoard {
    /// Of node `local`, which has heard nobody. A report that is older than `silent_after` says nothing of who leads.
    pub(super) fn new(
        local: NodeId,
        silent_after: Duration,
        time: Arc<NodeTime>,
        own: Process,
    ) -> Self {
        Self {
            book: Mutex::default(),
            heard: Notify::new(),
            asked: Notify::new(),
            began: Instant::now(),
            silent_after,
            local,
            own,
            time,
        }
    }

    fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn hear(&self, hello: Heartbeat, health: Option<Health>) {
        let at = Instant::now();
        match &hello {
            Heartbeat::Seeking(seeking) => self.time.heard(seeking.node, seeking.clock),
            Heartbeat::Report(report) => self.time.heard(report.node, report.clock),
            Heartbeat::Removal(_) => {}
        }
        let is_question = match &hello {
            Heartbeat::Seeking(_) => true,
            Heartbeat::Report(report) => !report.serving,
            Heartbeat::Removal(_) => false,
        };
        let mut book = self.book();
        match hello {
            Heartbeat::Seeking(what) if what.node != self.local => {
                book.reports.remove(&what.node);
                book.seeking.insert(what.node, Heard { what, at });
            }
            Heartbeat::Report(what) if what.node != self.local => {
                book.seeking.remove(&what.node);
                book.health.remove(&what.node);
                book.health.extend(health.map(|health| (what.node, health)));
                book.reports.insert(what.node, Heard { what, at });
            }
            Heartbeat::Report(what) if self.is_twin(&what) => book.twin = Some(what),
            Heartbeat::Removal(what) if what.node == self.local => book.removal = Some(what),
            _ => return,
        }
        drop(book);
        self.heard.notify_waiters();
        if is_question {
            self.asked.notify_one();
        }
    }

    /// Whether another process speaks as this node. What was late under way from an earlier incarnation does not
    /// count: of two that run, the one whose incarnation is older hears the other.
    fn is_twin(&self, report: &Report) -> bool {
        report.process != self.own.number && report.incarnation >= self.own.incarnation
    }

    /// Another process that runs as this node, as far as it was heard: its name, and where.
    #[must_use]
    pub fn twin(&self) -> Option<String> {
        let book = self.book();
        let info = &book.twin.as_ref()?.info;
        Some(format!("`{}` at {}", info.name, info.http))
    }

    /// The last word of a leader of the system group that this node was removed.
    #[must_use]
    pub fn removal(&self) -> Option<Removal> {
        self.book().removal
    }

    /// This process.
    #[must_use]
    pub fn own(&self) -> Process {
        self.own
    }

    /// A version of messages that others use and this node cannot read.
    #[must_use]
    pub fn strange_version(&self) -> Option<u8> {
        self.book().strange.last().copied()
    }

    pub(super) fn note_strange(&self, version: u8) {
        if self.book().strange.insert(version) {
            tracing::warn!(
                version,
                own = encoding::VERSION,
                "a node on this bus speaks a version that this one cannot read; it is not heard"
            );
        }
    }

    /// Waits until a node that is starting wants to know who is there.
    pub async fn asked(&self) {
        self.asked.notified().await;
    }

    /// Waits for the next word of any node, at most that long.
    pub async fn changed(&self, at_most: Duration) {
        // Elapsed time is as good as a word: callers look again.
        let _ = tokio::time::timeout(at_most, self.heard.notified()).await;
    }

    /// Nodes without a cluster that were heard within that time.
    #[must_use]
    pub fn seeking(&self, within: Duration) -> Vec<Seeking> {
        let book = self.book();
        let recent = book
            .seeking
            .values()
            .filter(|heard| heard.at.elapsed() < within);
        recent.map(|heard| heard.what.clone()).collect()
    }

    /// The last report of every other member.
    #[must_use]
    pub fn reports(&self) -> Vec<Report> {
        let book = self.book();
        book.reports
            .values()
            .map(|heard| heard.what.clone())
            .collect()
    }

    /// The reports of nodes that are not silent, whatever their cluster.
    #[must_use]
    pub fn recent_reports(&self) -> Vec<Report> {
        let book = self.book();
        let reports = book.reports.values();
        let recent = reports.filter(|heard| heard.at.elapsed() < self.silent_after);
        recent.map(|heard| heard.what.clone()).collect()
    }

    /// The health that another node reported last.
    #[must_use]
    pub fn health(&self, node: NodeId) -> Option<Health> {
        self.book().health.get(&node).cloned()
    }

    /// Nodes that speak as members of this node's cluster now.
    #[must_use]
    pub fn speakers(&self) -> Vec<NodeId> {
        let book = self.book();
        let reports = book.counting(self.silent_after);
        reports.map(|heard| heard.what.node).collect()
    }

    /// The nodes that say that their clock is wrong.
    #[must_use]
    pub fn wrong_clocks(&self) -> BTreeSet<NodeId> {
        let book = self.book();
        let reports = book.counting(self.silent_after);
        let wrong = reports.filter(|heard| heard.what.wrong_clock);
        wrong.map(|heard| heard.what.node).collect()
    }

    /// The clocks, as far as they were heard.
    #[must_use]
    pub fn time(&self) -> &Arc<NodeTime> {
        &self.time
    }

    /// How long a node has been silent; since this process began where it was never heard.
    #[must_use]
    pub fn silence(&self, node: NodeId) -> Duration {
        let book = self.book();
        match book.reports.get(&node) {
            Some(heard) => heard.at.elapsed(),
            None => self.began.elapsed(),
        }
    }

    /// Whether a node can take work, by its last report: its disk is not full.
    #[must_use]
    pub fn has_room(&self, node: NodeId) -> bool {
        let book = self.book();
        let heard = book.reports.get(&node);
        heard.is_none_or(|heard| !heard.what.full)
    }

    /// Units of a shard that a node has applied, and that its log holds, as it reported last.
    #[must_use]
    pub fn extent(&self, node: NodeId, shard: ShardId) -> Option<(u64, u64)> {
        let book = self.book();
        let report = &book.reports.get(&node)?.what;
        let one = report.shards.iter().find(|one| one.shard == shard)?;
        Some((one.applied, one.held))
    }

    /// Bytes that a node has of a snapshot of a shard that it is being sent, as it reported last.
    #[must_use]
    pub fn receiving(&self, node: NodeId, shard: ShardId) -> Option<u64> {
        let book = self.book();
        let report = &book.reports.get(&node)?.what;
        report
            .shards
            .iter()
            .find(|one| one.shard == shard)?
            .receiving
    }

    /// What a shard took in a second, as its leader reported last; 0 where nobody leads it.
    #[must_use]
    pub fn load_of(&self, shard: ShardId) -> u64 {
        let leader = self.leader_of(shard).map(|(.., node)| node);
        let book = self.book();
        let report = leader.and_then(|node| book.reports.get(&node));
        let one = report.and_then(|heard| heard.what.shards.iter().find(|one| one.shard == shard));
        one.map_or(0, |one| one.load)
    }

    /// The cluster whose members' reports count from now on.
    pub fn set_cluster(&self, cluster: ClusterId) {
        self.book().cluster = Some(cluster);
    }

    /// Who leads a shard, by the reports of members that are not silent, with the incarnation and the term.
    #[must_use]
    pub fn leader_of(&self, shard: ShardId) -> Option<Leader> {
        let book = self.book();
        let all = book.counting(self.silent_after).flat_map(|heard| {
            let led = heard.what.shards.iter().filter(|one| one.leads);
            led.filter(|one| one.shard == shard)
                .map(|one| (one.incarnation, one.term, heard.what.node))
        });
        all.max()
    }

    /// The newest incarnation of the system group that a member told of.
    #[must_use]
    pub fn system_incarnation(&self) -> Incarnation {
        let book = self.book();
        let reports = book.counting(self.silent_after);
        let all = reports.map(|heard| heard.what.system.incarnation);
        all.max().unwrap_or(Incarnation(1))
    }

    /// What the leader of the system group has applied, by its report.
    #[must_use]
    pub fn system_applied(&self) -> Option<u64> {
        let book = self.book();
        let reports = book.counting(self.silent_after).map(|heard| &heard.what);
        let led = reports.filter(|report| report.system.leads);
        let last = led.max_by_key(|report| (report.system.incarnation, report.system.term));
        last.map(|report| report.system.applied)
    }

    /// Who leads the system group, by the reports, with the incarnation and the term.
    #[must_use]
    pub fn system_leader(&self) -> Option<Leader> {
        let book = self.book();
        let reports = book.counting(self.silent_after).map(|heard| &heard.what);
        reports
            .filter(|report| report.system.leads)
            .map(|report| (report.system.incarnation, report.system.term, report.node))
            .max()
    }
}

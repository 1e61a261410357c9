//! Stores the latest heartbeat of every node, with the time it was received.
//!
//! Leader lookup, bootstrap and placement read from it. Leadership claims of silent nodes are ignored.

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

/// A group's leader: incarnation, term and node.
pub type Leader = (Incarnation, u64, NodeId);

/// The identity of this process in its reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Process {
    /// The node's incarnation.
    pub incarnation: u32,
    /// A random number chosen at startup.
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
    /// The report of another process with this node's id.
    twin: Option<Report>,
    /// The latest notice that this node was removed.
    removal: Option<Removal>,
    /// Protocol versions seen on the bus that this node cannot decode.
    strange: BTreeSet<u8>,
}

impl Book {
    /// Returns the reports from this node's cluster that are newer than `silent_after`.
    fn counting(&self, silent_after: Duration) -> impl Iterator<Item = &Heard<Report>> {
        self.reports.values().filter(move |heard| {
            Some(heard.what.cluster) == self.cluster && heard.at.elapsed() < silent_after
        })
    }
}

/// The latest heartbeat of every node.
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
    /// Creates an empty board for node `local`. Reports older than `silent_after` are ignored when looking up leaders.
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

    /// Returns whether `report` comes from another process with this node's id. Delayed reports of earlier incarnations
    /// are ignored, so of two running processes the older one detects the newer.
    fn is_twin(&self, report: &Report) -> bool {
        report.process != self.own.number && report.incarnation >= self.own.incarnation
    }

    /// Returns the name and address of another process with this node's id, if one was detected.
    #[must_use]
    pub fn twin(&self) -> Option<String> {
        let book = self.book();
        let info = &book.twin.as_ref()?.info;
        Some(format!("`{}` at {}", info.name, info.http))
    }

    /// Returns the latest notice from the system leader that this node was removed.
    #[must_use]
    pub fn removal(&self) -> Option<Removal> {
        self.book().removal
    }

    /// Returns the identity of this process.
    #[must_use]
    pub fn own(&self) -> Process {
        self.own
    }

    /// Returns the highest protocol version seen on the bus that this node cannot decode.
    #[must_use]
    pub fn strange_version(&self) -> Option<u8> {
        self.book().strange.last().copied()
    }

    pub(super) fn note_strange(&self, version: u8) {
        if self.book().strange.insert(version) {
            tracing::warn!(
                version,
                own = encoding::VERSION,
                "ignoring a node on this bus that uses an unsupported protocol version"
            );
        }
    }

    /// Waits for a heartbeat from a node that is still starting and needs a prompt report.
    pub async fn asked(&self) {
        self.asked.notified().await;
    }

    /// Waits for the next heartbeat of any node, or until `at_most` has elapsed.
    pub async fn changed(&self, at_most: Duration) {
        // Callers check their condition again after a timeout too.
        let _ = tokio::time::timeout(at_most, self.heard.notified()).await;
    }

    /// Returns the nodes without a cluster that sent a heartbeat within `within`.
    #[must_use]
    pub fn seeking(&self, within: Duration) -> Vec<Seeking> {
        let book = self.book();
        let recent = book
            .seeking
            .values()
            .filter(|heard| heard.at.elapsed() < within);
        recent.map(|heard| heard.what.clone()).collect()
    }

    /// Returns the latest report of every other node.
    #[must_use]
    pub fn reports(&self) -> Vec<Report> {
        let book = self.book();
        book.reports
            .values()
            .map(|heard| heard.what.clone())
            .collect()
    }

    /// Returns the reports of nodes that are not silent, from any cluster.
    #[must_use]
    pub fn recent_reports(&self) -> Vec<Report> {
        let book = self.book();
        let reports = book.reports.values();
        let recent = reports.filter(|heard| heard.at.elapsed() < self.silent_after);
        recent.map(|heard| heard.what.clone()).collect()
    }

    /// Returns the health that `node` last reported.
    #[must_use]
    pub fn health(&self, node: NodeId) -> Option<Health> {
        self.book().health.get(&node).cloned()
    }

    /// Returns the nodes that currently report as members of this node's cluster.
    #[must_use]
    pub fn speakers(&self) -> Vec<NodeId> {
        let book = self.book();
        let reports = book.counting(self.silent_after);
        reports.map(|heard| heard.what.node).collect()
    }

    /// Returns the nodes that report a skewed clock.
    #[must_use]
    pub fn wrong_clocks(&self) -> BTreeSet<NodeId> {
        let book = self.book();
        let reports = book.counting(self.silent_after);
        let wrong = reports.filter(|heard| heard.what.wrong_clock);
        wrong.map(|heard| heard.what.node).collect()
    }

    /// Returns this node's view of the cluster's clocks.
    #[must_use]
    pub fn time(&self) -> &Arc<NodeTime> {
        &self.time
    }

    /// Returns the time since the last report of `node`, or since this process started if there was none.
    #[must_use]
    pub fn silence(&self, node: NodeId) -> Duration {
        let book = self.book();
        match book.reports.get(&node) {
            Some(heard) => heard.at.elapsed(),
            None => self.began.elapsed(),
        }
    }

    /// Returns false if `node` last reported a full disk.
    #[must_use]
    pub fn has_room(&self, node: NodeId) -> bool {
        let book = self.book();
        let heard = book.reports.get(&node);
        heard.is_none_or(|heard| !heard.what.full)
    }

    /// Returns the applied entries and the log length that `node` last reported for `shard`.
    #[must_use]
    pub fn extent(&self, node: NodeId, shard: ShardId) -> Option<(u64, u64)> {
        let book = self.book();
        let report = &book.reports.get(&node)?.what;
        let one = report.shards.iter().find(|one| one.shard == shard)?;
        Some((one.applied, one.held))
    }

    /// Returns the bytes of an incoming snapshot that `node` last reported for `shard`.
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

    /// Returns the commands per second that the shard's leader last reported, or 0 if it has no leader.
    #[must_use]
    pub fn load_of(&self, shard: ShardId) -> u64 {
        let leader = self.leader_of(shard).map(|(.., node)| node);
        let book = self.book();
        let report = leader.and_then(|node| book.reports.get(&node));
        let one = report.and_then(|heard| heard.what.shards.iter().find(|one| one.shard == shard));
        one.map_or(0, |one| one.load)
    }

    /// Sets the cluster whose reports are used from now on.
    pub fn set_cluster(&self, cluster: ClusterId) {
        self.book().cluster = Some(cluster);
    }

    /// Returns the leader of `shard` according to recent reports.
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

    /// Returns the newest incarnation of the system group in recent reports.
    #[must_use]
    pub fn system_incarnation(&self) -> Incarnation {
        let book = self.book();
        let reports = book.counting(self.silent_after);
        let all = reports.map(|heard| heard.what.system.incarnation);
        all.max().unwrap_or(Incarnation(1))
    }

    /// Returns the number of entries that the system leader reports as applied.
    #[must_use]
    pub fn system_applied(&self) -> Option<u64> {
        let book = self.book();
        let reports = book.counting(self.silent_after).map(|heard| &heard.what);
        let led = reports.filter(|report| report.system.leads);
        let last = led.max_by_key(|report| (report.system.incarnation, report.system.term));
        last.map(|report| report.system.applied)
    }

    /// Returns the leader of the system group according to recent reports.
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

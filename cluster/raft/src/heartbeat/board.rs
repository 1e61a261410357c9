//! Stores the latest heartbeat of every node, with the time it was received.
//!
//! Leader lookup, bootstrap and placement read from it. Leadership claims of silent nodes are ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::store::GroupId;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use transport::{ClusterId, Incarnation, ShardId};

use super::log_ends::{LogEnd, LogEnds};
use super::report::{Health, Heartbeat, Progress, Removal, Report, Seeking};
use crate::clock::NodeTime;
use crate::rpc::encoding;
use crate::types::NodeId;

/// A group's leader: incarnation, term and node.
pub type Leader = (Incarnation, u64, NodeId);

/// The identity of this process in its reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Process {
    /// A number that increases with every start of the node.
    pub incarnation: u32,
    /// A random number chosen at startup.
    pub number: u64,
}

struct Received<T> {
    message: T,
    at: Instant,
}

#[derive(Default)]
struct BoardState {
    seeking: BTreeMap<NodeId, Received<Seeking>>,
    reports: BTreeMap<NodeId, Received<Report>>,
    /// The health in each node's last report. Nodes that run older releases send none.
    health: BTreeMap<NodeId, Health>,
    progress: BTreeMap<NodeId, Progress>,
    /// The log ends that each node last sent, including this one.
    log_ends: BTreeMap<NodeId, Received<LogEnds>>,
    cluster: Option<ClusterId>,
    /// When another node was last seen to have restarted, or to be back from a silence.
    comeback: Option<Instant>,
    /// The report of another process with this node's id.
    duplicate: Option<Report>,
    /// The latest notice that this node was removed.
    removal: Option<Removal>,
    /// Protocol versions seen on the bus that this node cannot decode.
    unsupported_versions: BTreeSet<u8>,
}

impl BoardState {
    /// Returns the reports from this node's cluster that are newer than `silent_after`.
    fn recent_member_reports(
        &self,
        silent_after: Duration,
    ) -> impl Iterator<Item = &Received<Report>> {
        self.reports.values().filter(move |received| {
            Some(received.message.cluster) == self.cluster && received.at.elapsed() < silent_after
        })
    }
}

/// The latest heartbeat of every node.
pub struct HeartbeatBoard {
    state: Mutex<BoardState>,
    received: Notify,
    report_requested: Notify,
    started_at: Instant,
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
            state: Mutex::default(),
            received: Notify::new(),
            report_requested: Notify::new(),
            started_at: Instant::now(),
            silent_after,
            local,
            own,
            time,
        }
    }

    pub(super) fn record(&self, heartbeat: Heartbeat, health: Option<Health>) {
        let at = Instant::now();
        match &heartbeat {
            Heartbeat::Seeking(seeking) => self.time.record_peer_clock(seeking.node, seeking.clock),
            Heartbeat::Report(report) => self.time.record_peer_clock(report.node, report.clock),
            Heartbeat::Removal(_) | Heartbeat::LogEnds(_) => {}
        }
        let needs_report = match &heartbeat {
            Heartbeat::Seeking(_) => true,
            Heartbeat::Report(report) => !report.serving,
            Heartbeat::Removal(_) | Heartbeat::LogEnds(_) => false,
        };
        let mut state = self.state.lock();
        match heartbeat {
            Heartbeat::Seeking(message) if message.node != self.local => {
                if state.reports.remove(&message.node).is_some() {
                    state.comeback = Some(at);
                }
                state.seeking.insert(message.node, Received { message, at });
            }
            Heartbeat::Report(message) if message.node != self.local => {
                let was_seeking = state.seeking.remove(&message.node).is_some();
                // A node that is first seen while it starts has held no request. Any other may have been silent until now.
                let was_serving = message.serving && !was_seeking;
                state.health.remove(&message.node);
                state
                    .health
                    .extend(health.map(|health| (message.node, health)));
                let process = message.process;
                let earlier = state.reports.insert(message.node, Received { message, at });
                let is_interrupted = |earlier: Received<Report>| {
                    earlier.message.process != process || at - earlier.at >= self.silent_after
                };
                if earlier.map_or(was_serving, is_interrupted) {
                    state.comeback = Some(at);
                }
            }
            Heartbeat::Report(message) if self.is_duplicate(&message) => {
                state.duplicate = Some(message);
            }
            Heartbeat::Removal(message) if message.node == self.local => {
                state.removal = Some(message);
            }
            Heartbeat::LogEnds(message) => {
                state
                    .log_ends
                    .insert(message.node, Received { message, at });
            }
            _ => return,
        }
        drop(state);
        self.received.notify_waiters();
        if needs_report {
            self.report_requested.notify_one();
        }
    }

    /// Returns whether a report comes from another node, and not from one of another cluster with the same name.
    pub(super) fn is_peer(&self, report: &Report) -> bool {
        report.node != self.local && self.state.lock().cluster == Some(report.cluster)
    }

    pub(super) fn record_progress(&self, node: NodeId, progress: Progress) {
        self.state.lock().progress.insert(node, progress);
    }

    /// Returns the progress that `node` last reported.
    pub(crate) fn progress(&self, node: NodeId) -> Progress {
        let state = self.state.lock();
        state.progress.get(&node).cloned().unwrap_or_default()
    }

    /// Returns whether `report` comes from another process with this node's id. Delayed reports from before this node's
    /// last restart are ignored, so only the older of two running processes detects the other.
    fn is_duplicate(&self, report: &Report) -> bool {
        report.process != self.own.number && report.incarnation >= self.own.incarnation
    }

    /// Returns the name and address of another process with this node's id, if one was detected.
    #[must_use]
    pub fn duplicate(&self) -> Option<String> {
        let state = self.state.lock();
        let info = &state.duplicate.as_ref()?.info;
        Some(format!("`{}` at {}", info.name, info.http))
    }

    /// Returns the latest notice from the system leader that this node was removed.
    #[must_use]
    pub fn removal(&self) -> Option<Removal> {
        self.state.lock().removal
    }

    /// Returns the identity of this process.
    #[must_use]
    pub fn own(&self) -> Process {
        self.own
    }

    /// Returns the highest protocol version seen on the bus that this node cannot decode.
    #[must_use]
    pub fn unsupported_version(&self) -> Option<u8> {
        self.state.lock().unsupported_versions.last().copied()
    }

    pub(super) fn record_unsupported_version(&self, version: u8) {
        if self.state.lock().unsupported_versions.insert(version) {
            tracing::warn!(
                version,
                own = encoding::VERSION,
                "ignoring a node on this bus that uses an unsupported protocol version"
            );
        }
    }

    /// Waits for a heartbeat from a node that is still starting and needs a prompt report.
    pub async fn report_requested(&self) {
        self.report_requested.notified().await;
    }

    /// Waits for the next heartbeat of any node, or until `at_most` has elapsed.
    pub async fn changed(&self, at_most: Duration) {
        // Callers check their condition again after a timeout too.
        let _ = tokio::time::timeout(at_most, self.received.notified()).await;
    }

    /// Returns the nodes without a cluster that sent a heartbeat within `within`.
    #[must_use]
    pub fn seeking(&self, within: Duration) -> Vec<Seeking> {
        let state = self.state.lock();
        let recent = state
            .seeking
            .values()
            .filter(|received| received.at.elapsed() < within);
        recent.map(|received| received.message.clone()).collect()
    }

    /// Returns the latest report of every other node.
    #[must_use]
    pub fn reports(&self) -> Vec<Report> {
        let state = self.state.lock();
        state
            .reports
            .values()
            .map(|received| received.message.clone())
            .collect()
    }

    /// Returns the reports of nodes that are not silent, from any cluster.
    #[must_use]
    pub fn recent_reports(&self) -> Vec<Report> {
        let state = self.state.lock();
        let reports = state.reports.values();
        let recent = reports.filter(|received| received.at.elapsed() < self.silent_after);
        recent.map(|received| received.message.clone()).collect()
    }

    /// Returns the health that `node` last reported.
    #[must_use]
    pub fn health(&self, node: NodeId) -> Option<Health> {
        self.state.lock().health.get(&node).cloned()
    }

    /// Returns the nodes that currently report as members of this node's cluster.
    #[must_use]
    pub fn reporting_nodes(&self) -> Vec<NodeId> {
        let state = self.state.lock();
        let reports = state.recent_member_reports(self.silent_after);
        reports.map(|received| received.message.node).collect()
    }

    /// Returns the nodes that report a skewed clock.
    #[must_use]
    pub fn wrong_clocks(&self) -> BTreeSet<NodeId> {
        let state = self.state.lock();
        let reports = state.recent_member_reports(self.silent_after);
        let wrong = reports.filter(|received| received.message.wrong_clock);
        wrong.map(|received| received.message.node).collect()
    }

    /// Returns this node's view of the cluster's clocks.
    #[must_use]
    pub fn time(&self) -> &Arc<NodeTime> {
        &self.time
    }

    /// Returns the time since the last report of `node`, or since this process started if there was none.
    #[must_use]
    pub fn silence(&self, node: NodeId) -> Duration {
        let state = self.state.lock();
        match state.reports.get(&node) {
            Some(received) => received.at.elapsed(),
            None => self.started_at.elapsed(),
        }
    }

    /// Returns whether another node has restarted or ended a silence after `since`, or has fallen silent within the last ten minutes.
    /// The bus may deliver messages to a machine that has stopped for minutes before it notices.
    pub(crate) fn has_lost_node(&self, since: Instant) -> bool {
        const RECENT: Duration = Duration::from_secs(600);
        let state = self.state.lock();
        let is_silent = |received: &Received<Report>| received.at.elapsed() >= self.silent_after;
        state.comeback.is_some_and(|at| at >= since)
            || state.recent_member_reports(RECENT).any(is_silent)
    }

    /// Returns false if `node` last reported a full disk.
    #[must_use]
    pub fn has_free_space(&self, node: NodeId) -> bool {
        let state = self.state.lock();
        let received = state.reports.get(&node);
        received.is_none_or(|received| !received.message.full)
    }

    /// Returns the applied entries and the log length that `node` last reported for `shard`.
    #[must_use]
    pub fn extent(&self, node: NodeId, shard: ShardId) -> Option<(u64, u64)> {
        let state = self.state.lock();
        let report = &state.reports.get(&node)?.message;
        let one = report.shards.iter().find(|one| one.shard == shard)?;
        Some((one.applied, one.held))
    }

    /// Returns the bytes of an incoming snapshot that `node` last reported for `shard`.
    #[must_use]
    pub fn receiving(&self, node: NodeId, shard: ShardId) -> Option<u64> {
        let state = self.state.lock();
        let report = &state.reports.get(&node)?.message;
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
        let state = self.state.lock();
        let report = leader.and_then(|node| state.reports.get(&node));
        let one = report.and_then(|received| {
            received
                .message
                .shards
                .iter()
                .find(|one| one.shard == shard)
        });
        one.map_or(0, |one| one.load)
    }

    /// Sets the cluster whose reports are used from now on.
    pub fn set_cluster(&self, cluster: ClusterId) {
        self.state.lock().cluster = Some(cluster);
    }

    /// Returns the leader of `shard` according to recent reports.
    #[must_use]
    pub fn leader_of(&self, shard: ShardId) -> Option<Leader> {
        let state = self.state.lock();
        let all = state
            .recent_member_reports(self.silent_after)
            .flat_map(|received| {
                let led = received.message.shards.iter().filter(|one| one.leads);
                led.filter(|one| one.shard == shard)
                    .map(|one| (one.incarnation, one.term, received.message.node))
            });
        all.max()
    }

    /// Returns the newest incarnation of the system group in recent reports.
    #[must_use]
    pub fn system_incarnation(&self) -> Incarnation {
        let state = self.state.lock();
        let reports = state.recent_member_reports(self.silent_after);
        let all = reports.map(|received| received.message.system.incarnation);
        all.max().unwrap_or(Incarnation(1))
    }

    /// Returns the number of entries that the system leader reports as applied.
    #[must_use]
    pub fn system_applied(&self) -> Option<u64> {
        let state = self.state.lock();
        let reports = state
            .recent_member_reports(self.silent_after)
            .map(|received| &received.message);
        let led = reports.filter(|report| report.system.leads);
        let last = led.max_by_key(|report| (report.system.incarnation, report.system.term));
        last.map(|report| report.system.applied)
    }

    /// Returns the recent reports from this node's cluster, including those of nodes that the member list lacks.
    pub(crate) fn cluster_reports(&self) -> Vec<Report> {
        let state = self.state.lock();
        let reports = state.recent_member_reports(self.silent_after);
        reports.map(|received| received.message.clone()).collect()
    }

    /// Returns the end of a group's log on `node`, if that node has sent it recently.
    pub(crate) fn log_end(&self, node: NodeId, group: GroupId) -> Option<LogEnd> {
        let state = self.state.lock();
        let received = state.log_ends.get(&node)?;
        let mut ends = received.message.ends.iter().copied();
        let end = ends.find(|end| end.group == group.0);
        end.filter(|_| received.at.elapsed() < self.silent_after)
    }

    /// Returns the leader of the system group according to recent reports.
    #[must_use]
    pub fn system_leader(&self) -> Option<Leader> {
        let state = self.state.lock();
        let reports = state
            .recent_member_reports(self.silent_after)
            .map(|received| &received.message);
        reports
            .filter(|report| report.system.leads)
            .map(|report| (report.system.incarnation, report.system.term, report.node))
            .max()
    }
}

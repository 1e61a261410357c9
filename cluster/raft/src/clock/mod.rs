//! Computes shard time, the timestamp that a leader puts on each log entry.
//!
//! Shard time never goes backwards or stops, even across restarts and leader changes. Once peers have reported, it is
//! at most `clock_ahead_max_ms` ahead of the median of their clocks. A single node uses its own clock. All of these
//! are [`steady`] clocks, which ignore large steps.

pub(crate) mod downtime;
pub(crate) mod ignored_step;
pub mod peers;
pub mod slew;
mod steady;
pub mod test_clock;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use cluster::SystemState;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::ports::Clock;
use crate::types::NodeId;
use peers::{Offset, PeerClocks, offset, wall};
use slew::{Base, Nanos};
pub(crate) use steady::ClockStanding;
use steady::{STEP_MAX, SteadyClock};
use test_clock::TestClock;

/// The error code of a wrong clock.
pub const CLOCK_WRONG: &str = "E-clock-wrong";

/// How long the range of trusted clock values is cached, so that a timestamp need not scan all peers' clocks.
const BOUNDS_TTL: Nanos = 50_000_000;

/// A starting node whose clock is further ahead of its log than this waits for all members, one of which may still be running.
const DOWNTIME_DOUBTED: Nanos = 3_600_000_000_000;
/// How long it waits for them.
const MEMBERS_WAIT: Nanos = 15_000_000_000;

/// The range around the cluster's median clock within which the local wall clock is trusted.
#[derive(Debug, Clone, Copy)]
struct Bounds {
    computed: Nanos,
    /// `None` while the node is still waiting for the first report from a peer.
    trusted: Option<(Offset, Offset)>,
    median: Offset,
}

/// This node's view of the cluster's clocks, shared by all of its groups.
pub struct NodeTime {
    clock: Arc<dyn Clock>,
    local: NodeId,
    silent_after: Nanos,
    started: Nanos,
    steady: Mutex<SteadyClock>,
    peers: Mutex<PeerClocks>,
    standings: Mutex<BTreeMap<NodeId, ClockStanding>>,
    /// The latest timestamp in any local group.
    latest_ms: AtomicU64,
    bounds: Mutex<Option<Bounds>>,
    /// The wall clock when the node began to start, in Unix milliseconds.
    started_ms: AtomicU64,
    /// The latest timestamp in any local group from before `started_ms`.
    inherited_ms: AtomicU64,
    downtimes: Mutex<Vec<downtime::Downtime>>,
    states: OnceLock<watch::Receiver<Arc<SystemState>>>,
    /// Whether the local clock is skewed beyond the limit.
    is_wrong: AtomicBool,
    test_clock: OnceLock<Arc<TestClock>>,
}

impl std::fmt::Debug for NodeTime {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "NodeTime(node {})", self.local)
    }
}

impl NodeTime {
    /// Creates the clock tracker of node `local`. A peer's clock is ignored after `silent_after` without a report.
    #[must_use]
    pub fn new(
        clock: Arc<dyn Clock>,
        local: NodeId,
        silent_after: std::time::Duration,
    ) -> Arc<Self> {
        Arc::new(Self {
            steady: Mutex::new(SteadyClock::new(offset(
                clock.unix_nanos(),
                clock.monotonic_nanos(),
            ))),
            standings: Mutex::default(),
            latest_ms: AtomicU64::new(0),
            started: clock.monotonic_nanos(),
            clock,
            local,
            silent_after: silent_after.as_nanos() as Nanos,
            peers: Mutex::default(),
            bounds: Mutex::default(),
            started_ms: AtomicU64::new(0),
            inherited_ms: AtomicU64::new(0),
            downtimes: Mutex::default(),
            states: OnceLock::new(),
            is_wrong: AtomicBool::new(false),
            test_clock: OnceLock::new(),
        })
    }

    /// Sets a clock that has not settled to the machine's. It continues to ignore the step that the previous process ignored,
    /// unless that has been corrected.
    pub(crate) fn start_over(&self, ignored: Option<ignored_step::IgnoredStep>) {
        let machine = self.machine(self.clock.monotonic_nanos());
        let step = ignored.map_or(0, |it| it.remaining(self.clock.unix_ms()));
        let mut steady = self.steady.lock();
        if !steady.is_settled() {
            *steady = SteadyClock::new(machine - step);
        }
        drop(steady);
        let started_ms = self.wall() / 1_000_000;
        self.started_ms.store(started_ms, Ordering::Relaxed);
    }

    /// Describes the recent, long downtimes of the whole cluster, which a wrong clock can have feigned.
    pub(crate) fn followed_downtimes(&self) -> Vec<String> {
        let downtimes = self.downtimes.lock().clone();
        let recent = downtimes
            .iter()
            .filter(|it| it.is_recent(self.cluster_ms()));
        recent.map(|it| it.describe()).collect()
    }

    /// Sets the source of the member list and the settings.
    pub fn follow(&self, states: watch::Receiver<Arc<SystemState>>) {
        // Only node startup calls this, once.
        let _ = self.states.set(states);
    }

    /// Takes shard time and the time of messages from `clock`.
    pub(crate) fn use_test_clock(&self, clock: Arc<TestClock>) {
        // Only node startup calls this, once.
        let _ = self.test_clock.set(clock);
    }

    /// Waits until this node knows the cluster's time, but no longer than it waits for the members' clocks.
    pub(crate) async fn known(&self) {
        loop {
            let monotonic = self.clock.monotonic_nanos();
            if self.compute(monotonic).trusted.is_some()
                || monotonic.saturating_sub(self.started) >= MEMBERS_WAIT
            {
                return;
            }
            tokio::time::sleep(std::time::Duration::from_nanos(BOUNDS_TTL)).await;
        }
    }

    /// Returns whether the local clock is skewed beyond the limit.
    #[must_use]
    pub fn is_wrong(&self) -> bool {
        self.is_wrong.load(Ordering::Relaxed)
    }

    pub(crate) fn set_wrong(&self, is_wrong: bool) {
        self.is_wrong.store(is_wrong, Ordering::Relaxed);
    }

    fn machine(&self, monotonic: Nanos) -> Offset {
        offset(self.clock.unix_nanos(), monotonic)
    }

    fn own(&self, monotonic: Nanos) -> Offset {
        self.steady.lock().follow(self.machine(monotonic))
    }

    /// Returns the local wall clock without its large steps, as reported to peers.
    #[must_use]
    pub fn wall(&self) -> Nanos {
        let monotonic = self.clock.monotonic_nanos();
        wall(self.own(monotonic), monotonic)
    }

    pub(crate) fn standing(&self) -> ClockStanding {
        let machine = self.machine(self.clock.monotonic_nanos());
        self.steady.lock().standing(machine)
    }

    /// Records the clock status from a member's report. `wall` is that member's wall clock.
    pub(crate) fn record_standing(&self, node: NodeId, wall: Nanos, standing: ClockStanding) {
        let peer = offset(wall, self.clock.monotonic_nanos());
        self.steady.lock().observe_peer(peer, standing);
        let earlier = self.standings.lock().insert(node, standing);
        if !earlier.is_some_and(|it| standing.continues(it)) {
            self.peers.lock().forget(node);
        }
    }

    /// Returns the cluster's time in Unix milliseconds, which is never before a timestamp that this node has applied.
    #[must_use]
    pub fn cluster_ms(&self) -> u64 {
        let target = self.target(self.clock.monotonic_nanos());
        let target_ms = target.unwrap_or_else(|| self.wall()) / 1_000_000;
        target_ms.max(self.latest_ms.load(Ordering::Relaxed))
    }

    /// Describes a large difference between this machine's clock and the cluster's time.
    pub(crate) fn problem(&self) -> Option<String> {
        let step_ms = self.standing().step_ms;
        if step_ms != 0 {
            let difference = describe(step_ms);
            return Some(format!(
                "{CLOCK_WRONG}: its clock is {difference} the cluster's time, which ignores the jump"
            ));
        }
        let lead_ms = self.lead(self.clock.monotonic_nanos()) / 1_000_000;
        (lead_ms > 0).then(|| {
            let difference = describe(lead_ms as i64);
            format!("{CLOCK_WRONG}: the cluster's time is {difference} the clocks, and runs slow until they have caught up")
        })
    }

    /// Returns how far a timestamp is ahead of the median clock, if the difference is large.
    fn lead(&self, monotonic: Nanos) -> Offset {
        let latest = offset(
            self.latest_ms
                .load(Ordering::Relaxed)
                .saturating_mul(1_000_000),
            monotonic,
        );
        let lead = latest - self.bounds(monotonic).median;
        if lead > STEP_MAX { lead } else { 0 }
    }

    /// Returns the wall clock in milliseconds, clamped to the allowed skew around the cluster's median. Messages are
    /// stamped with this value, so that one wrong clock cannot advance the hybrid logical clocks of all nodes.
    #[must_use]
    pub fn trusted_ms(&self) -> u64 {
        if let Some(clock) = self.test_clock.get() {
            return clock.now_ms();
        }
        let target = self.target(self.clock.monotonic_nanos());
        target.unwrap_or_else(|| self.wall()) / 1_000_000
    }

    /// Records the wall clock in a report just received from `node`.
    pub fn record_peer_clock(&self, node: NodeId, wall: Nanos) {
        if node != self.local {
            self.peers
                .lock()
                .record(node, wall, self.clock.monotonic_nanos());
        }
    }

    /// Returns how far the machine's clock is ahead of the median, and the allowed skew. Returns `None` while waiting for
    /// the first report.
    #[must_use]
    pub fn ahead(&self) -> Option<(Offset, Offset)> {
        let monotonic = self.clock.monotonic_nanos();
        let bounds = self.compute(monotonic);
        let own = self.machine(monotonic);
        bounds
            .trusted
            .map(|(low, high)| (own - bounds.median, (high - low) / 2))
    }

    /// Returns how far the clock of `node` is ahead of the median, if it reported recently.
    #[must_use]
    pub fn ahead_of(&self, node: NodeId) -> Option<Offset> {
        let monotonic = self.clock.monotonic_nanos();
        let since = monotonic.saturating_sub(self.silent_after);
        let own = self.peers.lock().offsets(since, |other| other == node);
        let median = self.bounds(monotonic).median;
        let step_ms = self.standings.lock().get(&node).map_or(0, |it| it.step_ms);
        own.first()
            .map(|offset| offset + Offset::from(step_ms) * 1_000_000 - median)
    }

    /// Returns the wall clock, clamped to the allowed skew around the cluster's median.
    fn target(&self, monotonic: Nanos) -> Option<Nanos> {
        let (low, high) = self.bounds(monotonic).trusted?;
        Some(wall(self.own(monotonic).clamp(low, high), monotonic))
    }

    fn bounds(&self, monotonic: Nanos) -> Bounds {
        let kept = *self.bounds.lock();
        match kept {
            Some(bounds) if monotonic.saturating_sub(bounds.computed) < BOUNDS_TTL => bounds,
            _ => self.compute(monotonic),
        }
    }

    fn peer_clocks(
        &self,
        since: Nanos,
        counts: impl Fn(NodeId) -> bool,
    ) -> Vec<(Offset, ClockStanding)> {
        let (standings, mut peers) = (self.standings.lock(), self.peers.lock());
        peers.prune(since);
        let with_standing = |node: NodeId| {
            let offset = *peers.offsets(since, |other| other == node).first()?;
            Some((offset, standings.get(&node).copied().unwrap_or_default()))
        };
        peers
            .nodes()
            .filter(|node| counts(*node))
            .filter_map(with_standing)
            .collect()
    }

    fn compute(&self, monotonic: Nanos) -> Bounds {
        let state = self.states.get().map(|states| Arc::clone(&states.borrow()));
        let members = state.as_ref().map(|state| &state.members);
        let is_member = |node: NodeId| {
            members.is_none_or(|all| all.is_empty() || all.contains_key(&transport::NodeId(node)))
        };
        let ahead_max_ms = state.as_ref().map_or_else(
            || cluster::system::SystemSettings::default().clock_ahead_max_ms,
            |state| state.settings.clock_ahead_max_ms,
        );
        let since = monotonic.saturating_sub(self.silent_after);
        let others = self.peer_clocks(since, is_member);
        let count = members.map_or(0, BTreeMap::len);
        let (mut steady, machine) = (self.steady.lock(), self.machine(monotonic));
        if let Some(state) = state.as_ref().filter(|_| count > 0) {
            steady.observe_confirmations(state.clock_confirmations, machine);
        }
        let own = steady.follow(machine);
        let latest = self
            .latest_ms
            .load(Ordering::Relaxed)
            .saturating_mul(1_000_000);
        let awaits_members = !steady.is_settled()
            && others.len() + 1 < count
            && latest > 0
            && wall(own, monotonic).saturating_sub(latest) > DOWNTIME_DOUBTED
            && monotonic.saturating_sub(self.started) < MEMBERS_WAIT;
        let known = (!awaits_members)
            .then(|| steady.median(count, &others))
            .flatten();
        drop(steady);
        let median = known.unwrap_or(own);
        let most = Offset::from(ahead_max_ms) * 1_000_000;
        let bounds = Bounds {
            computed: monotonic,
            trusted: known.map(|_| (median - most, median + most)),
            median,
        };
        *self.bounds.lock() = Some(bounds);
        bounds
    }
}

fn span(ms: u64) -> String {
    let seconds = ms / 1_000;
    let (count, unit) = match seconds {
        ..7_200 => (seconds, "seconds"),
        7_200..172_800 => ((seconds + 1_800) / 3_600, "hours"),
        _ => ((seconds + 43_200) / 86_400, "days"),
    };
    format!("{count} {unit}")
}

fn describe(ahead_ms: i64) -> String {
    let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
    format!("{} {side}", span(ahead_ms.unsigned_abs()))
}

/// The source of one raft group's entry timestamps on this node. It never goes backwards.
pub struct ShardTime {
    node: Arc<NodeTime>,
    base: Mutex<Base>,
}

impl ShardTime {
    /// Creates the time of a group that has applied nothing yet.
    #[must_use]
    pub fn new(node: Arc<NodeTime>) -> Arc<Self> {
        let base = Base {
            time: 0,
            monotonic: node.clock.monotonic_nanos(),
        };
        Arc::new(Self {
            node,
            base: Mutex::new(base),
        })
    }

    /// Advances to the timestamp of an applied entry or a loaded state.
    pub fn observe(&self, time_ms: u64) {
        if let Some(clock) = self.test_clock() {
            clock.advance_to(time_ms);
        } else {
            self.node.latest_ms.fetch_max(time_ms, Ordering::Relaxed);
            if time_ms < self.node.started_ms.load(Ordering::Relaxed) {
                self.node.inherited_ms.fetch_max(time_ms, Ordering::Relaxed);
            }
        }
        let time = time_ms.saturating_mul(1_000_000);
        let mut base = self.base.lock();
        if time > base.time {
            *base = base.after_stamp(time, self.node.clock.monotonic_nanos());
        }
    }

    /// Returns the timestamp for the next entry, in Unix milliseconds.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        if let Some(clock) = self.test_clock() {
            return clock.now_ms();
        }
        let monotonic = self.node.clock.monotonic_nanos();
        let target = self.node.target(monotonic);
        let mut base = self.base.lock();
        // A group without a previous timestamp has to start from the local clock.
        let target = match base.time {
            0 => target.or_else(|| Some(self.node.wall())),
            _ => target,
        };
        *base = base.advance(monotonic, target);
        base.time / 1_000_000
    }

    pub(crate) fn test_clock(&self) -> Option<&TestClock> {
        self.node.test_clock.get().map(|clock| &**clock)
    }
}

#[cfg(test)]
mod tests;

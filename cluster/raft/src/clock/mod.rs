//! Computes shard time, the timestamp that a leader puts on each log entry.
//!
//! Shard time never goes backwards or stops, even across restarts and leader changes. Once peers have reported, it is
//! at most `clock_ahead_max_ms` ahead of the median of their clocks. A single node uses its own clock.

pub mod peers;
pub mod slew;
pub mod test_clock;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use cluster::SystemState;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::ports::Clock;
use crate::types::NodeId;
use peers::{Offset, PeerClocks, median, offset, wall};
use slew::{Base, Nanos};
use test_clock::TestClock;

/// How long the range of trusted clock values is cached, so that a timestamp need not scan all peers' clocks.
const BOUNDS_TTL: Nanos = 50_000_000;

/// How long a starting node waits for a peer's report before it trusts its own clock.
const ALONE_AFTER: Nanos = 5_000_000_000;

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
    started_at: Nanos,
    silent_after: Nanos,
    peers: Mutex<PeerClocks>,
    bounds: Mutex<Option<Bounds>>,
    states: OnceLock<watch::Receiver<Arc<SystemState>>>,
    /// Whether the local clock is skewed beyond the limit.
    is_wrong: AtomicBool,
    test_clock: OnceLock<Arc<TestClock>>,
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
            started_at: clock.monotonic_nanos(),
            clock,
            local,
            silent_after: silent_after.as_nanos() as Nanos,
            peers: Mutex::default(),
            bounds: Mutex::default(),
            states: OnceLock::new(),
            is_wrong: AtomicBool::new(false),
            test_clock: OnceLock::new(),
        })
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

    /// Returns whether the local clock is skewed beyond the limit.
    #[must_use]
    pub fn is_wrong(&self) -> bool {
        self.is_wrong.load(Ordering::Relaxed)
    }

    pub(crate) fn set_wrong(&self, is_wrong: bool) {
        self.is_wrong.store(is_wrong, Ordering::Relaxed);
    }

    /// Returns the local wall clock, as reported to peers.
    #[must_use]
    pub fn wall(&self) -> Nanos {
        self.clock.unix_nanos()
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

    /// Returns how far the local clock is ahead of the median, and the allowed skew. Returns `None` while waiting for
    /// the first report.
    #[must_use]
    pub fn ahead(&self) -> Option<(Offset, Offset)> {
        let monotonic = self.clock.monotonic_nanos();
        let bounds = self.compute(monotonic);
        let own = offset(self.clock.unix_nanos(), monotonic);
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
        own.first().map(|offset| offset - median)
    }

    /// Returns the wall clock, clamped to the allowed skew around the cluster's median.
    fn target(&self, monotonic: Nanos) -> Option<Nanos> {
        let (low, high) = self.bounds(monotonic).trusted?;
        let own = offset(self.clock.unix_nanos(), monotonic);
        Some(wall(own.clamp(low, high), monotonic))
    }

    fn bounds(&self, monotonic: Nanos) -> Bounds {
        let kept = *self.bounds.lock();
        match kept {
            Some(bounds) if monotonic.saturating_sub(bounds.computed) < BOUNDS_TTL => bounds,
            _ => self.compute(monotonic),
        }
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
        let mut peers = self.peers.lock();
        peers.prune(since);
        let others = peers.offsets(since, is_member);
        drop(peers);
        let has_others = members.is_some_and(|all| all.len() > 1);
        let is_early = monotonic.saturating_sub(self.started_at) < ALONE_AFTER;
        let waits = has_others && others.is_empty() && is_early;
        let own = offset(self.clock.unix_nanos(), monotonic);
        let median = median(own, others);
        let most = Offset::from(ahead_max_ms) * 1_000_000;
        let bounds = Bounds {
            computed: monotonic,
            trusted: (!waits).then_some((median - most, median + most)),
            median,
        };
        *self.bounds.lock() = Some(bounds);
        bounds
    }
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
            0 => target.or_else(|| Some(self.node.clock.unix_nanos())),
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

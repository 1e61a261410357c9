//! Tracks when each node last responded to a raft call.
//!
//! A response counts from its arrival, however long it took, so a slow network does not make nodes appear silent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::{NodeId, ReplicaId};

/// The interval between probes of a silent node, shared by all groups.
const PROBE_INTERVAL: Duration = Duration::from_millis(25);

/// The number of unanswered probes after which a node counts as lost, if they span at least 4/3 of `silence`. If this
/// process was merely paused, it has sent only one probe, whose response is already queued.
const LOST_PROBES: u32 = 4;

pub(super) struct Liveness {
    /// The time without a response after which a node is silent.
    silence: Duration,
    others: Mutex<BTreeMap<NodeId, Peer>>,
}

#[derive(Default)]
struct Peer {
    responded_at: Option<Instant>,
    probed_at: Option<Instant>,
    /// The number of probes since the node's last response.
    probes: u32,
    first_probe: Option<Instant>,
}

impl Peer {
    fn is_responsive(&self, within: Duration) -> bool {
        self.responded_at.is_some_and(|at| at.elapsed() < within)
    }

    fn reset_probes(&mut self) {
        self.probes = 0;
        self.first_probe = None;
    }
}

impl Liveness {
    pub(super) fn new(silence: Duration) -> Self {
        Self {
            silence,
            others: Mutex::default(),
        }
    }

    /// Records a response from `node`. Returns true if the node was silent before.
    pub(super) fn record_response(&self, node: NodeId) -> bool {
        let mut others = self.others.lock();
        let other = others.entry(node).or_default();
        let was_responsive = other.is_responsive(self.silence);
        other.responded_at = Some(Instant::now());
        other.reset_probes();
        !was_responsive
    }

    /// Returns whether a majority of each voter set responded within `within`, which defaults to the silence threshold.
    /// `local` always counts.
    pub(super) fn has_quorum_contact(
        &self,
        local: NodeId,
        sets: &[BTreeSet<ReplicaId>],
        within: Option<Duration>,
    ) -> bool {
        let within = within.unwrap_or(self.silence);
        let others = self.others.lock();
        let is_responsive = |voter: &&ReplicaId| {
            let other = others.get(&voter.node());
            voter.node() == local || other.is_some_and(|other| other.is_responsive(within))
        };
        let has_majority = |set: &BTreeSet<ReplicaId>| {
            let responsive = set.iter().filter(is_responsive).count();
            responsive > set.len() / 2
        };
        sets.iter().all(has_majority)
    }

    /// Returns whether a probe of `node` is due, and counts it. If this node is disconnected from the bus (`can_leave`
    /// is false), unanswered probes do not count against `node`.
    pub(super) fn should_probe(&self, node: NodeId, can_leave: bool) -> bool {
        let mut others = self.others.lock();
        let other = others.entry(node).or_default();
        let is_time = other
            .probed_at
            .is_none_or(|at| at.elapsed() >= PROBE_INTERVAL);
        if is_time {
            let now = Instant::now();
            other.probed_at = Some(now);
            other.probes += 1;
            other.first_probe.get_or_insert(now);
        }
        if !can_leave {
            other.reset_probes();
        }
        is_time
    }

    /// Records that `node` is not on the bus at all, so its unanswered probes do not indicate a network partition.
    pub(super) fn record_down(&self, node: NodeId) {
        if let Some(other) = self.others.lock().get_mut(&node) {
            other.reset_probes();
        }
    }

    /// Returns whether `node` has missed so many probes that a pause of this process cannot explain it.
    pub(super) fn is_lost(&self, node: NodeId) -> bool {
        let others = self.others.lock();
        let other = others.get(&node);
        other.is_some_and(|other| {
            let is_long_ago = |at: Instant| at.elapsed() >= self.silence * 4 / 3;
            other.probes >= LOST_PROBES && other.first_probe.is_some_and(is_long_ago)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SILENCE: Duration = Duration::from_millis(150);

    fn voters<const N: usize>(nodes: [NodeId; N]) -> BTreeSet<ReplicaId> {
        nodes.into_iter().map(ReplicaId::from).collect()
    }

    async fn later(ms: u64) {
        tokio::time::advance(Duration::from_millis(ms)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn one_of_two_others_is_a_quorum_until_it_is_silent() {
        let liveness = Liveness::new(SILENCE);
        let voters = [voters([1, 2, 3])];
        assert!(!liveness.has_quorum_contact(1, &voters, None));
        assert!(liveness.record_response(2), "it was silent before");
        assert!(liveness.has_quorum_contact(1, &voters, None));
        later(100).await;
        assert!(!liveness.record_response(2));
        later(149).await;
        assert!(liveness.has_quorum_contact(1, &voters, None));
        later(1).await;
        assert!(!liveness.has_quorum_contact(1, &voters, None));
        let lately = Some(Duration::from_millis(151));
        assert!(liveness.has_quorum_contact(1, &voters, lately));
        assert!(liveness.record_response(3) && liveness.has_quorum_contact(1, &voters, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_of_voters_needs_both_majorities() {
        let liveness = Liveness::new(SILENCE);
        assert!(liveness.has_quorum_contact(1, &[voters([1])], None));
        let both = [voters([1]), voters([1, 2, 3])];
        assert!(!liveness.has_quorum_contact(1, &both, None));
        liveness.record_response(3);
        assert!(liveness.has_quorum_contact(1, &both, None));
        // A leader that is being removed does not count towards the new voter set.
        let leaving = [voters([1, 2, 3]), voters([2, 3])];
        assert!(!liveness.has_quorum_contact(1, &leaving, None));
        liveness.record_response(2);
        assert!(liveness.has_quorum_contact(1, &leaving, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_node_is_probed_periodically() {
        let liveness = Liveness::new(SILENCE);
        assert!(liveness.should_probe(2, true) && liveness.should_probe(3, false));
        assert!(!liveness.should_probe(2, true));
        for _ in 1..LOST_PROBES {
            assert!(!liveness.is_lost(2));
            later(70).await;
            assert!(liveness.should_probe(2, true) && liveness.should_probe(3, false));
        }
        assert!(liveness.is_lost(2) && !liveness.is_lost(3));
        liveness.record_response(2);
        assert!(!liveness.is_lost(2));
        for _ in 0..=LOST_PROBES {
            later(70).await;
            assert!(liveness.should_probe(2, true));
        }
        assert!(liveness.is_lost(2));
        liveness.record_down(2);
        assert!(!liveness.is_lost(2), "a stopped node cannot elect");
    }
}

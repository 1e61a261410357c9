//! Tracks when each node last responded to a raft call.
//!
//! A response counts from its arrival, however long it took, so a slow network does not make nodes appear silent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::types::{NodeId, ReplicaId};

/// The interval between probes of a silent node, shared by all groups.
const KNOCK_EVERY: Duration = Duration::from_millis(25);

/// The number of unanswered probes, over at least 4/3 of the silence threshold, after which a node is lost. A process
/// that was merely paused has probed only once and has the responses queued.
const LOST_KNOCKS: u32 = 4;

/// The liveness of other nodes.
pub(super) struct Hearing {
    /// The time without a response after which a node is silent.
    silence: Duration,
    others: Mutex<BTreeMap<NodeId, Other>>,
}

#[derive(Default)]
struct Other {
    answered: Option<Instant>,
    knocked: Option<Instant>,
    /// The number of probes since the node's last response.
    knocks: u32,
    first_knock: Option<Instant>,
}

impl Other {
    fn is_heard(&self, within: Duration) -> bool {
        self.answered.is_some_and(|at| at.elapsed() < within)
    }

    fn forget_knocks(&mut self) {
        self.knocks = 0;
        self.first_knock = None;
    }
}

impl Hearing {
    pub(super) fn new(silence: Duration) -> Self {
        Self {
            silence,
            others: Mutex::default(),
        }
    }

    /// Records a response from `node`. Returns true if the node was silent before.
    pub(super) fn answered(&self, node: NodeId) -> bool {
        let mut others = self.others();
        let other = others.entry(node).or_default();
        let was_heard = other.is_heard(self.silence);
        other.answered = Some(Instant::now());
        other.forget_knocks();
        !was_heard
    }

    /// Returns whether a majority of each voter set responded within `within`, which defaults to the silence threshold.
    /// `local` always counts.
    pub(super) fn hears_quorum(
        &self,
        local: NodeId,
        sets: &[BTreeSet<ReplicaId>],
        within: Option<Duration>,
    ) -> bool {
        let within = within.unwrap_or(self.silence);
        let others = self.others();
        let is_heard = |voter: &&ReplicaId| {
            let other = others.get(&voter.node());
            voter.node() == local || other.is_some_and(|other| other.is_heard(within))
        };
        let has_majority = |set: &BTreeSet<ReplicaId>| {
            let heard = set.iter().filter(is_heard).count();
            heard > set.len() / 2
        };
        sets.iter().all(has_majority)
    }

    /// Returns whether a probe of `node` is due, and counts it. Probes that cannot leave this node are not held against
    /// the other.
    pub(super) fn may_knock(&self, node: NodeId, can_leave: bool) -> bool {
        let mut others = self.others();
        let other = others.entry(node).or_default();
        let is_time = other.knocked.is_none_or(|at| at.elapsed() >= KNOCK_EVERY);
        if is_time {
            let now = Instant::now();
            other.knocked = Some(now);
            other.knocks += 1;
            other.first_knock.get_or_insert(now);
        }
        if !can_leave {
            other.forget_knocks();
        }
        is_time
    }

    /// Records that `node` has no subscription. Unanswered probes then do not indicate a network fault.
    pub(super) fn is_down(&self, node: NodeId) {
        if let Some(other) = self.others().get_mut(&node) {
            other.forget_knocks();
        }
    }

    /// Returns whether `node` has missed so many probes that a pause of this process cannot explain it.
    pub(super) fn is_lost(&self, node: NodeId) -> bool {
        let others = self.others();
        let other = others.get(&node);
        other.is_some_and(|other| {
            let is_long_ago = |at: Instant| at.elapsed() >= self.silence * 4 / 3;
            other.knocks >= LOST_KNOCKS && other.first_knock.is_some_and(is_long_ago)
        })
    }

    fn others(&self) -> MutexGuard<'_, BTreeMap<NodeId, Other>> {
        self.others.lock().unwrap_or_else(PoisonError::into_inner)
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
        let hearing = Hearing::new(SILENCE);
        let voters = [voters([1, 2, 3])];
        assert!(!hearing.hears_quorum(1, &voters, None));
        assert!(hearing.answered(2), "it was silent before");
        assert!(hearing.hears_quorum(1, &voters, None));
        later(100).await;
        assert!(!hearing.answered(2));
        later(149).await;
        assert!(hearing.hears_quorum(1, &voters, None));
        later(1).await;
        assert!(!hearing.hears_quorum(1, &voters, None));
        let lately = Some(Duration::from_millis(151));
        assert!(hearing.hears_quorum(1, &voters, lately));
        assert!(hearing.answered(3) && hearing.hears_quorum(1, &voters, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_of_voters_needs_both_majorities() {
        let hearing = Hearing::new(SILENCE);
        assert!(hearing.hears_quorum(1, &[voters([1])], None));
        let both = [voters([1]), voters([1, 2, 3])];
        assert!(!hearing.hears_quorum(1, &both, None));
        hearing.answered(3);
        assert!(hearing.hears_quorum(1, &both, None));
        // A leader that is leaving does not count itself.
        let leaving = [voters([1, 2, 3]), voters([2, 3])];
        assert!(!hearing.hears_quorum(1, &leaving, None));
        hearing.answered(2);
        assert!(hearing.hears_quorum(1, &leaving, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_node_is_asked_now_and_then() {
        let hearing = Hearing::new(SILENCE);
        assert!(hearing.may_knock(2, true) && hearing.may_knock(3, false));
        assert!(!hearing.may_knock(2, true));
        for _ in 1..LOST_KNOCKS {
            assert!(!hearing.is_lost(2));
            later(70).await;
            assert!(hearing.may_knock(2, true) && hearing.may_knock(3, false));
        }
        assert!(hearing.is_lost(2) && !hearing.is_lost(3));
        hearing.answered(2);
        assert!(!hearing.is_lost(2));
        for _ in 0..=LOST_KNOCKS {
            later(70).await;
            assert!(hearing.may_knock(2, true));
        }
        assert!(hearing.is_lost(2));
        hearing.is_down(2);
        assert!(!hearing.is_lost(2), "a stopped node cannot elect");
    }
}

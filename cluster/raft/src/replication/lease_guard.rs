//! Preserves a leader's lease across a follower's restart.
//!
//! A follower that acknowledges a leader must not help elect another during that leader's lease. After a restart it
//! does not know when it last acknowledged, so it blocks elections for a full lease. No new leader can therefore be
//! elected while the old one serves reads from its lease.

use std::time::Duration;

use tokio::time::Instant;

use crate::types::{LogId, ReplicaId, Vote};

/// The time until which a restarted replica neither votes nor starts elections.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaseGuard(Option<Instant>);

impl LeaseGuard {
    /// Creates the guard of replica `own` from its stored vote and the end of its log. It applies only if the vote is for
    /// another replica that may have led.
    ///
    /// A candidate's win is persisted only by the next flush, and so at the latest with its first entry.
    pub(crate) fn of(
        vote: Option<Vote>,
        last: Option<LogId>,
        own: ReplicaId,
        lease: Duration,
    ) -> Self {
        let may_have_led =
            |vote: Vote| vote.committed || Some(vote.leader_id) > last.map(|it| it.leader_id);
        let is_bound = vote.is_some_and(|vote| may_have_led(vote) && vote.leader_id.node_id != own);
        Self(is_bound.then(|| Instant::now() + lease))
    }

    /// Returns whether the guard is still active.
    pub(crate) fn is_active(self) -> bool {
        self.0.is_some_and(|until| Instant::now() < until)
    }

    /// Waits until the guard expires.
    pub(crate) async fn expired(self) {
        if let Some(until) = self.0 {
            tokio::time::sleep_until(until).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_follower_is_guarded_and_for_one_lease() {
        let own = ReplicaId::from(1);
        let lease = Duration::from_millis(350);
        let last = LogId::new(Vote::new(3, ReplicaId::from(2)).leader_id, 7);
        let of = |vote| LeaseGuard::of(vote, Some(last), own, lease);
        assert!(of(Some(Vote::new(4, ReplicaId::from(2)))).is_active());
        assert!(!of(None).is_active());
        assert!(!of(Some(Vote::new_committed(3, own))).is_active());
        assert!(!of(Some(Vote::new(3, ReplicaId::from(2)))).is_active());
        let bound = of(Some(Vote::new_committed(3, ReplicaId::from(2))));
        assert!(bound.is_active());
        // An earlier replica on this node counts as another leader.
        assert!(of(Some(Vote::new_committed(3, ReplicaId::new(1, 1)))).is_active());
        let started_at = Instant::now();
        bound.expired().await;
        assert!(!bound.is_active() && started_at.elapsed() >= lease);
    }
}

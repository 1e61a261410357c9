//! Lets elections finish on slow disks.
//!
//! openraft waits for a vote only as long as its lease lasts, which one flush can exceed. A candidate therefore asks for
//! the real votes while openraft still waits for the pre-votes. That round changes nothing on the candidate, so it can be
//! repeated until the voters have flushed, and openraft's own request then needs no flush.
//!
//! A voter in turn gives its candidate time to flush before it supports another. None of this affects safety, because
//! openraft grants and counts every vote as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::types::{ReplicaId, Vote};

/// The longest flush of a voter that makes it expect an equally slow candidate. A longer one was a stall.
const FLUSH_MAX: Duration = Duration::from_secs(5);

/// One replica's state in the current election.
pub(crate) struct Campaign {
    /// How long a pre-vote counts, and how long a candidate is backed if flushes take no time.
    timeout: Duration,
    /// The last pre-vote of each peer for this replica.
    pre_votes: watch::Sender<BTreeMap<ReplicaId, (Vote, Instant)>>,
    backing: Mutex<Option<Backing>>,
}

/// The candidacy that a replica supports, which may be its own.
#[derive(Clone, Copy)]
struct Backing {
    vote: Vote,
    until: Instant,
    /// The number of its requests that wait for a flush.
    flushing: u32,
}

impl Backing {
    fn is_running(&self) -> bool {
        self.flushing > 0 || Instant::now() < self.until
    }
}

/// A vote that a replica is casting.
pub(super) struct Ballot<'a> {
    campaign: &'a Campaign,
    vote: Vote,
    began_at: Instant,
    pub(super) is_granted: bool,
}

impl Campaign {
    pub(crate) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            pre_votes: watch::Sender::default(),
            backing: Mutex::default(),
        }
    }

    /// Returns whether the replica gives another candidate time to win.
    pub(crate) fn backs_rival_of(&self, candidate: ReplicaId) -> bool {
        let backing = *self.backing.lock();
        backing.is_some_and(|it| it.is_running() && it.vote.leader_id.node_id != candidate)
    }

    /// Records that `peer` would grant `vote`, and waits until a majority of each set of `voters` would.
    pub(super) async fn await_majority(
        &self,
        peer: ReplicaId,
        vote: Vote,
        voters: &[BTreeSet<ReplicaId>],
    ) {
        self.pre_votes.send_modify(|all| {
            all.insert(peer, (vote, Instant::now()));
        });
        let has_majority = |all: &BTreeMap<ReplicaId, (Vote, Instant)>| {
            let agrees = |voter: &&ReplicaId| {
                let is_recent =
                    |(known, at): &(Vote, Instant)| *known == vote && at.elapsed() < self.timeout;
                **voter == vote.leader_id.node_id || all.get(voter).is_some_and(is_recent)
            };
            voters
                .iter()
                .all(|set| set.iter().filter(agrees).count() > set.len() / 2)
        };
        // This cannot fail, because `self` is the sender.
        let _ = self.pre_votes.subscribe().wait_for(has_majority).await;
    }

    /// Backs this replica's own candidacy, unless it has begun to vote for another.
    pub(super) fn stand(&self, vote: Vote) -> bool {
        let mut backing = self.backing.lock();
        if backing.is_some_and(|it| {
            it.is_running() && it.vote.leader_id.node_id != vote.leader_id.node_id
        }) {
            return false;
        }
        *backing = Some(Backing {
            vote,
            until: Instant::now() + self.timeout,
            flushing: 0,
        });
        true
    }

    /// Begins to cast a vote, unless the replica backs a higher one. Two candidates thus never vote for each other.
    pub(super) fn cast(&self, vote: Vote) -> Option<Ballot<'_>> {
        let (mut backing, began_at) = (self.backing.lock(), Instant::now());
        match &mut *backing {
            Some(known) if known.vote == vote => known.flushing += 1,
            Some(known) if known.vote > vote && known.is_running() => return None,
            other => {
                *other = Some(Backing {
                    vote,
                    until: began_at,
                    flushing: 1,
                });
            }
        }
        Some(Ballot {
            campaign: self,
            vote,
            began_at,
            is_granted: false,
        })
    }

    /// Ends the election that the leader of `vote` has won or overtaken.
    pub(super) fn end(&self, vote: Vote) {
        self.backing.lock().take_if(|it| it.vote <= vote);
    }
}

impl Drop for Ballot<'_> {
    fn drop(&mut self) {
        let mut backing = self.campaign.backing.lock();
        let Some(backing) = backing.as_mut().filter(|it| it.vote == self.vote) else {
            return;
        };
        backing.flushing = backing.flushing.saturating_sub(1);
        if self.is_granted {
            // The candidate's flush may have to wait for one that has just begun.
            let flushes = 2 * self.began_at.elapsed().min(FLUSH_MAX);
            backing.until = backing
                .until
                .max(Instant::now() + self.campaign.timeout + flushes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_millis(200);

    fn vote(term: u64, candidate: u64) -> Vote {
        Vote::new(term, candidate.into())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_voter_gives_its_candidate_time_for_two_flushes() {
        let (campaign, flush) = (Campaign::new(TIMEOUT), Duration::from_secs(2));
        let mut ballot = campaign.cast(vote(5, 1)).unwrap();
        tokio::time::advance(flush).await;
        assert!(campaign.backs_rival_of(2.into()));
        ballot.is_granted = true;
        drop(ballot);
        tokio::time::advance(2 * flush).await;
        assert!(campaign.backs_rival_of(2.into()) && !campaign.backs_rival_of(1.into()));
        tokio::time::advance(TIMEOUT).await;
        assert!(!campaign.backs_rival_of(2.into()));
    }

    #[tokio::test(start_paused = true)]
    async fn of_two_simultaneous_candidates_only_the_lower_one_votes_for_the_other() {
        let (low, high) = (Campaign::new(TIMEOUT), Campaign::new(TIMEOUT));
        assert!(low.stand(vote(5, 1)) && high.stand(vote(5, 2)));
        assert!(high.cast(vote(5, 1)).is_none());
        let ballot = low.cast(vote(5, 2));
        assert!(ballot.is_some() && !low.stand(vote(6, 1)));
    }

    #[tokio::test(start_paused = true)]
    async fn only_recent_pre_votes_form_a_majority() {
        let campaign = Campaign::new(TIMEOUT);
        let voters = [(1..=5).map(ReplicaId::from).collect()];
        let has_majority = async |peer: u64| {
            let waiting = std::pin::pin!(campaign.await_majority(peer.into(), vote(5, 1), &voters));
            futures::poll!(waiting).is_ready()
        };
        assert!(!has_majority(2).await);
        tokio::time::advance(TIMEOUT).await;
        assert!(!has_majority(3).await);
        assert!(has_majority(4).await);
    }
}

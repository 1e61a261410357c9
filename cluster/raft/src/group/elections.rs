//! Starts a replica's elections, in place of openraft's timer.
//!
//! A voter whose leader is silent waits for the long lease and an election timeout. If a probe shows that the leader's
//! node has left the bus, the voters instead stand in turn as soon as the short lease ends. Every election begins with
//! a pre-vote, and the voters enforce their own leases, so this timer affects only how soon a leader is replaced.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::metrics::RaftServerMetrics;
use tokio::time::Instant;

use super::timing::Timing;
use crate::replication::Network;
use crate::replication::campaign::Campaign;
use crate::replication::lease_guard::LeaseGuard;
use crate::replication::leases::{Contact, Lease};
use crate::replication::messages::ReplicaAddress;
use crate::state_machine::host::Raft;
use crate::types::{Config, ReplicaId, Vote};

/// The election timer of one replica.
pub(super) struct Elections {
    pub(super) raft: Raft,
    pub(super) network: Arc<Network>,
    pub(super) address: ReplicaAddress,
    pub(super) timing: Timing,
    pub(super) lease: Arc<Lease>,
    pub(super) lease_guard: LeaseGuard,
    pub(super) campaign: Arc<Campaign>,
}

/// The timer's state since the replica's vote last changed.
struct Round {
    vote: Vote,
    began_at: Instant,
    /// When the replica last stood for election.
    stood_at: Option<Instant>,
    /// The election timeout, which varies between replicas and attempts.
    timeout: Duration,
}

/// A voter's position among the replicas that can succeed the leader.
#[derive(Debug, Clone, Copy)]
struct Candidacy {
    rank: u32,
    candidates: u32,
    is_sole_voter: bool,
}

/// A voter's view of the leader that it last followed.
#[derive(Debug, Clone, Copy)]
enum Leader {
    Unknown,
    /// It gave up its lease. This and the next variants contain the time of its last message.
    Released(Instant),
    Present(Instant),
    /// Its node is not on the bus.
    Absent(Instant),
}

impl Elections {
    /// Runs until the replica stops.
    pub(super) async fn run(self) {
        let mut metrics = self.raft.server_metrics();
        let Ok(vote) = self.current_vote().await else {
            return;
        };
        let mut round = self.begin_round(vote);
        self.lease_guard.expired().await;
        loop {
            let (vote, candidacy) = {
                let now = metrics.borrow_and_update();
                (now.vote, candidacy(&now, self.address))
            };
            if vote > round.vote {
                round = self.begin_round(vote);
            }
            let wait = async {
                match candidacy {
                    Some(candidacy) => self.step(&mut round, candidacy).await,
                    None => std::future::pending().await,
                }
            };
            let has_stopped = tokio::select! {
                biased;
                changed = metrics.changed() => changed.is_err(),
                () = self.lease.released() => false,
                stepped = wait => stepped.is_err(),
            };
            if has_stopped {
                return;
            }
        }
    }

    /// Returns the replica's vote. The metrics show it only after it is flushed.
    async fn current_vote(&self) -> Result<Vote, Fatal<Config>> {
        self.raft.with_raft_state(|state| *state.vote_ref()).await
    }

    fn begin_round(&self, vote: Vote) -> Round {
        Round {
            vote,
            began_at: Instant::now(),
            stood_at: None,
            timeout: self.vary_timeout(u128::from(vote.leader_id.term)),
        }
    }

    /// Derives an election timeout from `seed` and the replica's identity, so that a simulated run is repeatable.
    fn vary_timeout(&self, seed: u128) -> Duration {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.network.endpoint.local.to_le_bytes());
        hasher.update(&self.address.group().0.to_le_bytes());
        hasher.update(&seed.to_le_bytes());
        let mut bytes = [0; 8];
        hasher.finalize_xof().fill(&mut bytes);
        let min_ms = self.timing.election_timeout_min_ms;
        let spread_ms = self.timing.election_timeout_max_ms - min_ms;
        Duration::from_millis(min_ms + u64::from_le_bytes(bytes) % spread_ms)
    }

    /// Stands for election if that is due. Otherwise probes a silent leader, and waits until the next decision.
    async fn step(&self, round: &mut Round, candidacy: Candidacy) -> Result<(), Fatal<Config>> {
        let contact = self.lease.contact();
        let leader = self.leader(contact);
        #[cfg(debug_assertions)]
        if let Leader::Absent(_) = leader {
            self.end_lease_if_mutated(round.vote).await?;
        }
        // Once a candidate has a vote, another attempt in quick succession would only disrupt its election.
        let followed = contact.filter(|contact| contact.vote == round.vote);
        let mut wake_at = round.stands_at(&self.timing, candidacy, leader, followed.is_some());
        let now = Instant::now();
        if now >= wake_at {
            return self.stand(round, candidacy).await;
        }
        if let (Some(contact), Leader::Present(heard_at)) = (followed, leader)
            && self.network.has_short_leases()
            && now < heard_at + self.timing.silence_min()
        {
            let mut probe_at = heard_at + self.timing.probe_after;
            if now >= probe_at {
                let interval = self.timing.election_stagger;
                self.network.probe_leader(contact.leader(), interval / 2);
                probe_at = now + interval;
            }
            wake_at = wake_at.min(probe_at);
        } else if followed.is_some() {
            // The leader may resume and then fail while this timer sleeps.
            wake_at = wake_at.min(now + self.timing.probe_after);
        }
        tokio::time::sleep_until(wake_at).await;
        Ok(())
    }

    fn leader(&self, contact: Option<Contact>) -> Leader {
        match contact {
            None => Leader::Unknown,
            Some(contact) if contact.is_released => Leader::Released(contact.received_at),
            Some(contact) if self.network.is_leader_absent(&contact) => {
                Leader::Absent(contact.received_at)
            }
            Some(contact) => Leader::Present(contact.received_at),
        }
    }

    async fn stand(&self, round: &mut Round, candidacy: Candidacy) -> Result<(), Fatal<Config>> {
        if candidacy.is_sole_voter {
            self.network.flush_marks.listened().await;
        }
        let vote = self.current_vote().await?;
        if vote > round.vote {
            *round = self.begin_round(vote);
            return Ok(());
        }
        round.stood_at = Some(Instant::now());
        round.timeout = self.vary_timeout(round.began_at.elapsed().as_nanos());
        let own = ReplicaId::new(self.network.endpoint.local, self.address.number());
        if self.network.repairs.is_running(self.address) || self.campaign.backs_rival_of(own) {
            return Ok(());
        }
        self.raft.trigger().elect(!candidacy.is_sole_voter).await
    }

    #[cfg(debug_assertions)]
    async fn end_lease_if_mutated(&self, vote: Vote) -> Result<(), Fatal<Config>> {
        use crate::replication::leases::LeaseMutant;
        if vote.committed && self.timing.network.mutant == Some(LeaseMutant::ProbeEndsLease) {
            let own = ReplicaId::new(self.network.endpoint.local, self.address.number());
            let transfer = openraft::raft::TransferLeaderRequest::new(vote, own, None);
            drop(self.raft.handle_transfer_leader(transfer).await?);
        }
        Ok(())
    }
}

impl Round {
    /// Returns the time of the replica's next election, unless a leader contacts it first. `is_following` specifies
    /// whether its vote is still that of `leader`.
    fn stands_at(
        &self,
        timing: &Timing,
        candidacy: Candidacy,
        leader: Leader,
        is_following: bool,
    ) -> Instant {
        let stagger = timing.election_stagger;
        let short_lease = Duration::from_millis(timing.short_lease_ms);
        let lease_end = match leader {
            Leader::Unknown => self.began_at,
            Leader::Released(heard_at) => heard_at,
            Leader::Present(heard_at) => heard_at + timing.long_lease(),
            Leader::Absent(heard_at) => heard_at + short_lease,
        };
        if candidacy.is_sole_voter {
            let retry_at = self.stood_at.map(|at| at + self.timeout);
            // A leader that has removed itself from the voters still serves reads.
            return retry_at.unwrap_or(self.began_at + stagger).max(lease_end);
        }
        if let (Leader::Absent(heard_at), true) = (leader, is_following) {
            // The margin covers voters that received the leader's last message slightly later.
            let first_at = lease_end + stagger / 3 + stagger * candidacy.rank;
            let retry_at = self.stood_at.map(|at| at + stagger * candidacy.candidates);
            let turn_at = retry_at.map_or(first_at, |at| at.max(first_at));
            // Without a quorum, fall back to the normal pace.
            if turn_at < heard_at + timing.silence_min() {
                return turn_at;
            }
        }
        lease_end.max(self.stood_at.unwrap_or(self.began_at)) + self.timeout
    }
}

/// Returns `None` for a leader or learner. A voter that is being removed can stand until its removal is committed.
fn candidacy(metrics: &RaftServerMetrics<Config>, address: ReplicaAddress) -> Option<Candidacy> {
    let own = metrics.id;
    let voters = || metrics.membership_config.membership().voter_ids();
    let committed = metrics.committed_membership_config.membership().voter_ids();
    if metrics.state == ServerState::Leader || !voters().chain(committed).any(|one| one == own) {
        return None;
    }
    let successors = || voters().filter(|one| *one != metrics.vote.leader_id.node_id);
    let candidates = successors().count().max(1) as u32;
    let position = successors().filter(|one: &ReplicaId| *one < own).count() as u32;
    Some(Candidacy {
        // Vary the order, so that a node's groups get different successors. The ids of split groups are all odd.
        rank: (position + address.group().0.count_ones()) % candidates,
        candidates,
        is_sole_voter: metrics.state != ServerState::Candidate && voters().eq([own]),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT_MS: u64 = 260;

    fn one_of_two(rank: u32) -> Candidacy {
        Candidacy {
            rank,
            candidates: 2,
            is_sole_voter: false,
        }
    }

    /// Returns the times of a voter's first attempts, in milliseconds after the leader's last message.
    fn attempts(
        candidacy: Candidacy,
        leader: fn(Instant) -> Leader,
        is_following: bool,
    ) -> Vec<u64> {
        let (timing, start) = (Timing::default(), Instant::now());
        let mut round = Round {
            vote: Vote::new_committed(1, 1.into()),
            began_at: start,
            stood_at: None,
            timeout: Duration::from_millis(TIMEOUT_MS),
        };
        let attempt = |_| {
            let at = round.stands_at(&timing, candidacy, leader(start), is_following);
            round.stood_at = Some(at);
            (at - start).as_millis() as u64
        };
        (0..14).map(attempt).collect()
    }

    #[test]
    fn silence_waits_for_the_long_lease_and_a_timeout() {
        let times = attempts(one_of_two(0), Leader::Present, true);
        assert_eq!(times[..2], [350 + TIMEOUT_MS, 350 + 2 * TIMEOUT_MS]);
    }

    #[test]
    fn voters_of_an_absent_leader_take_turns_after_the_short_lease_and_then_slow_down() {
        let first = attempts(one_of_two(0), Leader::Absent, true);
        let second = attempts(one_of_two(1), Leader::Absent, true);
        assert_eq!(
            (&first[..2], &second[..2]),
            (&[205, 235][..], &[220, 250][..])
        );
        assert_eq!(first[13] - first[12], TIMEOUT_MS);
    }

    #[test]
    fn a_sole_voter_waits_for_the_lease_that_it_has_granted() {
        let sole = Candidacy {
            is_sole_voter: true,
            ..one_of_two(0)
        };
        assert_eq!(attempts(sole, Leader::Present, true)[0], 350);
        assert!(attempts(sole, |_| Leader::Unknown, false)[0] < 50);
    }

    #[test]
    fn an_election_in_progress_gets_a_whole_timeout() {
        let times = attempts(one_of_two(0), Leader::Absent, false);
        assert!(times[0] >= TIMEOUT_MS && times[1] - times[0] == TIMEOUT_MS);
    }

    #[test]
    fn without_a_lease_only_the_timeout_remains() {
        assert_eq!(
            attempts(one_of_two(1), Leader::Released, true)[0],
            TIMEOUT_MS
        );
        assert_eq!(
            attempts(one_of_two(1), |_| Leader::Unknown, false)[0],
            TIMEOUT_MS
        );
    }
}

//! Steps down when a leader receives no responses, and lets its followers elect immediately.
//!
//! Under a one-way partition the followers may still receive the leader's messages and would wait for it. The leader
//! steps down before it notifies them, so it never relies on a lease that they no longer honour.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use transport::RaftChannel;

use super::messages::{ReplicaAddress, Request, WireTransfer};
use super::{Member, Network};
use crate::state_machine::host::Raft;
use crate::types::{Config, ReplicaId, Vote};

impl Network {
    /// Steps down from `group` if the peer `lost` has missed many probes and no quorum responded for `release_after`.
    pub(super) fn release(self: &Arc<Self>, group: ReplicaAddress, lost: ReplicaId, vote: Vote) {
        let release_after = Some(self.timing.release_after);
        if !self.liveness.is_lost(lost.node()) || self.has_quorum_contact(group, release_after) {
            return;
        }
        let Some(Member { raft, .. }) = self.member(group) else {
            return;
        };
        let voters: Vec<ReplicaId> = {
            let metrics = raft.server_metrics();
            let metrics = metrics.borrow_watched();
            let voters = metrics.membership_config.membership().voter_ids();
            voters
                .filter(|voter| voter.node() != self.endpoint.local)
                .collect()
        };
        // Choose by group id, so that different groups get different successors.
        let chosen = group.group().0 as usize % voters.len().max(1);
        let Some(successor) = voters.get(chosen).copied() else {
            return;
        };
        let network = Arc::clone(self);
        // Spawn a task, because the calling client is dropped when leadership ends.
        tokio::spawn(async move {
            if step_down(&raft, vote, successor).await {
                tracing::info!(group = %group.group(), %successor, "this node lost contact with its quorum and stepped down");
                network.notify_voters(group, &voters, vote, successor).await;
            }
        });
    }

    /// Notifies the voters that the leader of `vote` stepped down. A voter that misses this elects after its timeout.
    async fn notify_voters(
        &self,
        group: ReplicaAddress,
        voters: &[ReplicaId],
        vote: Vote,
        successor: ReplicaId,
    ) {
        let release = TransferLeaderRequest::<Config>::new(vote, successor, None);
        let release = WireTransfer::new(&release);
        let notifications = voters.iter().map(|voter| {
            let requests = [(
                group.numbered(voter.number()),
                Request::Transfer(release.clone()),
            )];
            let deadline = self.timing.heartbeat_deadline;
            async move {
                // Errors are expected, because these nodes are not responding.
                let _ = self
                    .call(voter.node(), RaftChannel::Vote, &requests, deadline)
                    .await;
            }
        });
        futures::future::join_all(notifications).await;
    }
}

/// Makes this leader step down by handing its own raft a vote request from `successor` for the next term. Returns
/// whether the vote was granted.
pub(crate) async fn step_down(raft: &Raft, vote: Vote, successor: ReplicaId) -> bool {
    if !raft.is_leader() || raft.server_metrics().borrow_watched().vote != vote {
        return false;
    }
    let last_log_id = raft.data_metrics().borrow_watched().last_log;
    let request = VoteRequest::<Config> {
        vote: Vote::new(vote.leader_id.term + 1, successor),
        last_log_id,
        leadership_transfer: true,
    };
    let voted = raft.vote(request).await;
    voted.is_ok_and(|response| response.vote_granted)
}

/// Returns the vote that this replica, whose vote is `own`, should adopt from `peer`'s response `answer`.
///
/// After [`step_down`], a former leader holds a vote for a successor that never requested it. If this replica is that
/// successor and is a stale leader or candidate, openraft would adopt the vote as its own candidacy and keep its role
/// from the earlier term. Substituting a vote for `peer` in the same term makes it a follower instead.
pub(super) fn without_unrequested_vote(own: Vote, answer: Vote, peer: ReplicaId) -> Vote {
    let (own, named) = (own.leader_id, answer.leader_id);
    if named.node_id == own.node_id && named.term > own.term {
        Vote::new(named.term, peer)
    } else {
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_vote_for_this_replica_is_replaced() {
        let (this, peer, third): (ReplicaId, ReplicaId, ReplicaId) = (1.into(), 2.into(), 3.into());
        let adopted = |answer| without_unrequested_vote(Vote::new_committed(2, this), answer, peer);
        assert_eq!(adopted(Vote::new(4, this)), Vote::new(4, peer));
        for kept in [Vote::new(2, this), Vote::new_committed(4, third)] {
            assert_eq!(adopted(kept), kept);
        }
    }
}

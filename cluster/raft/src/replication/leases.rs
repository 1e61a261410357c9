//! Decides for how long a replica refuses to help replace its leader.
//!
//! openraft enforces the short lease, on which the leader's reads rely. This module extends it to the long lease, so
//! that a leader on a busy machine keeps its role. The extension ends if this node's own probe finds that the leader's
//! node is not on the bus. A probe never shortens the short lease: a leader without a bus may still serve reads.
//!
//! Binaries that predate the short lease serve reads for the whole long one. Probes therefore count only under a
//! semantics version that those binaries cannot run.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster::SystemState;
use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use transport::{BusError, RaftChannel};

use super::{CallError, Member, Network, PROBE_DEADLINE};
use crate::types::{NodeId, Vote};

/// A seeded bug for the simulation.
#[cfg(debug_assertions)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaseMutant {
    /// A follower whose probe fails starts an election at once, and the voters ignore their leases.
    ProbeEndsLease,
    /// Probes count under every semantics version, although an old leader serves reads for the long lease.
    IgnoresOldLeaders,
}

/// The last message that a replica received from a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Contact {
    /// The leader's vote.
    pub(crate) vote: Vote,
    pub(crate) received_at: Instant,
    /// Whether the leader has given up its lease, by a transfer or by stepping down.
    pub(crate) is_released: bool,
}

impl Contact {
    pub(crate) fn leader(&self) -> NodeId {
        self.vote.leader_id.node_id.node()
    }
}

/// The long lease that one replica grants to its leader.
pub(crate) struct Lease {
    length: Duration,
    contact: Mutex<Option<Contact>>,
    released: Notify,
}

impl Lease {
    pub(crate) fn new(length: Duration) -> Self {
        Self {
            length,
            contact: Mutex::default(),
            released: Notify::new(),
        }
    }

    pub(crate) fn contact(&self) -> Option<Contact> {
        *self.lock()
    }

    /// Records a message from the leader of `vote`. Call it before openraft can acknowledge the message.
    pub(super) fn renew(&self, vote: Vote) {
        let mut contact = self.lock();
        if contact.is_some_and(|known| known.vote > vote) {
            return;
        }
        *contact = Some(Contact {
            vote,
            received_at: Instant::now(),
            // A message that was delayed past the release does not restore the lease.
            is_released: contact.is_some_and(|known| known.vote == vote && known.is_released),
        });
    }

    /// Ends the lease of the leader of `vote`, which no longer serves reads.
    pub(super) fn release(&self, vote: Vote) {
        if let Some(contact) = self.lock().as_mut().filter(|known| known.vote == vote) {
            contact.is_released = true;
            self.released.notify_one();
        }
    }

    /// Waits until a leader gives up its lease.
    pub(crate) async fn released(&self) {
        self.released.notified().await;
    }

    /// Returns the last contact if its lease has neither expired nor been released.
    fn running(&self) -> Option<Contact> {
        let contact = self.contact()?;
        (!contact.is_released && contact.received_at.elapsed() <= self.length).then_some(contact)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Contact>> {
        self.contact.lock()
    }
}

/// The probes of silent leaders, shared by all groups. They are separate from a leader's probes of its followers, whose
/// count decides whether it steps down.
#[derive(Default)]
pub(super) struct LeaderProbes {
    states: OnceLock<watch::Receiver<Arc<SystemState>>>,
    nodes: Mutex<BTreeMap<NodeId, Probes>>,
}

#[derive(Default)]
struct Probes {
    sent_at: Option<Instant>,
    /// When the last probe that found no subscriber was sent.
    absent_at: Option<Instant>,
}

impl Network {
    /// Sets the source of the cluster's semantics version.
    pub(crate) fn follow(&self, states: watch::Receiver<Arc<SystemState>>) {
        // A node has one system state, so this is called only once.
        let _ = self.leader_probes.states.set(states);
    }

    /// Returns whether every member can list the chunks that it has received.
    pub(super) fn resumes_snapshots(&self) -> bool {
        let states = self.leader_probes.states.get();
        states.is_some_and(|states| states.borrow().semantics.resumes_snapshots())
    }

    /// Returns whether every leader in the cluster limits its reads to the short lease.
    pub(crate) fn has_short_leases(&self) -> bool {
        #[cfg(debug_assertions)]
        if self.timing.mutant == Some(LeaseMutant::IgnoresOldLeaders) {
            return true;
        }
        let states = self.leader_probes.states.get();
        states.is_some_and(|states| states.borrow().semantics.shortens_leases())
    }

    /// Probes the node of a silent leader, unless it was probed within `interval`. Earlier probes may still be pending,
    /// because one that reaches a dying process is never answered.
    pub(crate) fn probe_leader(self: &Arc<Self>, node: NodeId, interval: Duration) {
        let now = Instant::now();
        let mut nodes = self.leader_probes.nodes.lock();
        let probes = nodes.entry(node).or_default();
        if probes.sent_at.is_some_and(|at| now < at + interval) {
            return;
        }
        probes.sent_at = Some(now);
        drop(nodes);
        let network = Arc::clone(self);
        tokio::spawn(async move {
            let response = network.call(node, RaftChannel::Vote, &[], PROBE_DEADLINE);
            if let Err(CallError::Bus(BusError::NoResponders { .. })) = response.await {
                let mut nodes = network.leader_probes.nodes.lock();
                let probes = nodes.entry(node).or_default();
                probes.absent_at = probes.absent_at.max(Some(now));
            }
        });
    }

    /// Returns whether a probe that was sent after `contact` found that the leader's node is not on the bus. Followers
    /// probe only if [`Network::has_short_leases`].
    pub(crate) fn is_leader_absent(&self, contact: &Contact) -> bool {
        let nodes = self.leader_probes.nodes.lock();
        let absent_at = nodes.get(&contact.leader()).and_then(|one| one.absent_at);
        absent_at > Some(contact.received_at)
    }

    /// Returns whether the replica may neither vote nor request votes, except for a leadership transfer.
    pub(super) fn is_bound(&self, member: &Member) -> bool {
        let running = member.lease.running();
        member.lease_guard.is_active()
            || running.is_some_and(|contact| !self.is_leader_absent(&contact))
    }
}

impl Member {
    /// Returns whether the replica is a leader that a quorum acknowledged within the long lease.
    pub(super) fn holds_lease(&self) -> bool {
        let acknowledged_at = self.raft.data_metrics().borrow_watched().last_quorum_acked;
        acknowledged_at.is_some_and(|at| at.elapsed() < self.lease.length)
    }

    /// Renews the lease for a message with `vote`, unless its sender has been superseded.
    pub(super) fn renew_lease(&self, vote: Vote) {
        if vote >= self.raft.server_metrics().borrow_watched().vote {
            self.lease.renew(vote);
            self.campaign.end(vote);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LENGTH: Duration = Duration::from_millis(350);

    fn leader(term: u64) -> Vote {
        Vote::new_committed(term, 1.into())
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_runs_from_the_last_message_of_the_latest_leader() {
        let lease = Lease::new(LENGTH);
        assert_eq!(lease.running(), None);
        lease.renew(leader(2));
        tokio::time::advance(LENGTH).await;
        assert!(lease.running().is_some());
        lease.renew(leader(1));
        tokio::time::advance(Duration::from_millis(1)).await;
        assert_eq!(lease.running(), None);
        lease.renew(leader(2));
        assert!(lease.running().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_release_is_final_and_concerns_one_leader() {
        let lease = Lease::new(LENGTH);
        lease.renew(leader(2));
        lease.release(leader(1));
        assert!(lease.running().is_some());
        lease.release(leader(2));
        lease.released().await;
        lease.renew(leader(2));
        assert_eq!(lease.running(), None);
        lease.renew(leader(3));
        assert!(lease.running().is_some());
    }
}

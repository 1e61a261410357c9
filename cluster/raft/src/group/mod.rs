//! One raft group on this node: a wrapper around openraft with the group's log, state machine and network.
//!
//! Only committed entries are applied. This module, not openraft, decides when elections start and when the log is
//! purged.

mod elections;
pub(crate) mod handover;
mod housekeeping;
mod members;
pub mod opener;
pub mod proposer;
pub mod replica;
pub(crate) mod retention;
pub mod shard_proposer;
pub mod timing;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::store::GroupId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{
    ClientWriteError, Fatal, ForwardReason, ForwardToLeader, LinearizableReadError, RaftError,
};
use openraft::storage::RaftLogStorage;
use openraft::{
    Instant as _, LinearizerOption, LogIdOptionExt, RaftLogReader, RaftMetrics, ReadPolicy,
};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use crate::errors::{GroupError, ProposeError};
use crate::limits::TRANSFER_LAG_MAX;
use crate::payloads::Claim;
use crate::replication::campaign::Campaign;
use crate::replication::client::Clients;
use crate::replication::commit_notices::Awaited;
use crate::replication::lease_guard::LeaseGuard;
use crate::replication::leases::Lease;
use crate::replication::messages::ReplicaAddress;
use crate::replication::release::step_down;
use crate::replication::{Member, Network};
use crate::state_machine::host::{Host, Raft, StateMachine};
use crate::types::{Config, EntryData, NodeId, ReplicaId, units};
use elections::Elections;
use handover::Handover;
use retention::{Retention, Share};
use timing::Timing;

/// openraft's metrics for a group.
pub type Metrics = RaftMetrics<Config>;

/// A cloneable handle to a group that runs on this node.
#[derive(Clone)]
pub struct Group {
    inner: Arc<Inner>,
}

struct Inner {
    id: GroupId,
    /// The network address of this replica, including the group's incarnation.
    address: ReplicaAddress,
    local: NodeId,
    raft: Raft,
    host: Arc<Host>,
    network: Arc<Network>,
    awaited: Awaited,
    /// Leadership is not transferred to a node that has been silent for longer than this.
    silence_max: Duration,
    /// How long after a quorum's acknowledgement the leader serves reads without confirming its leadership.
    read_lease: Duration,
    /// How long a read without a lease waits for a quorum.
    read_wait: Duration,
    lease_guard: LeaseGuard,
    handover: Handover,
    housekeeper: Mutex<Option<JoinHandle<()>>>,
}

impl Inner {
    fn take_housekeeper(&self) -> Option<JoinHandle<()>> {
        let mut housekeeper = self.housekeeper.lock();
        housekeeper.take()
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        if let Some(housekeeper) = self.take_housekeeper() {
            housekeeper.abort();
        }
        self.network.detach(self.address, &self.host);
        // openraft's core task holds its own handle and would otherwise run forever.
        let raft = self.raft.clone();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            drop(runtime.spawn(async move { raft.shutdown().await }));
        }
    }
}

/// Returns the guard for the read leases that this replica may have granted before it stopped.
async fn read_lease_guard(
    log: &mut impl RaftLogStorage<Config>,
    group: GroupId,
    own: ReplicaId,
    timing: &Timing,
) -> Result<LeaseGuard, GroupError> {
    let unreadable = |error: std::io::Error| GroupError::Stopped {
        group,
        reason: error.to_string(),
    };
    let vote = log.get_log_reader().await.read_vote().await;
    let vote = vote.map_err(unreadable)?;
    let last = log.get_log_state().await.map_err(unreadable)?.last_log_id;
    Ok(LeaseGuard::of(vote, last, own, timing.lease_guard))
}

impl Group {
    /// Starts a replica from its log and store. It participates immediately, so the caller must ensure that this node
    /// may vote with this log.
    ///
    /// # Errors
    /// `Stopped` if the log or the store cannot be read.
    pub(crate) async fn open<L>(
        address: ReplicaAddress,
        timing: &Timing,
        network: &Arc<Network>,
        retention: &Arc<Retention>,
        mut log: L,
        host: Arc<Host>,
    ) -> Result<Self, GroupError>
    where
        L: RaftLogStorage<Config>,
    {
        let id = address.group();
        let own = ReplicaId::new(network.endpoint.local, address.number());
        let lease_guard = read_lease_guard(&mut log, id, own, timing).await?;
        let config = timing.raft_config(id);
        let awaited = Awaited::default();
        let clients = Clients::new(Arc::clone(network), address, awaited.clone());
        host.set_payloads(&network.payloads);
        let machine = StateMachine(Arc::clone(&host));
        let raft = Raft::new(own, Arc::new(config), clients, log, machine)
            .await
            .map_err(|error| stopped(id, &error))?;
        let silence_max = Duration::from_millis(timing.election_timeout_min_ms);
        let member = Member {
            raft: raft.clone(),
            host: Arc::clone(&host),
            lease: Arc::new(Lease::new(timing.long_lease())),
            lease_guard,
            campaign: Arc::new(Campaign::new(silence_max)),
        };
        let elections = Elections {
            raft: raft.clone(),
            network: Arc::clone(network),
            address,
            timing: timing.clone(),
            lease: Arc::clone(&member.lease),
            lease_guard,
            campaign: Arc::clone(&member.campaign),
        };
        network.attach(address, member);
        let share = Share::new(Arc::clone(retention), id);
        let sender = Arc::clone(network);
        let mark = move |metrics: &mut Metrics| sender.mark_receivers(id, metrics);
        let chores =
            housekeeping::run(raft.clone(), Arc::clone(&host), timing.clone(), share, mark);
        let housekeeper = tokio::spawn(async move {
            // Both end when the replica stops, and `failure` reports the cause.
            let _ = tokio::join!(biased; elections.run(), chores);
        });
        let inner = Inner {
            id,
            address,
            local: network.endpoint.local,
            raft,
            host,
            network: Arc::clone(network),
            awaited,
            silence_max,
            read_lease: timing.read_lease,
            read_wait: timing.long_lease(),
            lease_guard,
            handover: Handover::default(),
            housekeeper: Mutex::new(Some(housekeeper)),
        };
        Ok(Self {
            inner: Arc::new(inner),
        })
    }

    /// Returns the group's id.
    #[must_use]
    pub fn id(&self) -> GroupId {
        self.inner.id
    }

    /// Returns this replica's network address.
    pub(crate) fn address(&self) -> ReplicaAddress {
        self.inner.address
    }

    /// Returns the bytes received so far of an incoming snapshot.
    pub(crate) fn receiving(&self) -> Option<u64> {
        self.inner.network.receiving(self.inner.address)
    }

    /// Returns whether this replica is refetching log entries that it lost. Until done, it must not lead or serve
    /// reads.
    pub(crate) fn is_being_repaired(&self) -> bool {
        self.inner.network.repairs.is_running(self.inner.address)
    }

    /// Returns the error that stopped this replica, if any.
    pub(crate) fn failure(&self) -> Option<GroupError> {
        let metrics = self.inner.raft.metrics();
        let failure = metrics.borrow_watched().running_state.clone().err();
        failure.map(|error| stopped(self.inner.id, &error))
    }

    /// Returns openraft's handle.
    #[must_use]
    pub fn raft(&self) -> &Raft {
        &self.inner.raft
    }

    /// Returns the wrapper that owns the state machine and applies entries to it.
    #[must_use]
    pub fn host(&self) -> &Arc<Host> {
        &self.inner.host
    }

    /// Returns openraft's current metrics.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        self.inner.raft.metrics().borrow_watched().clone()
    }

    /// Returns the last index of the snapshot that no responding member still needs from the log, if any.
    pub(crate) fn last_replicated(&self) -> Option<u64> {
        let mut metrics = self.metrics();
        self.inner
            .network
            .mark_receivers(self.inner.id, &mut metrics);
        retention::last_replicated(&metrics)
    }

    /// Removes the applied entries from the log, except those that a member still lacks.
    pub(crate) async fn purge_applied(&self) {
        let applied = self.snapshot_applied().await;
        let matched = self.metrics().replication.into_iter().flatten();
        if let Some(last) = matched.map(|(_, it)| it.index()).fold(applied, Option::min) {
            // This only fails if the replica has stopped, which is reported when it is used.
            let _ = self.purge_through(last).await;
        }
    }

    /// Waits for a snapshot of all entries that are applied now, and returns the index of the last one.
    pub(crate) async fn snapshot_applied(&self) -> Option<u64> {
        let raft = &self.inner.raft;
        let applied = self.inner.host.last_applied();
        let mut snapshots = raft.watch_snapshot_progress();
        while snapshots.get() < applied && raft.trigger().snapshot().await.is_ok() {
            // A snapshot that was already being built may be too old.
            let built = snapshots.wait_until(|now| *now >= applied);
            let _ = tokio::time::timeout(Duration::from_secs(1), built).await;
        }
        applied.index()
    }

    /// Removes the entries up to `last`, which a snapshot must cover, and waits until the log has dropped them.
    ///
    /// # Errors
    /// `Stopped`.
    pub(crate) async fn purge_through(&self, last: u64) -> Result<(), GroupError> {
        let raft = &self.inner.raft;
        while self.metrics().purged.index() < Some(last) {
            let triggered = raft.trigger().purge_log(last).await;
            triggered.map_err(|error| stopped(self.inner.id, &error))?;
            tokio::time::sleep(PURGE_POLL).await;
        }
        Ok(())
    }

    /// Returns whether this node is the leader.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.inner.raft.is_leader()
    }

    /// Returns whether this node is the leader and a quorum responded within `within`. A raft leader that loses all
    /// followers does not step down.
    pub(crate) fn leads_quorum(&self, within: Duration) -> bool {
        let inner = &self.inner;
        self.leads()
            && inner
                .network
                .has_quorum_contact(inner.address, Some(within))
    }

    /// Returns the leader known to this node.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        let metrics = self.inner.raft.server_metrics();
        let leader = metrics.borrow_watched().current_leader;
        leader.map(ReplicaId::node)
    }

    /// Replicates and applies an entry, and returns the state machine's encoded response. Retries while the leader
    /// has no lease, which is safe because openraft rejects the entry without appending it.
    ///
    /// # Errors
    /// `NotLeader`, `Stopped`, `Deadline`. The entry may still be committed, unless the error has `unsent` set.
    pub async fn write(&self, data: EntryData, deadline: Duration) -> Result<Vec<u8>, GroupError> {
        let expires_at = tokio::time::Instant::now() + deadline;
        let late = || GroupError::Deadline {
            group: self.inner.id,
            after: deadline,
        };
        loop {
            let write = self.inner.raft.client_write(data.clone());
            let written = tokio::time::timeout_at(expires_at, write).await;
            match written.map_err(|_| late())? {
                Ok(response) => return Ok(response.data.0),
                Err(error) if lease_is_missing(&error) => {
                    tokio::time::sleep(LEASE_PAUSE).await;
                    if tokio::time::Instant::now() >= expires_at {
                        return Err(self.not_leader(&ForwardToLeader::empty(), true));
                    }
                }
                Err(error) => return Err(self.write_error(&error)),
            }
        }
    }

    /// Stores a large payload on a quorum of voters, which must precede proposing the entry that refers to it.
    ///
    /// # Errors
    /// See `Payloads::replicate`.
    pub(crate) async fn replicate_payload(
        &self,
        payload: Bytes,
        deadline: Duration,
    ) -> Result<Claim, ProposeError> {
        let (voters, _) = self.members();
        let payloads = &self.inner.network.payloads;
        payloads.replicate(&voters, payload, deadline).await
    }

    /// Waits until all entries committed before this call are applied locally. Uses the read lease if it is valid, and
    /// a round of heartbeats otherwise.
    ///
    /// # Errors
    /// `NotLeader`, `Stopped`, `Deadline`.
    pub async fn linearise(&self, deadline: Duration) -> Result<(), GroupError> {
        let mut result = Ok(());
        let by_quorum = LinearizerOption::from(ReadPolicy::ReadIndex);
        let by_quorum = by_quorum.with_wait_timeout(self.inner.read_wait);
        for option in [self.by_lease(), by_quorum] {
            let read = self.inner.raft.ensure_linearizable(option);
            let done = tokio::time::timeout(deadline, read).await;
            result = match done {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
                    return Err(self.not_leader(&forward, true));
                }
                Ok(Err(RaftError::APIError(error))) => Err(self.rejected(&error)),
                Ok(Err(RaftError::Fatal(error))) => return Err(stopped(self.inner.id, &error)),
                Err(_) => Err(GroupError::Deadline {
                    group: self.inner.id,
                    after: deadline,
                }),
            };
        }
        result
    }

    /// Returns the options for a read that fails immediately without a valid lease.
    fn by_lease(&self) -> LinearizerOption {
        let leased = LinearizerOption::new(Some(self.inner.read_lease), false);
        leased.with_wait_timeout(Duration::ZERO)
    }

    /// Returns the current term if this node holds a valid read lease.
    pub(crate) async fn lease(&self) -> Option<u64> {
        let read = self.inner.raft.get_read_linearizer(self.by_lease()).await;
        Some(read.ok()?.read_log_id().committed_leader_id().term)
    }

    /// Records that a request on a follower waits for `units` entries to be applied, so followers learn of the commit
    /// without the usual delay.
    pub(crate) fn awaited_elsewhere(&self, units: u64) {
        self.inner.awaited.raise(units);
    }

    /// Returns how many entries `node` is behind the leader's log, or `None` if this node is not the leader or has no
    /// data.
    #[must_use]
    pub fn lag(&self, node: NodeId) -> Option<u64> {
        let metrics = self.metrics();
        let matched = (*metrics.replication?.get(&self.replica_of(node)?)?)?;
        let last = metrics.last_log_index?;
        Some(last.saturating_sub(matched.index()))
    }

    /// Returns the time since the leader sent the last request that `node` acknowledged, or `None` if this node is not
    /// the leader or has no acknowledgement.
    #[must_use]
    pub fn since_last_ack(&self, node: NodeId) -> Option<Duration> {
        let metrics = self.metrics();
        let since_last_ack = (*metrics.heartbeat?.get(&self.replica_of(node)?)?)?;
        Some(since_last_ack.elapsed())
    }

    pub(crate) fn handover(&self) -> &Handover {
        &self.inner.handover
    }

    /// Transfers leadership to `node` and waits until another node is the leader. The group accepts no entries during a
    /// transfer, so an unresponsive or lagging target is rejected.
    ///
    /// # Errors
    /// `Refused` if the target is unresponsive or lagging, `Stopped`, or `Deadline` if this node is still the leader.
    pub async fn transfer(&self, node: NodeId, deadline: Duration) -> Result<(), GroupError> {
        let is_silent = |silence: Duration| silence > self.inner.silence_max;
        if self.since_last_ack(node).is_none_or(is_silent) {
            return Err(self.rejected(&format!("node {node:016x} is not responding to the leader")));
        }
        if self
            .lag(node)
            .is_none_or(|entries| entries > TRANSFER_LAG_MAX)
        {
            return Err(self.rejected(&format!("node {node:016x} is lagging behind the leader")));
        }
        // A learner cannot be elected, and the group would accept no entries until the transfer has timed out.
        let Some(replica) = self
            .replica_of(node)
            .filter(|one| self.replicas().0.contains(one))
        else {
            return Err(self.rejected(&format!("node {node:016x} has no voting replica")));
        };
        let _handover = self.inner.handover.begin().await;
        let triggered = self.inner.raft.trigger().transfer_leader(replica).await;
        triggered.map_err(|error| stopped(self.inner.id, &error))?;
        let local = self.inner.local;
        let moved = self
            .inner
            .raft
            .wait(Some(deadline))
            .metrics(
                |metrics| {
                    let leader = metrics.current_leader;
                    leader.is_some_and(|leader| leader.node() != local)
                },
                "transfer leadership",
            )
            .await;
        if moved.is_ok() {
            return Ok(());
        }
        // Only a new term ends a transfer. If the target was removed meanwhile, no other voter may be left to begin one.
        let vote = self.inner.raft.server_metrics().borrow_watched().vote;
        if self.members().0.len() == 1 && step_down(&self.inner.raft, vote, replica).await {
            self.elect().await?;
        }
        Err(GroupError::Deadline {
            group: self.inner.id,
            after: deadline,
        })
    }

    /// Starts an election once any read lease granted before a restart has expired. Does nothing during a log repair.
    ///
    /// # Errors
    /// `Stopped`.
    pub async fn elect(&self) -> Result<(), GroupError> {
        self.inner.lease_guard.expired().await;
        if self.members().0.len() == 1 {
            self.inner.network.flush_marks.listened().await;
        }
        if self.is_being_repaired() {
            return Ok(());
        }
        let triggered = self.inner.raft.trigger().elect(true).await;
        triggered.map_err(|error| stopped(self.inner.id, &error))
    }

    /// Starts elections repeatedly until there is a leader. The other members of a new group open it slightly later,
    /// and this avoids waiting for a full election timeout.
    pub async fn elect_soon(&self) {
        let end = tokio::time::Instant::now() + FIRST_ELECTION;
        let mut pause = FIRST_ELECTION_PAUSE;
        while self.leader().is_none() && tokio::time::Instant::now() < end {
            tokio::time::sleep(pause).await;
            // Back off: a new election invalidates votes in flight, and those of distant nodes are slow.
            pause *= 2;
            if self.leader().is_none() && self.elect().await.is_err() {
                return;
            }
        }
    }

    /// Returns the number of applied entries.
    #[must_use]
    pub fn applied(&self) -> u64 {
        *self.inner.host.watch_applied().borrow()
    }

    /// Returns the number of entries that this replica has and knows to be committed.
    pub(crate) fn committed(&self) -> u64 {
        let metrics = self.inner.raft.data_metrics();
        units(metrics.borrow_watched().local_committed)
    }

    /// Returns the length of the local log, including uncommitted and purged entries.
    #[must_use]
    pub fn log_length(&self) -> u64 {
        let last = self.metrics().last_log_index;
        last.map_or(0, |index| index + 1)
    }

    /// Returns whether the log or the store contains anything.
    #[must_use]
    pub fn is_initialised(&self) -> bool {
        let metrics = self.metrics();
        metrics.last_log_index.is_some() || metrics.last_applied.index().is_some()
    }

    /// Stops the replica, leaving its log and store intact.
    pub async fn shutdown(&self) {
        self.inner
            .network
            .detach(self.inner.address, &self.inner.host);
        if let Err(error) = self.inner.raft.shutdown().await {
            tracing::warn!(group = %self.inner.id, %error, "group did not stop cleanly");
        }
        if let Some(housekeeper) = self.inner.take_housekeeper() {
            housekeeper.abort();
            // The task holds the state machine, and thus the store, until it ends.
            let _ = housekeeper.await;
        }
    }

    /// Stops the replica and flushes its state, so that the next start has no entries to replay.
    pub async fn close(&self) {
        self.shutdown().await;
        // Other tasks may hold the state machine a little longer. Closing the store lets it be reopened anyway.
        let flushed = self.host().with(|machine| {
            let flushed = machine.store().flush();
            machine.store().close();
            flushed
        });
        match flushed.await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(group = %self.id(), %error, "failed to flush the state store");
            }
            Err(error) => {
                tracing::warn!(group = %self.id(), %error, "failed to flush the state store");
            }
        }
    }

    fn rejected(&self, error: &impl std::fmt::Display) -> GroupError {
        GroupError::Refused {
            group: self.inner.id,
            reason: error.to_string(),
        }
    }

    fn not_leader(&self, forward: &ForwardToLeader<Config>, unsent: bool) -> GroupError {
        GroupError::NotLeader {
            group: self.inner.id,
            leader: forward
                .leader_id
                .map(ReplicaId::node)
                .filter(|node| *node != self.inner.local),
            unsent,
        }
    }

    fn write_error(&self, error: &RaftError<Config, ClientWriteError<Config>>) -> GroupError {
        match error {
            // A deposed leader fails its pending writes with the same error, and the next leader may still commit them.
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
                self.not_leader(forward, false)
            }
            RaftError::APIError(other) => self.rejected(other),
            RaftError::Fatal(error) => stopped(self.inner.id, error),
        }
    }
}

/// How long `elect_soon` keeps trying, and its initial delay.
const FIRST_ELECTION: Duration = Duration::from_secs(2);
const FIRST_ELECTION_PAUSE: Duration = Duration::from_millis(25);

/// The interval at which a requested purge is checked.
const PURGE_POLL: Duration = Duration::from_millis(50);

/// The delay before retrying a write that arrived before the leader's first lease.
const LEASE_PAUSE: Duration = Duration::from_millis(3);

fn lease_is_missing(error: &RaftError<Config, ClientWriteError<Config>>) -> bool {
    matches!(
        error,
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward))
            if forward.reason == ForwardReason::LeaseExpired
    )
}

fn stopped(group: GroupId, error: &Fatal<Config>) -> GroupError {
    GroupError::Stopped {
        group,
        reason: error.to_string(),
    }
}

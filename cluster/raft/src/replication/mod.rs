//! Raft's network over the bus.
//!
//! Every call has a deadline, and openraft retries lost requests. Votes and heartbeats, log entries, and snapshots use
//! separate subjects and connections. A snapshot chunk that exceeds the bus's message limit is sent in pieces.

mod batching;
pub(crate) mod campaign;
pub mod client;
pub(crate) mod commit_notices;
mod eager;
mod failures;
pub(crate) mod flush_marks;
pub(crate) mod lease_guard;
pub mod leases;
pub mod messages;
mod quorum;
pub(crate) mod release;
pub mod repairs;
mod resumption;
pub mod server;
mod snapshots;
mod stalls;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::{Mutex, RwLock};
use transport::{Bus, BusError, BusState, Headers, RaftChannel};

use crate::limits::PIECE_BYTES;
use crate::payloads::Payloads;
use crate::ports::disk::Disk;
use crate::rpc::pieces::{self, Pieces, Reassembly};
use crate::rpc::{Endpoint, encoding};
use crate::state_machine::host::{Host, Raft};
use crate::types::NodeId;
use batching::{BatchOptions, Batcher};
use campaign::Campaign;
pub use failures::CallError;
use flush_marks::FlushMarks;
use lease_guard::LeaseGuard;
use leases::{LeaderProbes, Lease};
use messages::{ReplicaAddress, Request, Response};
use quorum::Liveness;
use repairs::Repairs;
pub use snapshots::OutgoingStatistics;
use snapshots::{Incoming, Outgoing};

/// The timeouts and size limits of raft's network.
#[derive(Debug, Clone)]
pub struct NetworkTiming {
    /// The timeout of an append, including the follower's flush.
    pub append_deadline: Duration,
    /// The timeout of a batch of heartbeats.
    pub heartbeat_deadline: Duration,
    /// How long heartbeats to one node wait to be batched.
    pub heartbeat_linger: Duration,
    /// The time without a response from a quorum after which a leader stops sending heartbeats and entries.
    pub quorum_silence: Duration,
    /// The time without a response from a quorum after which a leader steps down and lets the others elect immediately.
    /// It exceeds the lease, because a shorter gap may just be a pause of this process.
    pub release_after: Duration,
    /// How long the leader of a busy group may delay sending the commit index. Followers apply entries that much later.
    /// There is no delay if a request on a follower is waiting.
    pub commit_linger: Duration,
    /// The timeout of one snapshot chunk. The last chunk gets more time, for the installation.
    pub chunk_deadline: Duration,
    /// The maximum number of appends in flight per group and peer.
    pub appends_in_flight: usize,
    /// The maximum number of append messages in flight per peer, across all groups.
    pub messages_in_flight: usize,
    /// Bytes of keys and values in one chunk.
    pub chunk_bytes: usize,
    /// The maximum number of snapshots that this node sends concurrently.
    pub snapshots_at_a_time: usize,
    /// The total rate limit of outgoing snapshots.
    pub snapshot_bytes_per_second: u64,
    /// The maximum size of an incoming snapshot.
    pub snapshot_bytes_max: u64,
    /// The free space that incoming snapshots must leave. A node raises it to the log's reserve.
    pub spool_free_bytes_min: u64,
    /// A seeded bug for the simulation.
    #[cfg(debug_assertions)]
    pub mutant: Option<leases::LeaseMutant>,
}

/// The timeout of a probe. It is longer than that of a heartbeat, because even a late response shows that the node is
/// alive.
const PROBE_DEADLINE: Duration = Duration::from_secs(1);

/// A group on this node.
#[derive(Clone)]
pub(crate) struct Member {
    pub(crate) raft: Raft,
    pub(crate) host: Arc<Host>,
    pub(crate) lease: Arc<Lease>,
    pub(crate) lease_guard: LeaseGuard,
    pub(crate) campaign: Arc<Campaign>,
}

/// A node's end of raft's network, shared by all its groups.
pub struct Network {
    pub(crate) endpoint: Arc<Endpoint>,
    pub(crate) timing: NetworkTiming,
    groups: RwLock<BTreeMap<ReplicaAddress, Member>>,
    batchers: Mutex<BTreeMap<(NodeId, RaftChannel), Batcher>>,
    liveness: Liveness,
    leader_probes: LeaderProbes,
    incoming: Mutex<BTreeMap<ReplicaAddress, Incoming>>,
    /// The progress of each snapshot that is being received or installed; see `Spool::progress`.
    received_bytes: Mutex<BTreeMap<ReplicaAddress, Arc<AtomicU64>>>,
    /// The last complete transfer of each group, and the response to its last chunk.
    installs: Mutex<BTreeMap<ReplicaAddress, (u64, Response)>>,
    pieces: Pieces,
    /// The files that store commands too large for the log.
    pub(crate) payloads: Arc<Payloads>,
    /// Replicas of this node that are damaged or being repaired.
    pub(crate) repairs: Arc<Repairs>,
    pub(crate) flush_marks: Arc<FlushMarks>,
    outgoing: Outgoing,
    stalls: stalls::Stalls,
    /// The directory for incoming snapshots.
    spool_disk: Arc<dyn Disk>,
    cipher: cluster::store::Cipher,
}

impl Network {
    /// Creates the network. It receives nothing until `server::serve` is called.
    #[must_use]
    pub(crate) fn new(
        endpoint: Arc<Endpoint>,
        timing: NetworkTiming,
        spool_disk: Arc<dyn Disk>,
        cipher: cluster::store::Cipher,
        payloads: Arc<Payloads>,
        repairs: Arc<Repairs>,
        flush_marks: Arc<FlushMarks>,
    ) -> Arc<Self> {
        let outgoing = Outgoing::new(timing.snapshots_at_a_time, timing.snapshot_bytes_per_second);
        Arc::new(Self {
            liveness: Liveness::new(timing.quorum_silence),
            leader_probes: LeaderProbes::default(),
            outgoing,
            stalls: stalls::Stalls::default(),
            endpoint,
            timing,
            groups: RwLock::default(),
            batchers: Mutex::default(),
            incoming: Mutex::default(),
            received_bytes: Mutex::default(),
            installs: Mutex::default(),
            pieces: Pieces::default(),
            payloads,
            repairs,
            flush_marks,
            spool_disk,
            cipher,
        })
    }

    /// Routes requests for `group` to `raft` from now on. Vote requests are rejected during either lease.
    pub(crate) fn attach(&self, group: ReplicaAddress, member: Member) {
        self.groups.write().insert(group, member);
    }

    /// Stops routing requests for `group`, unless a rebuilt replica with a different `host` now has that address.
    pub(crate) fn detach(&self, group: ReplicaAddress, host: &Arc<Host>) {
        let mut groups = self.groups.write();
        if groups
            .get(&group)
            .is_some_and(|member| !Arc::ptr_eq(&member.host, host))
        {
            return;
        }
        groups.remove(&group);
        self.received_bytes.lock().remove(&group);
        self.installs.lock().remove(&group);
        let mut incoming = self.incoming.lock();
        let unfinished = incoming.remove(&group);
        drop(incoming);
        drop(unfinished);
    }

    /// Returns the bytes received so far of an incoming snapshot of `group`.
    pub(crate) fn receiving(&self, group: ReplicaAddress) -> Option<u64> {
        let all = self.received_bytes.lock();
        Some(all.get(&group)?.load(Ordering::Relaxed))
    }

    /// Marks the members that are receiving a snapshot of `group` as responding. While one installs it, its heartbeats
    /// stay unanswered, and a leader that then purged its log would have to send another.
    pub(crate) fn mark_receivers(
        &self,
        group: cluster::store::GroupId,
        metrics: &mut openraft::RaftMetrics<crate::types::Config>,
    ) {
        for (member, answered_at) in metrics.heartbeat.iter_mut().flatten() {
            if self.stalls.is_receiving((group, member.node())) {
                *answered_at = Some(openraft::metrics::SerdeInstant::new(
                    openraft::Instant::now(),
                ));
            }
        }
    }

    /// Describes the outgoing snapshots that do not bring their replica up to date.
    pub(crate) fn stalled_transfers(
        &self,
        state: &cluster::system::SystemState,
    ) -> Vec<crate::types::Problem> {
        self.stalls.problems(state)
    }

    /// Returns the counts of outgoing snapshots.
    pub(crate) fn sending(&self) -> OutgoingStatistics {
        self.outgoing.counts()
    }

    fn member(&self, group: ReplicaAddress) -> Option<Member> {
        let groups = self.groups.read();
        groups.get(&group).cloned()
    }

    /// Returns the member nodes of a local group.
    fn nodes(&self, group: ReplicaAddress) -> BTreeSet<NodeId> {
        let Some(Member { raft, .. }) = self.member(group) else {
            return BTreeSet::new();
        };
        let metrics = raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        membership.nodes().map(|(id, _)| id.node()).collect()
    }

    /// Returns whether a quorum of `group` responded within `within`, which defaults to `quorum_silence`.
    pub(crate) fn has_quorum_contact(
        &self,
        group: ReplicaAddress,
        within: Option<Duration>,
    ) -> bool {
        let Some(Member { raft, .. }) = self.member(group) else {
            return true;
        };
        let metrics = raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let voters = metrics.membership_config.membership().get_joint_config();
        self.liveness
            .has_quorum_contact(self.endpoint.local, voters, within)
    }

    /// Probes a node with an empty message, which does not affect any group's election timer.
    fn probe(self: &Arc<Self>, node: NodeId) {
        let can_leave = self.endpoint.buses.control.state() == BusState::Connected;
        if self.liveness.should_probe(node, can_leave) {
            let network = Arc::clone(self);
            tokio::spawn(async move {
                let response = network.call(node, RaftChannel::Vote, &[], PROBE_DEADLINE);
                // Only failures need handling here, because `send` records a successful response.
                if let Err(CallError::Bus(BusError::NoResponders { .. })) = response.await {
                    network.liveness.record_down(node);
                }
            });
        }
    }

    /// Resets the backoff for a node that is responding again, so that it catches up immediately.
    fn resume(&self, node: NodeId) {
        let groups = self.groups.read();
        let led: Vec<Raft> = groups
            .values()
            .map(|member| &member.raft)
            .filter(|raft| raft.is_leader())
            .cloned()
            .collect();
        drop(groups);
        if led.is_empty() {
            return;
        }
        tokio::spawn(async move {
            for raft in led {
                let trigger = raft.trigger();
                let replicas = raft.voter_ids().chain(raft.learner_ids());
                let there = replicas.filter(|replica| replica.node() == node);
                // Errors mean that the group has stopped.
                let _ = trigger.reset_backoff(there.collect::<Vec<_>>()).await;
                let _ = trigger.heartbeat().await;
            }
        });
    }

    /// Buffers one piece of an oversized request. Returns the request once complete, or else the response to send.
    fn accept_piece(&self, piece: &pieces::Piece) -> Result<(ReplicaAddress, Request), Response> {
        match self.pieces.accept(piece) {
            Reassembly::Part => Err(Response::Part),
            Reassembly::Lost => Err(Response::Restart),
            Reassembly::Whole(bytes) => {
                let requests = encoding::decode::<Vec<(ReplicaAddress, Request)>>(&bytes);
                let mut requests = requests.map_err(|error| Response::Failed(error.to_string()))?;
                let none =
                    || Response::Failed("a reassembled message contains no request".to_owned());
                requests.pop().ok_or_else(none)
            }
        }
    }

    fn batcher(self: &Arc<Self>, target: NodeId, channel: RaftChannel) -> Batcher {
        let mut all = self.batchers.lock();
        let start = || Batcher::start(self, target, self.batch_options(channel));
        all.entry((target, channel)).or_insert_with(start).clone()
    }

    fn batch_options(&self, channel: RaftChannel) -> BatchOptions {
        let timing = &self.timing;
        let (linger, deadline) = match channel {
            RaftChannel::Append => (Duration::ZERO, timing.append_deadline),
            _ => (timing.heartbeat_linger, timing.heartbeat_deadline),
        };
        BatchOptions {
            channel,
            linger,
            deadline,
            in_flight: timing.messages_in_flight,
        }
    }

    fn bus(&self, channel: RaftChannel) -> &Arc<dyn Bus> {
        match channel {
            RaftChannel::Vote => &self.endpoint.buses.control,
            RaftChannel::Append => &self.endpoint.buses.log,
            RaftChannel::Snapshot => &self.endpoint.buses.traffic,
        }
    }

    /// Sends requests to `target` and returns one response for each, in order.
    pub(crate) async fn call(
        &self,
        target: NodeId,
        channel: RaftChannel,
        requests: &[(ReplicaAddress, Request)],
        deadline: Duration,
    ) -> Result<Vec<Response>, CallError> {
        let payload = encoding::encode(&requests);
        let large = payload.len() > PIECE_BYTES;
        let ([(group, Request::Chunk(_))], true) = (requests, large) else {
            let count = requests.len();
            return self.send(target, channel, (payload, count), deadline).await;
        };
        let mut responses = Vec::new();
        for piece in pieces::split(self.endpoint.local, &payload) {
            let part = encoding::encode(&[(*group, Request::Piece(piece))].as_slice());
            responses = self.send(target, channel, (part, 1), deadline).await?;
            if !matches!(responses.as_slice(), [Response::Part]) {
                break;
            }
        }
        Ok(responses)
    }

    async fn send(
        &self,
        target: NodeId,
        channel: RaftChannel,
        (payload, count): (Bytes, usize),
        deadline: Duration,
    ) -> Result<Vec<Response>, CallError> {
        let subject = self
            .endpoint
            .subjects
            .raft(transport::NodeId(target), channel);
        let bus = self.bus(channel);
        let reply = bus
            .request(subject, Headers::default(), payload, deadline)
            .await?;
        if self.liveness.record_response(target) {
            self.resume(target);
        }
        let responses: Vec<Response> = encoding::decode(&reply.payload)?;
        if responses.len() != count {
            return Err(CallError::Count {
                requests: count,
                responses: responses.len(),
            });
        }
        Ok(responses)
    }
}

//! `Groups`, the interface through which the server starts, uses and stops all raft groups of a node.
//!
//! Acknowledged commands are flushed on a quorum. A node that lost its log never votes under its old id. A graceful
//! stop transfers leadership first.

mod config;
mod error;
mod parts;
mod ports;
mod prepare;
pub mod recovery;
mod requests;
mod shutdown;
mod start;
pub mod startup;
mod tasks;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cluster::placement::Placement;
use cluster::query::{self, HistorySize, QueryError};
use cluster::record::{InstanceCounts, ProblemKind};
use cluster::store::{Compaction, StateRead, StateReader};
use cluster::system::MemberState;
use cluster::{Command, Outcome, SystemCommand, SystemOutcome, SystemState};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{broadcast, watch};
use tokio::time::Instant;
use transport::{Address, ClusterId, Incarnation, Namespace, ShardId, Subjects};

use crate::backup::{Backup, HoldError};
use crate::errors::ProposeError;
use crate::group::replica::LocalGroup;
use crate::latencies::Latencies;
use crate::leadership::transfer::{self, ClockRequirement};
use crate::log::LogStatistics;
use crate::payloads::PayloadStatistics;
use crate::placement;
use crate::replication::OutgoingStatistics;
use crate::replication::repairs::RepairStatistics;
use crate::routing::Router;
use crate::rpc::{self, CallHandler, Request, Response};
use crate::state_machine::activity::WorkerActivity;
use crate::state_machine::events::{ShardEvent, Topic, TopicSubscription};
use crate::state_machine::memory::MemoryStatistics;
use crate::status::{ProblemSource, Redundancy, ReplicaStatus, Status};
use crate::types::{Condition, Fitness, NodeId, Problem};
pub use config::Config;
pub use error::StartError;
use parts::Parts;
pub use ports::Ports;
pub use shutdown::{ShutdownDelay, StoppedGroups};
use tasks::Running;

/// Counts by worker or service name.
type Counted = Result<Vec<(Address, u64)>, QueryError>;

/// A cloneable handle to all groups of a node. Dropping the last one without `shutdown` acts like a crash: nothing is
/// transferred or flushed.
#[derive(Clone)]
pub struct Groups {
    inner: Arc<Inner>,
}

struct Inner {
    parts: Parts,
    handler: Arc<OnceLock<Arc<dyn CallHandler>>>,
    history_bytes_max: u64,
    running: Mutex<Option<Running>>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        // Break the reference cycle between the router and the shards.
        drop(self.parts.router.open.take_groups());
    }
}

/// The futures are boxed because an async function is compiled in the crate that polls it, so every dependent crate
/// would otherwise compile openraft again.
impl Groups {
    /// Finds or forms the cluster, then opens the system group and this node's shards. Returns once they are open; use
    /// `wait_ready` to wait for leaders.
    ///
    /// # Errors
    /// See [`StartError`]. If no cluster is found, the search continues indefinitely.
    pub fn start(config: Config, ports: Ports) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let handler = Arc::default();
            let history_bytes_max = config.driver_limits.history_bytes_max;
            let (parts, running) = start::start(config, &ports, &handler).await?;
            let inner = Inner {
                parts,
                handler,
                history_bytes_max,
                running: Mutex::new(Some(running)),
            };
            Ok(Self {
                inner: Arc::new(inner),
            })
        })
    }

    fn router(&self) -> &Router {
        &self.inner.parts.router
    }

    /// Returns this node's id.
    #[must_use]
    pub fn local(&self) -> NodeId {
        self.router().endpoint.local
    }

    /// Returns the first sequence number for client requests. It is random, so that their ids are new even if the whole
    /// cluster has returned to an earlier state, and this node repeats an incarnation.
    #[must_use]
    pub fn first_sequence(&self) -> u64 {
        (self.router().board.own().number >> 33 << 32) + 1
    }

    /// Returns a number that increases with every start of this node. Client requests include it.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.inner.parts.identity_store.incarnation()
    }

    /// Returns the id of this node's cluster.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.inner.parts.identity_store.cluster()
    }

    /// Returns the time for message stamps: Unix milliseconds, clamped to the allowed skew from the cluster's median.
    #[must_use]
    pub fn wall_ms(&self) -> u64 {
        self.router().board.time().trusted_ms()
    }

    /// Returns the cluster's clock, for decisions that neither a test clock nor a wrong local one may affect.
    #[must_use]
    pub fn clock(&self) -> Arc<crate::clock::NodeTime> {
        Arc::clone(self.router().board.time())
    }

    /// Returns the cluster's bus subjects.
    #[must_use]
    pub fn subjects(&self) -> &Subjects {
        &self.router().endpoint.subjects
    }

    /// Proposes to a shard that this node leads.
    ///
    /// # Errors
    /// `NotLeader` with a hint if it does not; otherwise see [`ProposeError`].
    pub fn propose(
        &self,
        shard: ShardId,
        commands: Vec<Command>,
    ) -> BoxFuture<'_, Result<Vec<Outcome>, ProposeError>> {
        Box::pin(self.router().propose(shard, commands))
    }

    /// Proposes to a shard's leader on any node, retrying until `deadline`. The commands may be committed more than
    /// once, so they must be idempotent or carry a sequence number by which the shard deduplicates them.
    ///
    /// # Errors
    /// `TooLarge` and `Overloaded` immediately; otherwise the last error before the deadline.
    pub fn submit(
        &self,
        shard: ShardId,
        commands: Vec<Command>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Vec<Outcome>, ProposeError>> {
        Box::pin(self.router().submit(shard, commands, deadline))
    }

    /// Proposes to the system leader on any node, retrying until `deadline`. The commands may be committed more than
    /// once.
    ///
    /// # Errors
    /// As for `submit`.
    pub fn propose_system(
        &self,
        commands: Vec<SystemCommand>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Vec<SystemOutcome>, ProposeError>> {
        Box::pin(async move {
            let router = self.router();
            router.submit_system(commands, deadline).await
        })
    }

    /// Returns this node's copy of the system group's state.
    #[must_use]
    pub fn system_state(&self) -> Arc<SystemState> {
        Arc::clone(&self.router().states.borrow())
    }

    /// Subscribes to the system group's state.
    #[must_use]
    pub fn system(&self) -> watch::Receiver<Arc<SystemState>> {
        self.router().states.clone()
    }

    /// Returns the shard's leader as known to this node.
    #[must_use]
    pub fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        self.router().leader_of(shard)
    }

    /// Returns whether this node leads `shard`.
    #[must_use]
    pub fn leads(&self, shard: ShardId) -> bool {
        let local = self.router().usable(shard);
        local.is_some_and(|local| local.group.leads())
    }

    /// Returns the raft term in which this node holds the shard's read lease, if it does. Once a lease of a later term
    /// has been granted, no lease of an earlier term is valid.
    pub fn lease(&self, shard: ShardId) -> BoxFuture<'_, Option<u64>> {
        Box::pin(async move {
            let local = self.router().usable(shard)?;
            local.group.lease().await
        })
    }

    /// Returns whether this node has a replica of `shard` that is not being rebuilt.
    #[must_use]
    pub fn holds(&self, shard: ShardId) -> bool {
        let local = self.router().usable(shard);
        local.is_some_and(|local| local.has_state_of(shard) && !local.group.is_being_repaired())
    }

    /// Returns whether this node has a replica of `shard` that can serve clients without delay. One that is catching up
    /// cannot, so its node must ask the leader.
    #[must_use]
    pub fn serves(&self, shard: ShardId) -> bool {
        self.holds(shard) && !self.router().is_catching_up(shard)
    }

    /// Returns the raft group of this node's replica of `shard`.
    #[must_use]
    pub fn group(&self, shard: ShardId) -> Option<crate::group::Group> {
        Some(self.router().local(shard)?.group.clone())
    }

    /// Returns a reader for the local replica of `shard`. If `linearisable` is set, it sees everything committed before
    /// this call.
    ///
    /// # Errors
    /// `NotLeader`, with a hint, if there is no local replica.
    pub fn read(
        &self,
        shard: ShardId,
        linearisable: bool,
    ) -> BoxFuture<'_, Result<Arc<dyn StateReader>, ProposeError>> {
        Box::pin(self.router().read(shard, linearisable))
    }

    /// Subscribes to the events of the local group that has `shard`, until it splits. Subscribe before proposing the
    /// command that causes the event.
    #[must_use]
    pub fn subscribe(&self, shard: ShardId) -> Option<broadcast::Receiver<ShardEvent>> {
        let local = self.router().local(shard)?;
        Some(local.subscribe())
    }

    /// Subscribes to one topic of a local shard replica's events, unless that is catching up.
    #[must_use]
    pub fn listen(&self, shard: ShardId, topic: Topic) -> Option<TopicSubscription> {
        let local = self.router().usable(shard)?;
        (!self.router().is_catching_up(shard)).then(|| local.listen(topic))
    }

    /// Sets the handler for `call` requests from other nodes. Only the first handler is used.
    pub fn set_handler(&self, handler: Arc<dyn CallHandler>) {
        // A second handler is a bug in the caller and is ignored.
        let _ = self.inner.handler.set(handler);
    }

    /// Sends bytes to the call handler of another node and waits for its response.
    ///
    /// # Errors
    /// As for `rpc::call`.
    pub fn call(
        &self,
        node: NodeId,
        call: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, ProposeError>> {
        Box::pin(self.router().call(node, call, deadline))
    }

    /// Returns the log's counters.
    #[must_use]
    pub fn log_statistics(&self) -> LogStatistics {
        self.inner.parts.opener.log.statistics()
    }

    /// Returns the number of entries that the local replica of `shard` has purged from its log.
    #[must_use]
    pub fn purged_entries(&self, shard: ShardId) -> Option<u64> {
        let purged = self.router().local(shard)?.group.metrics().purged;
        Some(purged.map_or(0, |last| last.index() + 1))
    }

    /// Returns the total history size of the local shards, and its limit (0 if unlimited). Unreadable shards are
    /// skipped.
    #[must_use]
    pub fn history(&self) -> (HistorySize, u64) {
        let mut sum = HistorySize::default();
        for reader in readers(&self.router().locals()) {
            let size = query::history_size(&*reader).unwrap_or_default();
            sum.bytes += size.bytes;
            sum.pruned_steps += size.pruned_steps;
            sum.message_records += size.message_records;
        }
        (sum, self.inner.history_bytes_max)
    }

    /// Returns the counts of damaged and repaired replicas on this node.
    #[must_use]
    pub fn repairs(&self) -> RepairStatistics {
        let overview = &self.inner.parts.overview;
        overview.repairs.statistics(&overview.groups())
    }

    /// Returns the program and a copy of the run of a large running instance, without decoding it if it is cached. Returns
    /// `None` for other instances, and if the local replica cannot provide it soon.
    pub fn large_run(
        &self,
        (shard, address): (ShardId, Address),
        linearisable: bool,
    ) -> BoxFuture<'_, Option<(cluster::ProgramId, vm::Worker)>> {
        /// A query must not depend on the thread that applies entries, which a long turn can occupy.
        const WAIT_MAX: Duration = Duration::from_millis(200);
        Box::pin(async move {
            let local = self.router().local(shard).filter(|_| self.serves(shard))?;
            if !cluster::query::is_large(&*local.reader(shard), &address).ok()? {
                return None;
            }
            self.router().read(shard, linearisable).await.ok()?;
            let host = Arc::clone(self.router().local(shard)?.group.host());
            let copy = host.with(move |machine| machine.running(shard, &address));
            tokio::time::timeout(WAIT_MAX, copy).await.ok()?.ok()?
        })
    }

    /// Returns the state of a node's requested compaction, after starting one if `start` is set.
    ///
    /// # Errors
    /// If the node does not respond.
    pub fn compaction(
        &self,
        node: NodeId,
        start: bool,
    ) -> BoxFuture<'_, Result<Compaction, ProposeError>> {
        Box::pin(async move {
            if node == self.local() {
                let parts = &self.inner.parts;
                let (stores, log) = (&*parts.stores, &parts.opener.log);
                return Ok(requests::compaction(self.router(), stores, log, start).await);
            }
            let (endpoint, request) = (&self.router().endpoint, Request::Compaction { start });
            match rpc::call(
                endpoint,
                node,
                &request,
                Duration::from_secs(5) + requests::CATCH_UP * u32::from(start),
            )
            .await?
            {
                Response::Compaction(state) => Ok(state),
                _ => Err(ProposeError::Unavailable {
                    reason: "unexpected response".to_owned(),
                }),
            }
        })
    }

    /// Returns this node's health problems.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        self.inner.parts.overview.health().problems
    }

    /// Registers a source of extra health problems for this node's status reports. Only the first call has an effect.
    pub fn set_problem_source(&self, source: ProblemSource) {
        let _ = self.inner.parts.overview.other_problems.set(source);
    }

    /// Returns the counts of outgoing snapshots.
    #[must_use]
    pub fn snapshots(&self) -> OutgoingStatistics {
        self.inner.parts.opener.network.sending()
    }

    /// Returns the worker statistics of the shards that this node leads, by name.
    #[must_use]
    pub fn activity(&self) -> Vec<(Namespace, String, WorkerActivity)> {
        self.inner.parts.opener.activity.all()
    }

    /// Returns the latency histograms.
    #[must_use]
    pub fn latencies(&self) -> &Latencies {
        &self.inner.parts.opener.latencies
    }

    /// Returns the instance counts by name in the shards that this node leads. Shards without counts are skipped.
    #[must_use]
    pub fn instance_counts(&self) -> BTreeMap<Address, InstanceCounts> {
        let mut all = BTreeMap::<Address, InstanceCounts>::new();
        for reader in readers(&self.router().led()) {
            let counted = query::instance_counts(&*reader, None, None);
            for (name, instance_counts) in counted.ok().flatten().unwrap_or_default() {
                all.entry(name).or_default().add(&instance_counts);
            }
        }
        all
    }

    /// Returns the counts of waits by worker in the shards that this node leads, unless one is still indexing them.
    #[must_use]
    pub fn wait_counts(&self) -> Option<BTreeMap<Address, cluster::record::WaitCounts>> {
        let mut all = BTreeMap::<Address, cluster::record::WaitCounts>::new();
        for reader in readers(&self.router().led()) {
            for (name, counts) in query::waits::counts(&*reader, None).ok()?? {
                all.entry(name).or_default().add(&counts);
            }
        }
        Some(all)
    }

    /// Returns the instances with a kind of problem by worker and code in the shards that this node leads. An instance counts
    /// once per line.
    #[must_use]
    pub fn problem_counts(&self, kind: ProblemKind) -> BTreeMap<(Address, String), u64> {
        let mut all = BTreeMap::new();
        for reader in readers(&self.router().led()) {
            for (group, size) in query::overview::problem_sizes(&*reader).unwrap_or_default() {
                if group.kind == kind {
                    *all.entry((group.worker, group.code)).or_default() += size;
                }
            }
        }
        all
    }

    /// Returns the pending messages by worker name in the shards that this node leads.
    #[must_use]
    pub fn backlog(&self) -> BTreeMap<Address, u64> {
        self.sums(query::backlog)
    }

    /// Returns the queued and in-flight requests by service in the shards that this node leads.
    #[must_use]
    pub fn requests_waiting(&self) -> BTreeMap<Address, u64> {
        self.sums(query::requests_waiting)
    }

    /// Returns the age of the first ready request by service: the maximum over the shards that this node leads.
    #[must_use]
    pub fn request_ages_ms(&self) -> BTreeMap<Address, u64> {
        let (mut all, now_ms) = (BTreeMap::<Address, u64>::new(), self.wall_ms());
        for reader in readers(&self.router().led()) {
            for (service, at_ms) in query::first_ready_requests(&*reader).unwrap_or_default() {
                let age_ms = all.entry(service).or_default();
                *age_ms = now_ms.saturating_sub(at_ms).max(*age_ms);
            }
        }
        all
    }

    /// Sums `count` over the shards that this node leads. Unreadable shards are skipped.
    fn sums(&self, count: fn(&dyn StateRead) -> Counted) -> BTreeMap<Address, u64> {
        let mut all = BTreeMap::<Address, u64>::new();
        for reader in readers(&self.router().led()) {
            for (name, number) in count(&*reader).unwrap_or_default() {
                *all.entry(name).or_default() += number;
            }
        }
        all
    }

    /// Returns the memory usage of the node's shards.
    #[must_use]
    pub fn memory_statistics(&self) -> MemoryStatistics {
        self.inner.parts.opener.memory.statistics()
    }

    /// Returns the statistics of this node's external payloads.
    #[must_use]
    pub fn payload_statistics(&self) -> PayloadStatistics {
        self.inner.parts.opener.network.payloads.store.statistics()
    }

    /// Returns whether this node knows the shard map and a leader for every shard.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        let router = self.router();
        let state = router.states.borrow();
        let led = |shard| router.leader_of(ShardId(shard)).is_some();
        state.cluster.is_some() && (0..state.shard_count).all(led)
    }

    /// Waits until `is_ready`. Returns false on a timeout.
    pub async fn wait_ready(&self, at_most: Duration) -> bool {
        let end = Instant::now() + at_most;
        while !self.is_ready() {
            if Instant::now() >= end {
                return false;
            }
            tokio::time::sleep(READY_PAUSE).await;
        }
        true
    }

    /// Returns the cluster status as known to this node, with the current state hashes of its own replicas.
    pub fn status(&self) -> BoxFuture<'_, Status> {
        Box::pin(self.inner.parts.overview.status())
    }

    /// Returns the last known status of each replica of `shard`.
    #[must_use]
    pub fn replicas(&self, shard: ShardId) -> Vec<ReplicaStatus> {
        self.inner.parts.overview.replicas(shard)
    }

    /// Counts the unavailable nodes and replicas.
    #[must_use]
    pub fn redundancy(&self) -> Redundancy {
        self.inner.parts.overview.redundancy()
    }

    /// Returns why the cluster does not have the redundancy that this node adds yet, or `None` once it has.
    #[must_use]
    pub fn missing_redundancy(&self) -> Option<String> {
        self.inner.parts.overview.missing_redundancy()
    }

    /// Computes placements that balance replicas and leaders by count and by load.
    #[must_use]
    pub fn even_by_load(&self) -> Vec<(ShardId, Placement)> {
        placement::even_by_load(&self.inner.parts.overview)
    }

    /// Marks a member as draining or active. The placement controller then moves its replicas.
    ///
    /// # Errors
    /// As for `propose_system`. A rejection is returned as an outcome.
    pub async fn set_draining(
        &self,
        node: NodeId,
        draining: bool,
    ) -> Result<Vec<SystemOutcome>, ProposeError> {
        let state = if draining {
            MemberState::Draining
        } else {
            MemberState::Active
        };
        let command = SystemCommand::SetMemberState {
            node: transport::NodeId(node),
            state,
        };
        self.propose_system(vec![command], Duration::from_secs(10))
            .await
    }

    /// Returns whether `node` is this node or has reported recently.
    #[must_use]
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.router().is_reachable(node)
    }

    /// Returns whether this node leads the system group.
    #[must_use]
    pub fn leads_system(&self) -> bool {
        let system = self.router().usable_system();
        system.is_some_and(|system| system.group.leads())
    }

    /// Returns whether too few voters of the system group are reachable for a quorum.
    #[must_use]
    pub fn system_has_no_quorum(&self) -> bool {
        self.router().system_has_no_quorum()
    }

    /// Recovers the system group from the local replica, with this node as its only member. It skips the checks of
    /// [`recovery::SystemRecovery::run`].
    ///
    /// # Errors
    /// `Unavailable` if this node does not become the leader.
    pub fn recover_system(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let parts = &self.inner.parts;
            let recovery = recovery::SystemRecovery {
                system: Arc::clone(&parts.system),
                replicas: Arc::clone(&parts.replicas),
            };
            let recovered = recovery.force().await;
            recovered.map_err(|error| ProposeError::Unavailable {
                reason: error.to_string(),
            })
        })
    }

    /// Transfers the leadership of the group that has `shard` to another of its replicas.
    ///
    /// # Errors
    /// `NotLeader` if this node is not the leader; `Unavailable` if the transfer fails.
    pub fn transfer(&self, shard: ShardId, to: NodeId) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let router = self.router();
            let Some(local) = router.local(shard).filter(|local| local.group.leads()) else {
                return Err(ProposeError::NotLeader {
                    group: format!("shard {shard}"),
                    hint: router.leader_of(shard),
                });
            };
            let done = local.group.transfer(to, transfer::TIMEOUT).await;
            done.map_err(|error| ProposeError::Unavailable {
                reason: error.to_string(),
            })
        })
    }

    /// Makes `at` the first shard of a group, and waits until that group has a leader. This cannot be undone.
    ///
    /// # Errors
    /// As for `submit`. The split may still take effect.
    pub fn split(&self, at: ShardId) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(placement::splits::split(self.router(), at))
    }

    /// Transfers every leadership that another node can take.
    pub fn transfer_all(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for (group, to, error) in
                transfer::all(self.router(), ClockRequirement::Preferred).await
            {
                tracing::warn!(group = %group.id(), to, %error, "failed to transfer leadership");
            }
        })
    }

    /// Returns whether this node was removed from its cluster.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.router().is_removed()
    }

    /// Returns the condition of this node.
    #[must_use]
    pub fn condition(&self) -> Condition {
        self.router().condition()
    }

    /// Subscribes to the work that this node can do.
    #[must_use]
    pub fn fitness(&self) -> watch::Receiver<Fitness> {
        self.router().fitness.subscribe()
    }

    /// Returns the error message if the disk is too full to accept new work.
    #[must_use]
    pub fn shortage(&self) -> Option<String> {
        self.inner.parts.opener.log.shortage()
    }

    /// Waits for a fatal error and returns its message. The caller must then exit, because a write failed or another
    /// process has this node's id.
    pub async fn failed(&self) -> String {
        self.inner.parts.fatal.wait().await
    }

    /// Stops immediately, like a killed process, without transferring leadership or flushing.
    pub fn abort(&self) {
        self.router().handed_over.send_replace(true);
        let running = &self.inner.running;
        let running = running.lock().take();
        drop(self.router().open.take_groups());
        drop(running);
    }

    /// Gives the groups that this node leads a second to export their spans, because no other node may follow it.
    async fn finish_span_exports(&self) {
        let until = tokio::time::Instant::now() + std::time::Duration::from_secs(1);
        for local in self.router().locals() {
            let is_done = local.span_backlog.progress();
            while local.group.leads() && !is_done() && tokio::time::Instant::now() < until {
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            }
        }
    }

    /// Starts a consistent backup of all groups.
    ///
    /// # Errors
    /// Fails if a shard has no leader or all attempts fail.
    pub fn begin_backup<'a>(
        &'a self,
        program: &'a str,
    ) -> BoxFuture<'a, Result<Backup, HoldError>> {
        Box::pin(self.inner.parts.backups.start(program))
    }

    /// Resumes a backup that this node started. `offset` must be the start of a group's section.
    ///
    /// # Errors
    /// Fails if the backup is no longer held or no section starts at `offset`.
    pub fn resume_backup(&self, cut: u64, offset: u64) -> Result<Backup, HoldError> {
        self.inner.parts.backups.resume(cut, offset)
    }

    /// Frees the data retained for the downloaded backup number `cut`. Returns false if the backup is unknown.
    #[must_use]
    pub fn release_backup(&self, cut: u64) -> bool {
        self.inner.parts.backups.release(cut)
    }
}

fn readers(groups: &[Arc<LocalGroup>]) -> impl Iterator<Item = Arc<dyn StateReader>> {
    groups.iter().flat_map(|local| local.readers())
}

const READY_PAUSE: Duration = Duration::from_millis(2);

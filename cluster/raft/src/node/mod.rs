//! All groups of a node: what the node's program starts, asks and stops. Its gateway comes before it; the system
//! group, the shards of this node and, through the bus, the other nodes after it. Guarantees: what
//! was acknowledged is flushed on a quorum; a node whose log was lost never votes under its old id;
//! a stop hands the leads over first. Left to others: HTTP, deploys, what a client is told.

pub mod beginning;
mod config;
mod error;
mod parts;
mod ports;
mod prepare;
mod requests;
mod start;
mod tasks;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use cluster::placement::Place;
use cluster::query::{self, HistorySize, QueryError};
use cluster::record::Census;
use cluster::store::{StateRead, StateReader};
use cluster::system::MemberState;
use cluster::{Command, Outcome, SystemCommand, SystemOutcome, SystemState};
use futures::future::BoxFuture;
use tokio::sync::{broadcast, watch};
use tokio::time::Instant;
use transport::{Address, ClusterId, Incarnation, Namespace, ShardId, Subjects};

use crate::backup::{Backup, HoldError};
use crate::errors::ProposeError;
use crate::leadership::transfer::{self, Clocks};
use crate::log::LogStatistics;
use crate::payloads::PayloadStatistics;
use crate::placement;
use crate::replicas::system_recovery;
use crate::replication::OutgoingStatistics;
use crate::replication::repairs::RepairStatistics;
use crate::routing::Router;
use crate::rpc::CallHandler;
use crate::state_machine::activity::WorkerActivity;
use crate::state_machine::memory::MemoryStatistics;
use crate::state_machine::news::{News, Topic, TopicNews};
use crate::status::{ProblemSource, ReplicaStatus, Status};
use crate::types::{NodeId, Problem};
pub use config::Config;
pub use error::StartError;
use parts::Parts;
pub use ports::Ports;
use tasks::Running;

/// How many there are of something, by names.
type Counted = Result<Vec<(Address, u64)>, QueryError>;

/// All groups of a node. Clones are the same node. Dropping the last one without `shutdown` is a
/// crash: nothing is handed over, nothing is flushed.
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
        // The router and the groups know each other; without this they would keep each other.
        drop(self.parts.router.open.take_shards());
    }
}

/// Futures are boxed here. Whoever polls an async function compiles it: without that, each crate above this one would
/// compile openraft again.
impl Groups {
    /// Starts: finds or begins the cluster, opens the system group and this node's shards. Returns
    /// when this node is a member and its shards are open; `wait_ready` says when it serves.
    ///
    /// # Errors
    /// As in `StartError`. A node that cannot find its cluster goes on looking.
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

    /// This node's id.
    #[must_use]
    pub fn local(&self) -> NodeId {
        self.router().endpoint.local
    }

    /// This incarnation of the node; part of every gateway sequence.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.inner.parts.keeper.incarnation()
    }

    /// The cluster.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.inner.parts.keeper.cluster()
    }

    /// This node's wall clock as far as it is believed, in milliseconds since 1970: for stamps.
    #[must_use]
    pub fn wall_ms(&self) -> u64 {
        self.router().board.time().believed_ms()
    }

    /// The subjects of the cluster.
    #[must_use]
    pub fn subjects(&self) -> &Subjects {
        &self.router().endpoint.subjects
    }

    /// Proposes to a shard that this node leads.
    ///
    /// # Errors
    /// `NotLeader` with a hint where it does not, and as in `ProposeError`.
    pub fn propose(
        &self,
        shard: ShardId,
        commands: Vec<Command>,
    ) -> BoxFuture<'_, Result<Vec<Outcome>, ProposeError>> {
        Box::pin(self.router().propose(shard, commands))
    }

    /// Proposes to the leader of a shard, wherever it is, until `deadline`. The commands may be
    /// proposed more than once, so they must be known by a gateway sequence or have no effect twice.
    ///
    /// # Errors
    /// `TooLarge` and `Overloaded` at once; else the last reason when the time is over.
    pub fn submit(
        &self,
        shard: ShardId,
        commands: Vec<Command>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Vec<Outcome>, ProposeError>> {
        Box::pin(self.router().submit(shard, commands, deadline))
    }

    /// Proposes to the system group, wherever its leader is, until `deadline`. The commands may be
    /// proposed more than once.
    ///
    /// # Errors
    /// As of `submit`.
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

    /// The system group's state, and every change of it.
    #[must_use]
    pub fn system(&self) -> watch::Receiver<Arc<SystemState>> {
        self.router().states.clone()
    }

    /// The node that leads a shard, by what this node knows.
    #[must_use]
    pub fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        self.router().leader_of(shard)
    }

    /// Whether this node leads a shard.
    #[must_use]
    pub fn leads(&self, shard: ShardId) -> bool {
        let local = self.router().local(shard);
        local.is_some_and(|local| local.group.leads())
    }

    /// The term in which this node answers a read of a shard now without asking the others; none where it would ask, or
    /// does not lead. No node does so after one of a later term did.
    pub fn lease(&self, shard: ShardId) -> BoxFuture<'_, Option<u64>> {
        Box::pin(async move {
            let local = self.router().local(shard)?;
            local.group.lease().await
        })
    }

    /// Whether this node holds a replica of a shard. One that is being rebuilt does not count.
    #[must_use]
    pub fn holds(&self, shard: ShardId) -> bool {
        let local = self.router().local(shard);
        local.is_some_and(|local| !local.group.is_being_repaired())
    }

    /// A reader of a shard whose replica is here. If `linearisable`, it sees everything that was
    /// committed before this call.
    ///
    /// # Errors
    /// `NotLeader`, with a node to ask, where no replica is here.
    pub fn read(
        &self,
        shard: ShardId,
        linearisable: bool,
    ) -> BoxFuture<'_, Result<Arc<dyn StateReader>, ProposeError>> {
        Box::pin(self.router().read(shard, linearisable))
    }

    /// News of a shard whose replica is here: subscribe before proposing what is waited for.
    #[must_use]
    pub fn subscribe(&self, shard: ShardId) -> Option<broadcast::Receiver<News>> {
        let local = self.router().local(shard)?;
        Some(local.subscribe())
    }

    /// News of one topic of a shard whose replica is here.
    #[must_use]
    pub fn listen(&self, shard: ShardId, topic: Topic) -> Option<TopicNews> {
        let local = self.router().local(shard)?;
        Some(local.listen(topic))
    }

    /// Answers calls of other nodes' programs from now on. Only the first handler counts.
    pub fn set_handler(&self, handler: Arc<dyn CallHandler>) {
        // A second handler is a fault of the program and changes nothing.
        let _ = self.inner.handler.set(handler);
    }

    /// Sends bytes to the program of another node and waits for its answer.
    ///
    /// # Errors
    /// As of `rpc::ask`.
    pub fn call(
        &self,
        node: NodeId,
        call: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, ProposeError>> {
        Box::pin(self.router().call(node, call, deadline))
    }

    /// Counts of the log: flushes, entries, bytes.
    #[must_use]
    pub fn log_statistics(&self) -> LogStatistics {
        self.inner.parts.opener.log.statistics()
    }

    /// The history that the shards of this node keep together, and how many bytes of it they may keep; 0:
    /// all that retention leaves. Shards that cannot be read count nothing.
    #[must_use]
    pub fn history(&self) -> (HistorySize, u64) {
        let mut sum = HistorySize::default();
        for local in self.router().locals() {
            let size = query::history_size(&*local.reader).unwrap_or_default();
            sum.bytes += size.bytes;
            sum.pruned_steps += size.pruned_steps;
            sum.message_records += size.message_records;
        }
        (sum, self.inner.history_bytes_max)
    }

    /// Counts of this node's damaged replicas, and of their repairs.
    #[must_use]
    pub fn repairs(&self) -> RepairStatistics {
        let overview = &self.inner.parts.overview;
        overview.repairs.statistics(&overview.groups())
    }

    /// The problems of this node.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        self.inner.parts.overview.health().problems
    }

    /// Adds the problems that `source` lists to every report of this node. Only the first source counts.
    pub fn set_problem_source(&self, source: ProblemSource) {
        let _ = self.inner.parts.overview.other_problems.set(source);
    }

    /// Snapshots that this node sends to others.
    #[must_use]
    pub fn snapshots(&self) -> OutgoingStatistics {
        self.inner.parts.opener.network.sending()
    }

    /// What workers did in the shards that this node leads, by their names.
    #[must_use]
    pub fn activity(&self) -> Vec<(Namespace, String, WorkerActivity)> {
        self.inner.parts.opener.activity.all()
    }

    /// How many instances of each name do what, in the shards that this node leads. Shards that have not counted them
    /// say nothing.
    #[must_use]
    pub fn census(&self) -> BTreeMap<Address, Census> {
        let mut all = BTreeMap::<Address, Census>::new();
        for local in self.router().led() {
            let counted = query::census(&*local.reader, None, None);
            for (name, census) in counted.ok().flatten().unwrap_or_default() {
                all.entry(name).or_default().add(&census);
            }
        }
        all
    }

    /// How many messages wait for the instances of each name, in the shards that this node leads.
    #[must_use]
    pub fn backlog(&self) -> BTreeMap<Address, u64> {
        self.sums(query::backlog)
    }

    /// How many requests wait for each service, or for its answer, in the shards that this node leads.
    #[must_use]
    pub fn requests_waiting(&self) -> BTreeMap<Address, u64> {
        self.sums(query::requests_waiting)
    }

    /// What the shards that this node leads count by name. One that cannot be read counts nothing.
    fn sums(&self, count: fn(&dyn StateRead) -> Counted) -> BTreeMap<Address, u64> {
        let mut all = BTreeMap::<Address, u64>::new();
        for local in self.router().led() {
            for (name, number) in count(&*local.reader).unwrap_or_default() {
                *all.entry(name).or_default() += number;
            }
        }
        all
    }

    /// What the node's shards take of its memory.
    #[must_use]
    pub fn memory_statistics(&self) -> MemoryStatistics {
        self.inner.parts.opener.memory.statistics()
    }

    /// Large payloads that stand beside the log of this node.
    #[must_use]
    pub fn payload_statistics(&self) -> PayloadStatistics {
        self.inner.parts.opener.network.payloads.store.statistics()
    }

    /// Whether this node serves: it knows the shards, and the leader of each.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        let router = self.router();
        let state = router.states.borrow();
        let led = |shard: &ShardId| router.leader_of(*shard).is_some();
        state.cluster.is_some() && !state.shards.is_empty() && state.shards.keys().all(led)
    }

    /// Waits until this node serves. False when the time is over.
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

    /// The cluster as this node knows it, with the hashes of its own replicas' states now.
    pub fn status(&self) -> BoxFuture<'_, Status> {
        Box::pin(self.inner.parts.overview.status())
    }

    /// The replicas of a shard, with what was heard of each last.
    #[must_use]
    pub fn replicas(&self, shard: ShardId) -> Vec<ReplicaStatus> {
        self.inner.parts.overview.replicas(shard)
    }

    /// The places that would make replicas and leads even by number and by load, as this node knows
    /// both.
    #[must_use]
    pub fn even_by_load(&self) -> Vec<(ShardId, Place)> {
        placement::even_by_load(&self.inner.parts.overview)
    }

    /// Records that a member drains or takes part again; placement does the rest.
    ///
    /// # Errors
    /// As of `propose_system`; a refusal is an outcome.
    pub async fn set_draining(
        &self,
        node: NodeId,
        draining: bool,
    ) -> Result<Vec<SystemOutcome>, ProposeError> {
        let state = match draining {
            true => MemberState::Draining,
            false => MemberState::Active,
        };
        let command = SystemCommand::SetMemberState {
            node: transport::NodeId(node),
            state,
        };
        self.propose_system(vec![command], Duration::from_secs(10))
            .await
    }

    /// Whether this node leads the system group.
    #[must_use]
    pub fn leads_system(&self) -> bool {
        let system = self.router().system();
        system.is_some_and(|system| system.group.leads())
    }

    /// Whether too few of the voters of the system group are heard for it to go on by itself.
    #[must_use]
    pub fn system_has_no_quorum(&self) -> bool {
        system_recovery::has_no_quorum(self.router())
    }

    /// Lets this node go on alone as the system group, from what it holds. Whoever asks has looked
    /// whether it has no quorum.
    ///
    /// # Errors
    /// `Unavailable` where this node does not come to lead.
    pub fn recover_system(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let parts = &self.inner.parts;
            let unavailable = |reason: String| ProposeError::Unavailable { reason };
            let begun = parts.system.go_on_alone(&parts.replicas.info).await;
            begun.map_err(|error| unavailable(error.to_string()))?;
            let led = system_recovery::await_leadership(&parts.router, LEADERSHIP_PATIENCE).await;
            self.report_soon();
            led.map_err(|error| unavailable(error.to_string()))
        })
    }

    /// Hands the lead of a shard to another node that holds it.
    ///
    /// # Errors
    /// `NotLeader` where this node does not lead it; `Unavailable` where it was not taken over.
    pub fn transfer(&self, shard: ShardId, to: NodeId) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let router = self.router();
            let Some(local) = router.local(shard).filter(|local| local.group.leads()) else {
                return Err(ProposeError::NotLeader {
                    group: format!("shard {shard}"),
                    hint: router.leader_of(shard),
                });
            };
            let done = local.group.transfer(to, transfer::PATIENCE).await;
            done.map_err(|error| ProposeError::Unavailable {
                reason: error.to_string(),
            })
        })
    }

    /// Hands over every lead that another node can take.
    pub fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for (group, to, error) in transfer::all(self.router(), Clocks::Preferred).await {
                tracing::warn!(group = %group.id(), to, %error, "a lead was not handed over");
            }
        })
    }

    /// Whether this node was removed from its cluster.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.router().is_removed()
    }

    /// Why this node takes no new work for want of room on its disk, where that is so.
    #[must_use]
    pub fn shortage(&self) -> Option<String> {
        self.inner.parts.opener.log.shortage()
    }

    /// Waits until this node cannot go on, and says why. Whoever waits ends the process: its log or its
    /// store does not know what is on disk, or its id is not its own.
    pub async fn failed(&self) -> String {
        self.inner.parts.fatal.wait().await
    }

    /// Stops at once, as a killed process does: nothing is handed over, nothing more is flushed.
    pub fn abort(&self) {
        let running = &self.inner.running;
        let running = running
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        drop(self.router().open.take_shards());
        drop(running);
    }

    /// Hands the leads over, stops taking part, and makes everything durable.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.hand_over().await;
            let running = self
                .inner
                .running
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .take();
            let Some(running) = running else { return };
            running.close(self.router()).await;
        })
    }

    /// Makes the cut of a backup through all shards, and holds their states from before it.
    ///
    /// # Errors
    /// A shard has no leader, or something changed again and again while it began.
    pub fn begin_backup<'a>(
        &'a self,
        program: &'a str,
    ) -> BoxFuture<'a, Result<Backup, HoldError>> {
        Box::pin(self.inner.parts.backups.begin(program))
    }

    /// Goes on with a backup that this node began, where a group's part begins: at that byte of the file.
    ///
    /// # Errors
    /// Nothing is held of it any more, or no part begins there.
    pub fn resume_backup(&self, cut: u64, offset: u64) -> Result<Backup, HoldError> {
        self.inner.parts.backups.resume(cut, offset)
    }

    /// Lets go what is held for a backup of this node, which is whole where it was wanted. False where nothing is held.
    #[must_use]
    pub fn release_backup(&self, cut: u64) -> bool {
        self.inner.parts.backups.release(cut)
    }

    /// Tells all nodes how this one is, now.
    pub fn report_soon(&self) {
        self.inner.parts.reporter.soon.ring();
    }
}

const READY_PAUSE: Duration = Duration::from_millis(2);
/// How long a system group of one may take to elect itself.
const LEADERSHIP_PATIENCE: Duration = Duration::from_secs(10);

//! Routes proposals and reads to the node that can serve them.
//!
//! `submit` ends by its deadline and may send a command more than once, so commands must be idempotent or carry a
//! sequence number.

mod backoff;
mod forwarding;
mod removal;
pub(crate) mod repeats;
mod withdrawal;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use bytes::Bytes;
use cluster::store::{GroupId, StateReader};
use cluster::{Command, Outcome, SystemCommand, SystemOutcome, SystemState};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::Instant;
use transport::{Incarnation, ShardId};

use crate::errors::{ProposeError, group_name, propose_error};
use crate::group::Group;
use crate::group::replica::{LocalGroup, LocalSystem, OpenReplicas};
use crate::heartbeat::{HeartbeatBoard, Leader, Weight};
use crate::limits::ClusterLimits;
use crate::rpc::{self, Endpoint, Request, Response};
use crate::state_machine::machine::Protocol;
use crate::state_machine::shard_protocol::ShardProtocol;
use crate::state_machine::system::SystemProtocol;
use crate::types::{Fitness, NodeId, ReplicaId, group_of};
use backoff::LeaderSearch;
use forwarding::{Destination, Forwarder};
pub use removal::REMOVED;

/// A lower bound for the time from the loss of a leader to the report of the next one.
const ELECTION_MIN: Duration = Duration::from_millis(100);

/// Finds leaders and forwards requests to them.
pub struct Router {
    /// The connection to other nodes.
    pub(crate) endpoint: Arc<Endpoint>,
    /// The heartbeats of other nodes.
    pub(crate) board: Arc<HeartbeatBoard>,
    /// The intervals and timeouts.
    pub(crate) limits: Arc<ClusterLimits>,
    /// The system group's state.
    pub(crate) states: watch::Receiver<Arc<SystemState>>,
    /// The local replicas.
    pub(crate) open: Arc<OpenReplicas>,
    /// Batches proposals to other nodes.
    pub(crate) forwarder: Arc<Forwarder>,
    /// The work that this node can do.
    pub(crate) fitness: watch::Sender<Fitness>,
    /// The length of this node's longest current or recent stall.
    pub(crate) stall_ms: AtomicU64,
    /// Has a receiver for each request that this node is finishing for the next leader. `true` ends them.
    pub(crate) handed_over: watch::Sender<bool>,
    /// The requests that this node has recently sent to services a second time.
    pub(crate) repeats: repeats::Repeats,
}

impl Router {
    /// Returns the system group, if it is open.
    pub(crate) fn system(&self) -> Option<LocalSystem> {
        self.open.system()
    }

    /// Returns this cluster's size and whether it has data, which decide between two clusters of the same name.
    pub(crate) fn weight(&self) -> Weight {
        // Count raft's members, because the system state may not list them yet.
        let members = self.system().map_or(0, |one| one.group.members().1.len());
        Weight {
            has_data: !self.states.borrow().programs.is_empty(),
            members: members as u32,
        }
    }

    /// Returns whether `node` is this node or has reported recently.
    pub(crate) fn is_reachable(&self, node: NodeId) -> bool {
        node == self.endpoint.local || self.board.silence(node) < self.silent_after()
    }

    /// Returns whether too few voters of the system group are reachable for a quorum.
    pub(crate) fn system_has_no_quorum(&self) -> bool {
        let Some(system) = self.system() else {
            return false;
        };
        let (voters, _) = system.group.members();
        // A replica that has lost entries waits for the absent ones, so it cannot substitute for them.
        let is_complete = voters.iter().all(|node| self.is_reachable(*node));
        let is_damaged = |node: NodeId| {
            if node == self.endpoint.local {
                system.group.is_being_repaired()
            } else {
                self.board
                    .health(node)
                    .is_some_and(|it| it.is_damaged(system.group.id()))
            }
        };
        let is_led = || {
            system.group.leads_quorum(self.silent_after()) || self.board.system_leader().is_some()
        };
        let can_vote = |node: &&NodeId| {
            self.is_reachable(**node) && (!is_damaged(**node) || is_complete || is_led())
        };
        voters.iter().filter(can_vote).count() * 2 <= voters.len()
    }

    /// Returns the local replica of `shard`.
    #[must_use]
    pub fn local(&self, shard: ShardId) -> Option<Arc<LocalGroup>> {
        self.open.shard(shard)
    }

    /// Returns the local replicas of all groups of shards.
    #[must_use]
    pub fn locals(&self) -> Vec<Arc<LocalGroup>> {
        self.open.groups()
    }

    /// Returns whether the local replica of `shard` is still being added, or lacks entries that a reachable leader had
    /// applied at its last report.
    pub(crate) fn is_catching_up(&self, shard: ShardId) -> bool {
        /// A report can overtake this many entries on their way to a healthy follower.
        const ENTRIES_IN_FLIGHT: u64 = 32;
        let Some(local) = self.local(shard).filter(|local| !local.group.leads()) else {
            return false;
        };
        // A new replica passes through old states, in which erased data still exists.
        let assigned = self.replicas(shard);
        if !assigned.is_empty() && !assigned.contains(&self.endpoint.local) {
            return true;
        }
        let leader = self
            .leader_of(shard)
            .filter(|node| self.is_reachable(*node));
        let reported = leader.and_then(|node| self.board.extent(node, shard));
        let applied = local.group.applied();
        reported.is_some_and(|(leaders, _)| leaders > applied + ENTRIES_IN_FLIGHT.min(applied))
    }

    /// Returns the shard's commands per second, as measured by its leader.
    pub(crate) fn load_of(&self, shard: ShardId) -> u64 {
        match self.local(shard).filter(|local| local.group.leads()) {
            Some(local) => local.load.per_second(shard, self.board.time().trusted_ms()),
            None => self.board.load_of(shard),
        }
    }

    /// Returns the shard's leader as known to this node.
    #[must_use]
    pub fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        let local = self.local(shard);
        let own = local.and_then(|local| self.raft_leader(local.incarnation, &local.group));
        best(own, self.board.leader_of(shard))
    }

    /// Returns the groups that this node leads with a quorum. Raft alone would count a leader that has lost its
    /// followers.
    pub(crate) fn led(&self) -> Vec<Arc<LocalGroup>> {
        let mut locals = self.locals();
        locals.retain(|local| self.leader_of(local.id) == Some(self.endpoint.local));
        locals
    }

    /// Returns the system leader as known to this node.
    #[must_use]
    pub fn system_leader(&self) -> Option<NodeId> {
        let system = self.system();
        let own = system.and_then(|system| self.raft_leader(system.incarnation, &system.group));
        best(own, self.board.system_leader())
    }

    /// Returns the leader according to the local raft. Raft keeps reporting the last leader after a quorum is lost, so
    /// another node counts only while it is reachable, and this node only while a quorum responds.
    fn raft_leader(&self, incarnation: Incarnation, group: &Group) -> Option<Leader> {
        let (leader, term) = {
            let metrics = group.raft().server_metrics();
            let metrics = metrics.borrow_watched();
            (metrics.current_leader?.node(), metrics.vote.leader_id.term)
        };
        let can_lead = if leader == self.endpoint.local {
            group.leads_quorum(self.silent_after())
        } else {
            self.is_reachable(leader)
        };
        can_lead.then_some((incarnation, term, leader))
    }

    /// Returns the time without a report after which a node counts as silent.
    pub(crate) fn silent_after(&self) -> Duration {
        Duration::from_millis(self.limits.silent_ms)
    }

    /// Proposes to a shard that this node leads.
    ///
    /// # Errors
    /// `NotLeader` if it does not; otherwise see [`ProposeError`].
    pub async fn propose(
        &self,
        shard: ShardId,
        commands: Vec<Command>,
    ) -> Result<Vec<Outcome>, ProposeError> {
        match self.usable(shard) {
            Some(local) if local.group.leads() => {
                local.agreement_status.check()?;
                let proposal = local.proposer.propose(shard, commands);
                self.while_usable(shard, proposal).await
            }
            _ => Err(self.not_leader(shard)),
        }
    }

    fn not_leader(&self, shard: ShardId) -> ProposeError {
        let local = self.endpoint.local;
        ProposeError::NotLeader {
            group: group_name(group_of(shard)),
            hint: self.leader_of(shard).filter(|node| *node != local),
        }
    }

    /// Proposes to a shard's leader on any node, retrying until `deadline`. The commands may be committed more than
    /// once.
    ///
    /// # Errors
    /// `TooLarge` and `Overloaded` immediately; otherwise the last error before the deadline.
    pub async fn submit(
        &self,
        shard: ShardId,
        commands: Vec<Command>,
        deadline: Duration,
    ) -> Result<Vec<Outcome>, ProposeError> {
        let bytes = commands.iter().map(ShardProtocol::size).sum();
        let mut search = LeaderSearch::for_bytes(deadline, bytes);
        loop {
            let local = self.endpoint.local;
            let target = match self.usable(shard) {
                // Fast path: on the first attempt, a local leader need not consult the heartbeats.
                Some(here) if search.is_new() && here.group.leads() => {
                    search.target(Some(local), &[])
                }
                _ => search.target(self.leader_of(shard), &self.replicas(shard)),
            };
            let tried = self.try_shard(shard, target, &commands, &search).await;
            if let Some(result) = search.conclude(tried, &self.limits).await {
                return result;
            }
        }
    }

    async fn try_shard(
        &self,
        shard: ShardId,
        target: Option<NodeId>,
        commands: &[Command],
        search: &LeaderSearch,
    ) -> Result<Vec<Outcome>, ProposeError> {
        let Some(target) = target else {
            return Err(self.not_leader(shard));
        };
        if target == self.endpoint.local {
            return self.propose(shard, commands.to_vec()).await;
        }
        let mut commands = commands.to_vec();
        // A slow leader has not lost the proposal, and sending it again would add to its load.
        let wait = if self.forwarder.is_congested(target) {
            search.longest_wait(&self.limits)
        } else {
            search.wait(&self.limits)
        };
        let sent_at = Instant::now();
        let batched = self.batch_for((target, shard), &mut commands, search);
        let response = async {
            let Some(to) = batched else {
                let request = Request::Propose { shard, commands };
                return rpc::call(&self.endpoint, target, &request, wait).await;
            };
            let forwarder = &self.forwarder;
            forwarder
                .forward(&self.endpoint, to, (shard, commands), wait)
                .await
        };
        let result = match self.unless_replaced(shard, target, response).await {
            Ok(Response::Outcomes(outcomes)) => Ok(outcomes),
            Ok(other) => Err(unexpected(target, other)),
            Err(error) => Err(error),
        };
        let is_congested = match &result {
            Ok(_) => sent_at.elapsed() > Duration::from_millis(self.limits.first_try_ms / 2),
            Err(error) => matches!(error, ProposeError::Overloaded { .. }),
        };
        if is_congested {
            self.forwarder.note_congestion(target);
        }
        result
    }

    /// Returns the batch that a proposal may join: if it is small, is not paced background work, and has the timeout
    /// that all proposals of a batch share.
    fn batch_for(
        &self,
        (leader, shard): (NodeId, ShardId),
        commands: &mut [Command],
        search: &LeaderSearch,
    ) -> Option<Destination> {
        let bytes: usize = commands.iter().map(ShardProtocol::size).sum();
        let is_plain = bytes <= forwarding::PROPOSAL_BYTES_MAX
            && commands.last_mut().and_then(ShardProtocol::slice).is_none()
            && search.has_first_timeout(&self.limits);
        let state = self.states.borrow();
        (is_plain && state.semantics.groups_shards()).then(|| (leader, state.group_of(shard)))
    }

    /// Waits for the response of a shard's leader, but only until another node is elected, because a partitioned leader
    /// never responds.
    async fn unless_replaced(
        &self,
        shard: ShardId,
        leader: NodeId,
        response: impl Future<Output = Result<Response, ProposeError>>,
    ) -> Result<Response, ProposeError> {
        tokio::select! {
            biased;
            response = response => response,
            () = self.replaced(shard, leader) => Err(ProposeError::Unknown {
                reason: format!("node {leader:016x} did not respond before another node became the leader of shard \
                                 {shard}"),
            }),
        }
    }

    /// Waits until the local replica learns of a new leader other than `leader`, or, without a replica, one reports.
    async fn replaced(&self, shard: ShardId, leader: NodeId) {
        if let Some(local) = self.usable(shard) {
            let mut metrics = local.group.raft().server_metrics();
            let previous = metrics.borrow_and_update().current_leader;
            let previous = previous.map(ReplicaId::node);
            while metrics.changed().await.is_ok() {
                let now = metrics.borrow_and_update().current_leader;
                let now = now.map(ReplicaId::node);
                if now.is_some_and(|now| now != leader && Some(now) != previous) {
                    return;
                }
            }
        }
        // No election is this fast, and most requests are answered without waking for every report.
        tokio::time::sleep(ELECTION_MIN).await;
        let previous = self.board.leader_of(shard);
        while self
            .board
            .leader_of(shard)
            .is_none_or(|now| now.2 == leader || Some(now) == previous)
        {
            self.board.changed(self.silent_after()).await;
        }
    }

    /// Proposes to the system group, which this node must lead.
    ///
    /// # Errors
    /// `NotLeader` if it does not; otherwise see [`ProposeError`].
    pub async fn propose_system(
        &self,
        commands: Vec<SystemCommand>,
    ) -> Result<Vec<SystemOutcome>, ProposeError> {
        match self.usable_system() {
            Some(system) if system.group.leads() => system.proposer.propose(commands).await,
            _ => Err(ProposeError::NotLeader {
                group: group_name(GroupId(0)),
                hint: self
                    .system_leader()
                    .filter(|node| *node != self.endpoint.local),
            }),
        }
    }

    /// Proposes to the system leader on any node, retrying until `deadline`. The commands may be committed more than
    /// once.
    ///
    /// # Errors
    /// As for `submit`.
    pub async fn submit_system(
        &self,
        commands: Vec<SystemCommand>,
        deadline: Duration,
    ) -> Result<Vec<SystemOutcome>, ProposeError> {
        let bytes = commands.iter().map(SystemProtocol::size).sum();
        let mut search = LeaderSearch::for_bytes(deadline, bytes);
        loop {
            let members: Vec<NodeId> = {
                let state = self.states.borrow();
                state.members.keys().map(|node| node.0).collect()
            };
            let target = search.target(self.system_leader(), &members);
            let tried = self.try_system(target, &commands, &search).await;
            if let Some(result) = search.conclude(tried, &self.limits).await {
                return result;
            }
        }
    }

    /// Commits a no-op in the system group and returns the resulting version, which is unique and increasing.
    ///
    /// # Errors
    /// As for `submit_system`.
    pub(crate) async fn system_version(&self, deadline: Duration) -> Result<u64, ProposeError> {
        let noop = vec![SystemCommand::SetPlacements(Vec::new())];
        match self.submit_system(noop, deadline).await?.as_slice() {
            [SystemOutcome::Done { version }] => Ok(*version),
            other => Err(ProposeError::Unknown {
                reason: format!("unexpected outcome from the system group: {other:?}"),
            }),
        }
    }

    async fn try_system(
        &self,
        target: Option<NodeId>,
        commands: &[SystemCommand],
        search: &LeaderSearch,
    ) -> Result<Vec<SystemOutcome>, ProposeError> {
        let target = target.unwrap_or(self.endpoint.local);
        if target == self.endpoint.local {
            return self.propose_system(commands.to_vec()).await;
        }
        let request = Request::ProposeSystem(commands.to_vec());
        let wait = search.wait(&self.limits);
        match rpc::call(&self.endpoint, target, &request, wait).await? {
            Response::SystemOutcomes(outcomes) => Ok(outcomes),
            other => Err(unexpected(target, other)),
        }
    }

    /// Sends bytes to the call handler of another node and waits for its response.
    ///
    /// # Errors
    /// As for `rpc::call`.
    pub async fn call(
        &self,
        node: NodeId,
        call: Bytes,
        deadline: Duration,
    ) -> Result<Bytes, ProposeError> {
        let request = Request::Call(call);
        match rpc::call(&self.endpoint, node, &request, deadline).await? {
            Response::CallResult(response) => Ok(response),
            other => Err(unexpected(node, other)),
        }
    }

    /// Returns a reader for the local replica of `shard`. If `linearisable` is set, it sees everything committed before
    /// this call.
    ///
    /// # Errors
    /// `NotLeader`, with a hint, if there is no usable local replica; `Unavailable` or `Unknown` if the leader does not
    /// provide the read index.
    pub async fn read(
        &self,
        shard: ShardId,
        linearisable: bool,
    ) -> Result<Arc<dyn StateReader>, ProposeError> {
        let Some(local) = self.usable(shard) else {
            return Err(self.not_leader(shard));
        };
        if local.agreement_status.divergence().is_some() || local.group.is_being_repaired() {
            return Err(self.not_leader(shard));
        }
        local.agreement_status.check()?;
        if linearisable {
            let deadline = Duration::from_millis(self.limits.request_ms);
            self.linearise(local.id, &local, deadline).await?;
        }
        #[cfg(debug_assertions)]
        if cluster::shard::Mutant::ParentAnswersRead.is_seeded() {
            let prefix = local.extent.layout().prefix(shard);
            return Ok(Arc::new(prefix.within(Arc::clone(&local.store))));
        }
        // Check this after the wait, because a split may have been among the entries.
        if local.has_state_of(shard) {
            Ok(local.reader(shard))
        } else {
            Err(self.not_leader(shard))
        }
    }

    async fn linearise(
        &self,
        shard: ShardId,
        local: &LocalGroup,
        deadline: Duration,
    ) -> Result<(), ProposeError> {
        let mut search = LeaderSearch::new(deadline);
        loop {
            if !local.is_in_service() {
                return Err(self.not_leader(shard));
            }
            search.tries += 1;
            let tried = self.try_linearise(shard, local, &search).await;
            if let Some(result) = search.conclude(tried, &self.limits).await {
                return result;
            }
        }
    }

    async fn try_linearise(
        &self,
        shard: ShardId,
        local: &LocalGroup,
        search: &LeaderSearch,
    ) -> Result<(), ProposeError> {
        let wait = search.wait(&self.limits);
        if local.group.leads() {
            let done = local.group.linearise(wait).await;
            return done.map_err(|error| propose_error(group_of(shard), error));
        }
        let Some(leader) = self
            .leader_of(shard)
            .filter(|node| *node != self.endpoint.local)
        else {
            return Err(self.not_leader(shard));
        };
        let request = Request::ReadIndex(shard);
        let response = rpc::call(&self.endpoint, leader, &request, wait);
        match self.unless_replaced(shard, leader, response).await? {
            Response::ReadIndex(units) => local.wait_applied(units, wait).await,
            other => Err(unexpected(leader, other)),
        }
    }

    /// Returns the number of entries that a reader of the group that starts at `shard` must have applied to see
    /// everything committed.
    ///
    /// # Errors
    /// `NotLeader` if this node does not lead the shard.
    pub async fn read_index(&self, shard: ShardId) -> Result<u64, ProposeError> {
        let Some(local) = self.open.group(shard) else {
            return Err(self.not_leader(shard));
        };
        let deadline = Duration::from_millis(self.limits.request_ms);
        let done = local.group.linearise(deadline).await;
        done.map_err(|error| propose_error(group_of(shard), error))?;
        let units = local.group.applied();
        local.group.awaited_elsewhere(units);
        Ok(units)
    }

    fn replicas(&self, shard: ShardId) -> Vec<NodeId> {
        let state = self.states.borrow();
        let assignment = state.assignment_of(shard);
        assignment.map_or_else(Vec::new, |assignment| {
            assignment.replicas.iter().map(|node| node.0).collect()
        })
    }
}

fn best(own: Option<Leader>, reported: Option<Leader>) -> Option<NodeId> {
    own.max(reported).map(|(.., node)| node)
}

fn unexpected(node: NodeId, response: Response) -> ProposeError {
    match response {
        Response::Failed(error) => error,
        other => ProposeError::Unknown {
            reason: format!("unexpected response from node {node:016x}: {other:?}"),
        },
    }
}

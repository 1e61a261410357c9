//! Opens groups on the node's shared log. The caller decides whether this node may participate in a group.

use std::sync::Arc;

use cluster::store::GroupId;
use openraft::RaftLogReader;
use openraft::storage::RaftLogStorage;
use openraft_rt_tokio::TokioRuntime;
use tokio::sync::oneshot;
use transport::span::SpanSink;

use super::Group;
use super::proposer::{Pacer, Proposer, ProposerParts};
use super::retention::Retention;
use super::timing::Timing;
use crate::clock::ShardTime;
use crate::errors::GroupError;
use crate::latencies::Latencies;
use crate::limits::ProposerLimits;
use crate::log::{self, GroupLog, Log};
use crate::ports::{Clock, Entropy};
use crate::replication::Network;
use crate::replication::messages::ReplicaAddress;
use crate::spans::{CommitObserver, CommitSpans};
use crate::state_machine::activity::Activity;
use crate::state_machine::host::Host;
use crate::state_machine::machine::Protocol;
use crate::state_machine::memory::Memory;
use crate::types::{LogId, NodeInfo, ReplicaId, Vote, units};

/// Opens groups, all with the same log, network and settings.
pub struct Opener {
    /// The log shared by all groups.
    pub(crate) log: Log,
    /// The transport for raft messages.
    pub(crate) network: Arc<Network>,
    /// Raft's timeouts.
    pub(crate) timing: Timing,
    pub(crate) retention: Arc<Retention>,
    pub(crate) limits: Arc<ProposerLimits>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The source of each entry's random seed.
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) spans: Arc<dyn SpanSink>,
    /// The memory budget of the node's shards.
    pub(crate) memory: Arc<Memory>,
    /// Schedules the background work of all groups of the node.
    pub(crate) pacer: Arc<Pacer>,
    /// The number of threads on which this node can apply an entry.
    pub(crate) threads: u32,
    /// Worker statistics of the shards that this node leads.
    pub(crate) activity: Arc<Activity>,
    pub(crate) latencies: Latencies,
}

impl Opener {
    /// Starts a replica from the node's log and the state machine in `host`.
    ///
    /// # Errors
    /// `Stopped`, in particular if the log was purged past the store's last entry. That means the store was lost, and
    /// applying the remaining entries would produce a wrong state.
    pub(crate) async fn open(
        &self,
        address: ReplicaAddress,
        host: Arc<Host>,
    ) -> Result<Group, GroupError> {
        let id = address.group();
        let purged = self.log.group_state(number(id)).purged;
        let first_needed = units(host.last_applied());
        if let Some((index, _)) = purged
            && index + 1 > first_needed
        {
            let reason = format!(
                "E-store-behind-log: the log starts after entry {index}, but the state store has applied only \
                 {first_needed} entries; this node's state store was lost or replaced"
            );
            self.network.repairs.note_stale(id, reason.clone());
            return Err(GroupError::Stopped { group: id, reason });
        }
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number(id));
        if let Some(applied) = host.last_applied() {
            let settled = log.drop_conflicting(applied).await;
            settled.map_err(|error| stopped(id, &error))?;
        }
        let state = log.get_log_state().await;
        let last = state.map_err(|error| stopped(id, &error))?.last_log_id;
        self.network.repairs.note_tail(id, last);
        Group::open(
            address,
            &self.timing,
            &self.network,
            &self.retention,
            log,
            host,
        )
        .await
    }

    /// Records that a damaged replica, which must be closed, is to be rebuilt. [`Opener::prepare`] discards its data.
    ///
    /// # Errors
    /// `Stopped` if the log cannot be read or the decision cannot be recorded.
    pub(crate) async fn begin_rebuild(
        &self,
        address: ReplicaAddress,
        cause: String,
    ) -> Result<(), GroupError> {
        let id = address.group();
        let failed = |error| stopped(id, &error);
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number(id));
        let last = log.get_log_state().await.map_err(failed)?.last_log_id;
        let vote = log.read_vote().await.map_err(failed)?;
        let repairs = &self.network.repairs;
        repairs
            .begin_rebuild(address, (last, vote), &cause)
            .map_err(failed)
    }

    /// Discards the state and log of a replica that is marked for a rebuild, but keeps its vote. Call this before
    /// opening any replica's store. Every step can be repeated after a crash.
    ///
    /// # Errors
    /// `Stopped` if the log or the store has failed.
    pub(crate) async fn prepare(&self, address: ReplicaAddress) -> Result<(), GroupError> {
        let (id, repairs) = (address.group(), &self.network.repairs);
        repairs.clear(id, Some(address));
        let Some(discard) = repairs.pending_discard(address) else {
            return Ok(());
        };
        let failed = |error| stopped(id, &error);
        repairs
            .set_state_aside(id)
            .map_err(|error| stopped(id, &error))?;
        self.remove(id).await?;
        if let Some(vote) = discard.vote {
            let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number(id));
            log.save_vote(&vote.into()).await.map_err(failed)?;
        }
        repairs.end_discard(address).map_err(failed)
    }

    pub(crate) fn start_proposer<P>(
        &self,
        group: &Group,
        time: &Arc<ShardTime>,
        states: Option<tokio::sync::watch::Receiver<Arc<cluster::SystemState>>>,
    ) -> Proposer<P>
    where
        P: Protocol,
        CommitSpans: CommitObserver<P::Command>,
    {
        Proposer::start(ProposerParts {
            group: group.clone(),
            clock: Arc::clone(&self.clock),
            time: Arc::clone(time),
            entropy: Arc::clone(&self.entropy),
            limits: Arc::clone(&self.limits),
            observer: Arc::new(CommitSpans::new(Arc::clone(&self.spans))),
            latencies: self.latencies.clone(),
            log: self.log.clone(),
            memory: Arc::clone(&self.memory),
            pacer: Arc::clone(&self.pacer),
            states,
            threads: self.threads,
        })
    }

    /// Makes `replica` the only member of a stopped group by appending a membership entry to its local log.
    ///
    /// # Errors
    /// `Stopped` if the log has failed.
    pub async fn claim(
        &self,
        id: GroupId,
        replica: ReplicaId,
        info: NodeInfo,
    ) -> Result<(), GroupError> {
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number(id));
        let claimed = log.claim(replica, info).await;
        self.network.repairs.confirm_source(id);
        claimed.map_err(|error| GroupError::Stopped {
            group: id,
            reason: error.to_string(),
        })
    }

    /// Starts the log of a group that a split created, after the parent's entry `last`. Can be repeated after a crash.
    ///
    /// The replica gets a vote in that entry's term, because openraft takes the next term from the vote alone. The vote
    /// is saved last, so [`Opener::has_vote`] says whether this is done.
    ///
    /// # Errors
    /// `Stopped` if the log has failed.
    pub(crate) async fn continue_after(&self, id: GroupId, last: LogId) -> Result<(), GroupError> {
        let failed = |error| stopped(id, &error);
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number(id));
        log.purge(last).await.map_err(failed)?;
        let leader = last.committed_leader_id();
        let vote = Vote::new(leader.term, leader.node_id);
        #[cfg(debug_assertions)]
        let vote = if cluster::shard::Mutant::ChildStartsAtTermZero.is_seeded() {
            Vote::new(0, leader.node_id)
        } else {
            vote
        };
        log.save_vote(&vote).await.map_err(failed)
    }

    /// Returns the id of the last entry of a group's log, unless the log is empty or unreadable.
    pub(crate) async fn last_log_id(&self, id: GroupId) -> Option<LogId> {
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number(id));
        log.get_log_state().await.ok()?.last_log_id
    }

    /// Returns whether this node has ever voted in the group, or followed its leader.
    pub(crate) fn has_vote(&self, id: GroupId) -> bool {
        self.log.group_state(number(id)).vote.is_some()
    }

    /// Returns whether the log has a vote, an entry or a purge marker for the group.
    #[must_use]
    pub fn has_log(&self, id: GroupId) -> bool {
        let state = self.log.group_state(number(id));
        state.last.is_some() || state.purged.is_some() || state.vote.is_some()
    }

    /// Permanently removes the group's log.
    ///
    /// # Errors
    /// `Stopped` if the log has failed.
    pub async fn remove(&self, id: GroupId) -> Result<(), GroupError> {
        let (done, flushed) = oneshot::channel();
        let stopped = |reason: String| GroupError::Stopped { group: id, reason };
        let removal = self.log.remove_group(
            number(id),
            Box::new(move |result| {
                // The receiver is gone if the node is stopping.
                let _ = done.send(result);
            }),
        );
        removal.map_err(|error| stopped(error.to_string()))?;
        match flushed.await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(stopped(error.to_string())),
            Err(_) => Err(stopped("the log was closed".to_owned())),
        }
    }
}

fn stopped(group: GroupId, error: &dyn std::error::Error) -> GroupError {
    let reason = error.to_string();
    GroupError::Stopped { group, reason }
}

fn number(id: GroupId) -> log::GroupId {
    log::GroupId(u64::from(id.0))
}

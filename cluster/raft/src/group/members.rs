//! Reads and changes the membership of a group. A change is committed when its method returns.

use std::collections::{BTreeMap, BTreeSet};

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};
use openraft::{ChangeMembers, LogIdOptionExt};

use super::{Group, stopped};
use crate::errors::GroupError;
use crate::types::{NodeId, NodeInfo, ReplicaId};

impl Group {
    /// Returns the ids of the voters and of all replicas.
    #[must_use]
    pub fn replicas(&self) -> (BTreeSet<ReplicaId>, BTreeSet<ReplicaId>) {
        let metrics = self.inner.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        (
            membership.voter_ids().collect(),
            membership.nodes().map(|(id, _)| *id).collect(),
        )
    }

    /// Returns the nodes that have a voter, and the nodes that have any replica.
    #[must_use]
    pub fn members(&self) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        let (voters, all) = self.replicas();
        let nodes = |replicas: BTreeSet<ReplicaId>| replicas.into_iter().map(ReplicaId::node);
        (nodes(voters).collect(), nodes(all).collect())
    }

    /// Returns the id of the replica on `node`, or the newer id if a discarded replica is still listed as a member.
    pub(super) fn replica_of(&self, node: NodeId) -> Option<ReplicaId> {
        let (_, replicas) = self.replicas();
        replicas.into_iter().filter(|one| one.node() == node).max()
    }

    /// Initialises the group with the first replica of each given node as a voter. Does nothing if it is already
    /// initialised.
    ///
    /// # Errors
    /// `Stopped`, or `Refused` if this node is not among the voters.
    pub async fn initialise(&self, voters: BTreeMap<NodeId, NodeInfo>) -> Result<(), GroupError> {
        let voters = voters.into_iter();
        let voters: BTreeMap<ReplicaId, NodeInfo> =
            voters.map(|(node, info)| (node.into(), info)).collect();
        match self.inner.raft.initialize(voters).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(RaftError::APIError(error)) => Err(self.rejected(&error)),
            Err(RaftError::Fatal(error)) => Err(stopped(self.inner.id, &error)),
        }
    }

    /// Adds `replica` as a learner.
    ///
    /// # Errors
    /// `NotLeader`, `Stopped`, `Refused`.
    pub async fn add_learner(&self, replica: ReplicaId, info: NodeInfo) -> Result<(), GroupError> {
        let added = self.inner.raft.add_learner(replica, info, false).await;
        added.map(drop).map_err(|error| self.write_error(&error))
    }

    /// Returns whether the group was ever force-recovered or restored, which raises its incarnation number above 1.
    pub(crate) fn is_recovered(&self) -> bool {
        self.inner.address.is_recovered()
    }

    /// Takes one step towards purging the log through the current membership entry. Call it until it returns true.
    pub(crate) async fn purge_earlier_memberships(&self) -> Result<bool, GroupError> {
        let metrics = self.metrics();
        let membership_id = *metrics.membership_config.log_id();
        if metrics.purged >= membership_id {
            return Ok(true);
        }
        let trigger = self.inner.raft.trigger();
        let triggered = if metrics.snapshot >= membership_id {
            trigger.purge_log(membership_id.index().unwrap_or(0)).await
        } else {
            // A snapshot contains only durable state.
            let flushed = self.host().with(|machine| machine.store().flush());
            if !matches!(flushed.await, Ok(Ok(()))) {
                return Ok(false);
            }
            trigger.snapshot().await
        };
        triggered.map_err(|error| stopped(self.inner.id, &error))?;
        Ok(false)
    }

    /// Replaces the set of voters. Former voters become learners if `keep_others` is set and are removed otherwise.
    /// Existing learners are unaffected.
    ///
    /// # Errors
    /// `NotLeader`, `Stopped`, `Refused`.
    pub async fn change_voters(
        &self,
        voters: BTreeSet<ReplicaId>,
        keep_others: bool,
    ) -> Result<(), GroupError> {
        let change = ChangeMembers::ReplaceAllVoters(voters);
        let changed = self.inner.raft.change_membership(change, keep_others).await;
        changed.map(drop).map_err(|error| self.write_error(&error))
    }

    /// Completes a change of the voters that an election or a split has interrupted between its two entries. Until then,
    /// the group needs a quorum of both sets. The former voters become learners.
    ///
    /// # Errors
    /// `NotLeader`, `Stopped`, `Refused`.
    pub async fn finish_change(&self) -> Result<(), GroupError> {
        match self.voter_sets().as_slice() {
            [_, .., wanted] => self.change_voters(wanted.clone(), true).await,
            _ => Ok(()),
        }
    }

    /// Returns the sets of voters, of which there are two during a change.
    #[must_use]
    pub fn voter_sets(&self) -> Vec<BTreeSet<ReplicaId>> {
        let metrics = self.inner.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        metrics
            .membership_config
            .membership()
            .get_joint_config()
            .clone()
    }

    /// Removes voters or learners from the group.
    ///
    /// # Errors
    /// `NotLeader`, `Stopped`, or `Refused`, for example if no voter would remain.
    pub async fn remove(&self, replicas: BTreeSet<ReplicaId>) -> Result<(), GroupError> {
        let (voters, _) = self.replicas();
        if !voters.is_disjoint(&replicas) {
            let kept = voters.difference(&replicas).copied().collect();
            self.change_voters(kept, false).await?;
        }
        let (_, left) = self.replicas();
        let learners: BTreeSet<ReplicaId> = left.intersection(&replicas).copied().collect();
        if learners.is_empty() {
            return Ok(());
        }
        let change = ChangeMembers::RemoveNodes(learners);
        let changed = self.inner.raft.change_membership(change, true).await;
        changed.map(drop).map_err(|error| self.write_error(&error))
    }
}

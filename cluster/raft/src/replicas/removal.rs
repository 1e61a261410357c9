//! Deletes the replicas that the shard map no longer assigns to this node, whether they are open or only stored.

use std::time::Duration;

use cluster::SystemState;
use cluster::system::ShardAssignment;
use tokio::time::Instant;
use transport::{NodeId, ShardId};

use super::{ReplicaError, Replicas};
use crate::errors::MachineError;
use crate::group::replica::LocalGroup;
use crate::types::group_of;

/// How long a replica that was removed from the shard map waits to see its removal in its own raft membership. The
/// leader may stop replicating to it before that.
const UNASSIGNED_TIMEOUT: Duration = Duration::from_secs(10);

impl Replicas {
    /// Deletes each unassigned replica whose removal is confirmed. Quarantined ones are left to [`Self::release`].
    pub(super) async fn remove_unassigned(&self, state: &SystemState) {
        for (&shard, assignment) in &state.groups {
            if self.belongs_here(assignment) || self.quarantine.holds(shard) {
                let mut unwanted = self.unwanted.lock();
                unwanted.remove(&shard);
                continue;
            }
            let is_removed = match self.open.group(shard) {
                Some(local) => self.close_if_removed(state, &local, assignment).await,
                None => self.is_stored(shard) && self.is_obsolete(shard).await,
            };
            if is_removed && let Err(error) = self.delete(shard, assignment).await {
                tracing::warn!(%shard, %error, "failed to remove a replica's data; will retry");
            }
        }
    }

    /// Closes an unassigned replica once its group no longer needs it. Returns whether it did.
    async fn close_if_removed(
        &self,
        state: &SystemState,
        local: &LocalGroup,
        assignment: &ShardAssignment,
    ) -> bool {
        let since = {
            let mut unwanted = self.unwanted.lock();
            *unwanted.entry(local.id).or_insert_with(Instant::now)
        };
        // A replica that an outdated map lacks may be the newest copy, and reports no members just after it opens.
        let may_be_needed = assignment.incarnation <= local.incarnation
            && (self.router.may_have_outdated_map(state)
                || local.group.members().1.contains(&self.local().0));
        if may_be_needed
            && (since.elapsed() < UNASSIGNED_TIMEOUT
                || !self.has_assigned_leader(local.id, assignment))
        {
            return false;
        }
        self.open.remove(local.id);
        // After a recovery, the state is kept, so all of it must be flushed.
        local.group.close().await;
        self.report.trigger();
        true
    }

    /// Returns whether one of the assigned replicas leads the group. If none does, an unassigned replica may be the last
    /// copy of its shards: a system group that was recovered from an earlier state has forgotten the latest moves.
    fn has_assigned_leader(&self, shard: ShardId, assignment: &ShardAssignment) -> bool {
        let leader = self.router.leader_of(shard);
        leader.is_some_and(|node| assignment.replicas.contains(&NodeId(node)))
    }

    fn is_stored(&self, shard: ShardId) -> bool {
        let group = group_of(shard);
        self.groups.has_log(group) || self.stores.groups().is_ok_and(|all| all.contains(&group))
    }

    /// Returns whether a replica that is not open, such as one that moved away while this node was down, may be deleted.
    ///
    /// After a restart, the local map may predate the replica's assignment, so this waits for a current one.
    async fn is_obsolete(&self, shard: ShardId) -> bool {
        let router = &self.router;
        if router.system_leader().is_none() || router.leader_of(shard).is_none() {
            return false;
        }
        let timeout = Duration::from_millis(router.limits.request_ms);
        let Ok(version) = router.system_version(timeout).await else {
            return false;
        };
        let mut states = router.states.clone();
        let current = states.wait_for(|state| state.version >= version);
        let Ok(Ok(state)) = tokio::time::timeout(timeout, current).await else {
            return false;
        };
        let assignment = state.groups.get(&shard);
        assignment.is_some_and(|assignment| {
            !self.belongs_here(assignment) && self.has_assigned_leader(shard, assignment)
        })
    }

    async fn delete(
        &self,
        shard: ShardId,
        assignment: &ShardAssignment,
    ) -> Result<(), ReplicaError> {
        tracing::info!(%shard, "removing this node's replica");
        let group = group_of(shard);
        // Record this first: an outdated shard map may list the replica again, and it must not vote without its log.
        let semantics = self.router.states.borrow().semantics;
        if semantics.adopts_voters() {
            self.incarnations.record_deletion(group)?;
        }
        // A replica from before a recovery may have entries that the recovery lost.
        let predates_recovery =
            self.groups.has_vote(group) && self.incarnations.of(group) < assignment.incarnation;
        if predates_recovery {
            self.release_children(shard).await?;
            self.stores.set_aside(group).map_err(MachineError::from)?;
        }
        self.groups.remove(group).await?;
        Ok(self.stores.remove(group).map_err(MachineError::from)?)
    }
}

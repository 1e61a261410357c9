//! Brings the groups that splits create into service: adds them to the shard map, and starts their logs.
//!
//! A child's first replicas get their state from the parent's replica on the same node. A child therefore does not open
//! empty while that replica has yet to apply the split, or the quorum that committed its state would be lost.

use cluster::store::KeyPrefix;
use cluster::system::ShardAssignment;
use cluster::{ShardIdentity, SystemCommand, SystemState};
use transport::{NodeId, ShardId};

use super::{ReplicaError, Replicas};
use crate::errors::MachineError;
use crate::ports::blocking;
use crate::state_machine::applied::Applied;
use crate::state_machine::splits::Child;
use crate::types::{LogId, ReplicaId, group_of};

impl Replicas {
    /// Returns whether a split created the group, and this node has never taken part in it.
    pub(super) fn is_new_child(&self, state: &SystemState, first: ShardId) -> bool {
        #[cfg(debug_assertions)]
        if cluster::shard::Mutant::ChildLosesVote.is_seeded() {
            return state.layout().founding_shards(first).is_empty();
        }
        state.layout().founding_shards(first).is_empty() && !self.groups.has_vote(group_of(first))
    }

    /// Returns the commands that add the children of local replicas to the shard map.
    pub(super) fn unmapped_children(&self, state: &SystemState) -> Vec<SystemCommand> {
        let locals = self.open.groups().into_iter();
        let children = locals.flat_map(|local| local.splits.children());
        let unmapped = children.filter(|child| !state.groups.contains_key(&child.split.at));
        unmapped
            .map(|child| SystemCommand::RecordSplit(child.as_new_group()))
            .collect()
    }

    /// Prepares the local data of a new child. Returns whether the replica may open now. The groups below it must have
    /// been opened, if they can be.
    pub(super) async fn prepare_child(
        &self,
        state: &SystemState,
        first: ShardId,
        assignment: &ShardAssignment,
    ) -> Result<bool, ReplicaError> {
        let (group, local) = (group_of(first), self.local());
        // Check this before the store, which the parent may create at any moment.
        let is_pending = assignment.replicas.contains(&local) && self.is_in_parent(state, first);
        #[cfg(debug_assertions)]
        let is_pending = is_pending && !cluster::shard::Mutant::ChildOpensEarly.is_seeded();
        let Some((child, last)) = self.origin(first).await? else {
            // An empty source would pass for the group's state, and no other copy could replace it.
            let is_source = assignment.recovered_from == Some(local);
            if is_source && !is_pending {
                tracing::error!(shard = %first, "this node has no data to recover the group from; restore a backup");
            }
            return Ok(!is_pending && !is_source);
        };
        let is_recovered_here =
            assignment.recovered_from == Some(local) && assignment.incarnation > child.incarnation;
        if child.split.is_repeated && !is_recovered_here {
            // The state is no part of the child's history, but it may be the last copy of its shards.
            let is_elsewhere = self.has_state_elsewhere(first, assignment);
            if is_elsewhere {
                self.stores.set_aside(group).map_err(MachineError::from)?;
            }
            return Ok(is_elsewhere);
        }
        if self.incarnations.of(group) < child.incarnation {
            self.incarnations.record(group, child.incarnation)?;
        }
        let number = child.number_on(local).unwrap_or(0);
        if self.incarnations.number(group) < number {
            self.incarnations.record_number(group, number)?;
        }
        // The log starts last, because a group with a vote no longer counts as new and would skip the steps above.
        self.groups.continue_after(group, last).await?;
        Ok(true)
    }

    /// Saves the shards that a closed replica has only because it missed a split, before it is set aside or deleted. They
    /// may be the last copy of their group. If they cannot be saved, the whole state is set aside.
    pub(super) async fn release_children(&self, first: ShardId) -> Result<(), ReplicaError> {
        let (state, group) = (
            std::sync::Arc::clone(&self.router.states.borrow()),
            group_of(first),
        );
        let layout = state.layout();
        let later = state.groups.keys().copied().filter(|at| *at > first);
        let mut children: Vec<ShardId> = later
            .take_while(|at| layout.founding_shards(*at).is_empty())
            .collect();
        children.reverse();
        let is_stored = self
            .stores
            .groups()
            .map_err(MachineError::from)?
            .contains(&group);
        let Some(cluster) = state.cluster.filter(|_| is_stored && !children.is_empty()) else {
            return Ok(());
        };
        let identity = ShardIdentity {
            cluster,
            shard: first,
            incarnation: self.incarnations.of(group),
            shard_count: state.shard_count,
        };
        let own = (
            ReplicaId::new(self.local().0, self.incarnations.number(group)),
            self.info.clone(),
        );
        if let Err(error) = self
            .opener
            .split_store((identity, layout), own, children)
            .await
        {
            tracing::warn!(shard = %first, %error, "cannot separate the shards of a missed split; setting the state aside");
            self.stores.set_aside(group).map_err(MachineError::from)?;
        }
        Ok(())
    }

    /// Returns whether a local replica of a lower group still has the shard `first`, or cannot tell.
    fn is_in_parent(&self, state: &SystemState, first: ShardId) -> bool {
        let layout = state.layout();
        let ancestor = layout.founding_groups().filter(|it| *it < first).last();
        let mut lower = state.groups.range(ancestor.unwrap_or(first)..first);
        lower.any(|(lower, assignment)| match self.open.group(*lower) {
            Some(local) => local.extent.stores(first),
            // A quarantined replica applies nothing more.
            None => {
                let is_stored = self
                    .stores
                    .groups()
                    .is_ok_and(|all| all.contains(&group_of(*lower)));
                (is_stored && assignment.recovered_from.is_some()
                    || assignment.replicas.contains(&self.local()))
                    && !self.quarantine.holds(*lower)
            }
        })
    }

    /// Returns the record and the last entry of the split, if the group's store is as the split left it.
    async fn origin(&self, first: ShardId) -> Result<Option<(Child, LogId)>, MachineError> {
        let stores = std::sync::Arc::clone(&self.stores);
        let read = blocking::run(move || {
            // The parent cannot hand its shards over to a store that is open.
            if !stores.groups()?.contains(&group_of(first)) {
                return Ok(None);
            }
            let store = stores.open(group_of(first))?;
            let child = Child::read(&*store, first)?.filter(|it| it.unit == store.committed());
            Ok(child.zip(Applied::read(&*store, KeyPrefix::of(first))?.last))
        });
        read.await.map_err(MachineError::broken)?
    }

    fn has_state_elsewhere(&self, first: ShardId, assignment: &ShardAssignment) -> bool {
        let has_state = |node: &NodeId| {
            let extent = |shard| self.router.board.extent(node.0, shard);
            // A parent that lags behind the split reports the shard too, with the same extent as the one below it.
            self.router.is_reachable(node.0)
                && extent(first).is_some_and(|(applied, _)| applied > 0)
                && extent(first) != extent(ShardId(first.0 - 1))
        };
        assignment.replicas.iter().any(has_state)
    }
}

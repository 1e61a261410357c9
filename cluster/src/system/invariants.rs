//! The invariants of the shard map.

use transport::ShardId;

use super::state::{ShardAssignment, SystemState};
use crate::invariants::{Violation, require};
use crate::placement::Move;

impl SystemState {
    /// Checks the invariants of the shard map.
    ///
    /// # Errors
    ///
    /// Returns the first invariant that does not hold.
    pub fn validate(&self) -> Result<(), Violation> {
        if self.cluster.is_none() {
            require!(
                self.groups.is_empty(),
                "the shard map must be empty until the cluster is created"
            );
            return Ok(());
        }
        require!(
            self.pause.is_none() || self.semantics.pauses_restores(),
            "a cluster with a pause must exclude the releases that would ignore it"
        );
        // Groups only split, and a group ends where the next begins, so this also shows that every shard has a group.
        for first in self.layout().founding_groups() {
            require!(
                self.groups.contains_key(&first),
                "the founding group {first} must stay in the shard map"
            );
        }
        for (first, assignment) in &self.groups {
            require!(
                first.0 < self.shard_count,
                "group {first} must start at one of the {} shards",
                self.shard_count
            );
            assignment.validate(*first)?;
        }
        super::gaps::validate(&self.gaps)
    }
}

impl ShardAssignment {
    fn validate(&self, group: ShardId) -> Result<(), Violation> {
        let replicas = &self.replicas;
        require!(
            replicas.is_sorted_by(|a, b| a < b),
            "the replicas of group {group} must be distinct and ascending: {replicas:?}"
        );
        require!(
            replicas.contains(&self.preferred_leader),
            "the preferred leader of group {group} must be one of its replicas: {replicas:?}"
        );
        require!(
            self.step.is_some() == self.reason.is_some(),
            "group {group} must have a reason exactly while it has a move"
        );
        let Some(step) = self.step else {
            return Ok(());
        };
        let is_possible = match step {
            Move::AddReplica { node, .. } => !replicas.contains(&node),
            Move::RemoveReplica { node, .. } => replicas.len() > 1 && replicas.contains(&node),
            Move::TransferLeadership { to, .. } => replicas.contains(&to),
        };
        require!(
            step.shard() == group && is_possible,
            "the move of group {group} must be possible with its replicas {replicas:?}: {step}"
        );
        Ok(())
    }
}

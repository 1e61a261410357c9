//! Opens the stored replicas that an outdated shard map lacks, so that their group can elect a leader or be recovered
//! from them. Their logs and votes are intact, so they are ordinary members for raft.

use cluster::{ShardIdentity, SystemState};

use super::Replicas;
use crate::types::group_of;

impl Replicas {
    /// Opens the unassigned replicas of the groups that have no leader. They serve no requests unless they lead.
    pub(super) async fn open_unlisted(&self, state: &SystemState) {
        let Some(cluster) = state
            .cluster
            .filter(|_| self.router.may_have_outdated_map(state))
        else {
            return;
        };
        for (&shard, assignment) in &state.groups {
            let group = group_of(shard);
            let (incarnation, number) =
                (self.incarnations.of(group), self.incarnations.number(group));
            let is_intact = self.groups.has_vote(group)
                && incarnation >= assignment.incarnation
                && number >= state.replica_number(shard, self.local())
                && !self.incarnations.is_deleted(group, number)
                && !self.quarantine.holds(shard);
            let is_closed = !self.belongs_here(assignment) && self.open.group(shard).is_none();
            if !is_intact || !is_closed || self.router.leader_of(shard).is_some() {
                continue;
            }
            let identity = ShardIdentity {
                cluster,
                shard,
                incarnation,
                shard_count: state.shard_count,
            };
            match self.opener.open(identity, state.layout(), number).await {
                Ok(local) => {
                    tracing::warn!(%shard, "opening a replica that the shard map lacks, because its group has no leader");
                    local.follow_map(state.shards_of(shard).end, false);
                    self.open.add(local);
                    self.report.trigger();
                }
                Err(error) => {
                    tracing::error!(%shard, %error, "failed to open a replica that the shard map lacks");
                }
            }
        }
    }
}

//! Corrects a shard map that has missed moves or recoveries, because the system group was recovered from an earlier
//! state. The group's own membership is the truth: its voters have the acknowledged entries.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::SystemCommand;
use cluster::system::Adoption;
use transport::NodeId;

use super::{LocalAssignment, is_current};
use crate::group::replica::LocalGroup;
use crate::routing::Router;
use crate::types::ReplicaId;

/// Enters the voters of a group that this node leads into the shard map, if the map lacks some. Returns whether it
/// does, in which case no move may act on the map.
pub(super) async fn correct_map(
    router: &Router,
    local: &LocalGroup,
    known: LocalAssignment<'_>,
) -> bool {
    if !router.may_have_outdated_map(known.state) || voters_to_adopt(local, known).is_none() {
        return false;
    }
    // This node's copy of the map may only be lagging, and a deposed leader may have an outdated membership.
    let deadline = Duration::from_millis(router.limits.request_ms);
    if !is_current(router, known).await || local.group.linearise(deadline).await.is_err() {
        return true;
    }
    let Some(voters) = voters_to_adopt(local, known) else {
        return true;
    };
    let shard = known.shard;
    tracing::warn!(%shard, "the shard map is outdated; entering the group's voters");
    let voters = voters.iter().map(|one| (NodeId(one.node()), one.number()));
    let command = SystemCommand::AdoptVoters(Adoption {
        shard,
        listed: known.assignment.replicas.clone(),
        incarnation: local.incarnation,
        voters: voters.collect(),
    });
    if let Err(error) = router.submit_system(vec![command], deadline).await {
        tracing::debug!(%shard, %error, "failed to correct the shard map; will retry");
    }
    true
}

/// Returns the voters that the map should list, unless it does. A voter whose number is below that in the map was
/// deleted by its node, and is left to be removed from the group.
fn voters_to_adopt(local: &LocalGroup, known: LocalAssignment<'_>) -> Option<BTreeSet<ReplicaId>> {
    let (mut voters, _) = local.group.replicas();
    voters.retain(|voter| {
        known.state.members.contains_key(&NodeId(voter.node()))
            && voter.number() >= known.replica(voter.node()).number()
    });
    let mapped = known.assignment.incarnation;
    let is_outdated = local.incarnation > mapped
        || (local.incarnation == mapped && !voters.is_subset(&known.replicas()));
    (is_outdated && !voters.is_empty()).then_some(voters)
}

//! Keeps a group's quorum safe from the loss of a zone while one of its replicas moves.
//!
//! Of four voters in three zones, two share a zone. The new replica therefore stays a learner, a *standby*, until the
//! old one is removed. One joint membership change then exchanges the two.

use std::collections::BTreeSet;

use transport::NodeId;

use super::{LocalAssignment, has_quorum, is_current};
use crate::errors::GroupError;
use crate::group::Group;
use crate::routing::Router;
use crate::types::ReplicaId;

/// Returns whether `added` replaces another replica, and must not vote alongside it.
pub(super) fn is_needed(group: &Group, known: LocalAssignment<'_>, added: ReplicaId) -> bool {
    let state = known.state;
    let mut voters: Vec<NodeId> = group.members().0.into_iter().map(NodeId).collect();
    let was_safe = state.zones.keeps_quorum(&voters);
    voters.push(NodeId(added.node()));
    // A node that has just joined may get a replica before it has recorded its zone.
    let is_unknown =
        !state.zones.0.is_empty() && !state.zones.0.contains_key(&NodeId(added.node()));
    state.semantics.swaps_voters()
        && known.assignment.replicas.len() >= state.settings.replicas as usize
        && was_safe
        && (is_unknown || !state.zones.keeps_quorum(&voters))
}

/// Returns the learners that the shard map lists.
pub(super) fn of(group: &Group, known: LocalAssignment<'_>) -> BTreeSet<ReplicaId> {
    let (voters, mut replicas) = group.replicas();
    replicas.retain(|one| {
        known.state.semantics.swaps_voters()
            && !voters.contains(one)
            && known.assignment.replicas.contains(&NodeId(one.node()))
            && *one == known.replica(one.node())
    });
    replicas
}

/// Gives the standbys a vote without removing a voter.
pub(super) async fn promote(
    router: &Router,
    group: &Group,
    known: LocalAssignment<'_>,
) -> Result<(), GroupError> {
    let standbys = of(group, known);
    if standbys.is_empty() || !is_current(router, known).await {
        return Ok(());
    }
    let voters = &group.replicas().0 | &standbys;
    if has_quorum(router, &voters) {
        group.change_voters(voters, true).await?;
    }
    Ok(())
}

/// Promotes the standbys of a group that has no replica left to remove.
pub(super) async fn promote_unless_surplus(
    router: &Router,
    group: &Group,
    known: LocalAssignment<'_>,
) {
    if known.assignment.replicas.len() <= known.state.settings.replicas as usize
        && let Err(error) = promote(router, group, known).await
    {
        tracing::debug!(group = %group.id(), %error, "failed to promote a replica; will retry");
    }
}

//! Handles the commands that change the shard map. A shard has at most one move at a time, and always has a replica.

use transport::{Incarnation, NodeId, ShardId};

use super::command::{Adoption, NewGroup};
use super::replicas;
use super::state::{ShardAssignment, SystemState, require_cluster};
use crate::codes;
use crate::entries::outcome::Rejection;
use crate::keys;
use crate::placement::{Move, MoveReason, Placement, PlacementReason};
use crate::store::StateStore;

pub(super) fn assign(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    shard: ShardId,
    replicas: &[NodeId],
) -> Result<(), Rejection> {
    require_cluster(state)?;
    let mut assignment = known(state, shard)?.clone();
    if assignment.created {
        return Err(Rejection::new(
            "E-shard-created",
            format!("shard {shard} already exists; only moves change its replicas"),
        ));
    }
    let Some(first) = replicas.first() else {
        return Err(Rejection::new(
            "E-shard-replicas",
            format!("shard {shard} needs at least one replica"),
        ));
    };
    if let Some(unknown) = replicas
        .iter()
        .find(|node| !state.members.contains_key(node))
    {
        return Err(Rejection::new(
            codes::MEMBER_UNKNOWN,
            format!("node {unknown} is not a member"),
        ));
    }
    assignment.preferred_leader = *first;
    assignment.replicas = ascending(replicas);
    put_shard(state, store, shard, assignment);
    Ok(())
}

pub(super) fn created(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    shard: ShardId,
) -> Result<(), Rejection> {
    let mut assignment = known(state, shard)?.clone();
    assignment.created = true;
    put_shard(state, store, shard, assignment);
    Ok(())
}

pub(super) fn begin_move(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    step: Move,
    reason: MoveReason,
) -> Result<(), Rejection> {
    let shard = step.shard();
    let mut assignment = known(state, shard)?.clone();
    if let Some(current) = assignment.step.filter(|current| *current != step) {
        return Err(Rejection::new(
            "E-move-under-way",
            format!("shard {shard} already has a move in progress: {current}"),
        ));
    }
    check_move(state, &assignment, step)?;
    let begins = assignment.step.is_none();
    if let (true, Move::AddReplica { node, .. }) = (begins, step) {
        replicas::count(state, store, shard, node);
    }
    assignment.step = Some(step);
    assignment.reason = Some(reason);
    put_shard(state, store, shard, assignment);
    Ok(())
}

pub(super) fn end_move(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    step: Move,
    done: bool,
) -> Result<(), Rejection> {
    let shard = step.shard();
    let mut assignment = known(state, shard)?.clone();
    if assignment.step.take() != Some(step) {
        return Err(Rejection::new(
            "E-move-unknown",
            format!("this move is not in progress: {step}"),
        ));
    }
    assignment.reason = None;
    if done {
        apply_move(&mut assignment, step);
    }
    put_shard(state, store, shard, assignment);
    Ok(())
}

/// Starts a new incarnation of a shard from one replica.
pub(super) fn recover(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    (shard, incarnation): (ShardId, Incarnation),
    from: NodeId,
) -> Result<(), Rejection> {
    let assignment = known(state, shard)?.clone();
    if assignment.incarnation != incarnation {
        return Err(Rejection::new(
            codes::WRONG_INCARNATION,
            format!(
                "shard {shard} is in incarnation {}, not {incarnation}; it was already recovered",
                assignment.incarnation
            ),
        ));
    }
    if !assignment.replicas.contains(&from) {
        return Err(Rejection::new(
            codes::MOVE_IMPOSSIBLE,
            format!("cannot recover from node {from}: it has no replica of shard {shard}"),
        ));
    }
    let recovered = ShardAssignment {
        incarnation: Incarnation(incarnation.0 + 1),
        recovered_from: Some(from),
        replicas: vec![from],
        preferred_leader: from,
        created: true,
        step: None,
        reason: None,
        placement: None,
    };
    put_shard(state, store, shard, recovered);
    Ok(())
}

/// Replaces a group's entry with its real voters, unless the entry has changed since the sender read it.
pub(super) fn adopt_voters(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    real: &Adoption,
) -> Result<(), Rejection> {
    let (shard, incarnation, voters) = (real.shard, real.incarnation, &real.voters);
    let mut assignment = known(state, shard)?.clone();
    let nodes: Vec<NodeId> = voters.iter().map(|(node, _)| *node).collect();
    let is_usable = |(node, number): &(NodeId, u16)| {
        state.members.contains_key(node) && *number >= state.replica_number(shard, *node)
    };
    if nodes.is_empty()
        || assignment.replicas != real.listed
        || assignment.incarnation > incarnation
        || !voters.iter().all(is_usable)
    {
        return Err(Rejection::new(
            codes::MOVE_IMPOSSIBLE,
            format!("the replicas of shard {shard} have changed; try again"),
        ));
    }
    if assignment.incarnation < incarnation {
        (assignment.incarnation, assignment.recovered_from) = (incarnation, None);
    }
    if !nodes.contains(&assignment.preferred_leader) {
        assignment.preferred_leader = nodes[0];
    }
    assignment.replicas = ascending(&nodes);
    assignment.created = true;
    (assignment.step, assignment.reason, assignment.placement) = (None, None, None);
    put_shard(state, store, shard, assignment);
    for (node, number) in voters {
        replicas::record(state, store, (shard, *node), *number);
    }
    Ok(())
}

/// Adds a group that a split created. Every replica of the group that split may report it.
pub(super) fn add_group(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    group: &NewGroup,
) -> Result<(), Rejection> {
    let parent = known(state, state.group_of(group.first))?;
    let nodes: Vec<NodeId> = group.replicas.iter().map(|(node, _)| *node).collect();
    let leader = nodes.iter().find(|node| **node == parent.preferred_leader);
    let leader = leader.or(nodes.first());
    let Some(leader) = leader.filter(|_| !state.groups.contains_key(&group.first)) else {
        return Ok(());
    };
    let assignment = ShardAssignment {
        incarnation: group.incarnation,
        recovered_from: None,
        replicas: ascending(&nodes),
        preferred_leader: *leader,
        created: true,
        step: None,
        reason: None,
        placement: None,
    };
    put_shard(state, store, group.first, assignment);
    for (node, number) in &group.replicas {
        replicas::record(state, store, (group.first, *node), *number);
    }
    Ok(())
}

/// Sets the requested placements of several shards. If any is invalid, none is changed.
pub(super) fn set_placements(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    placements: &[(ShardId, Option<Placement>)],
) -> Result<(), Rejection> {
    require_cluster(state)?;
    for (shard, placement) in placements {
        let assignment = known(state, *shard)?;
        if let Some(placement) = placement {
            check_placement(state, *shard, assignment, placement)?;
        }
    }
    for (shard, placement) in placements {
        let mut assignment = known(state, *shard)?.clone();
        assignment.placement.clone_from(placement);
        put_shard(state, store, *shard, assignment);
    }
    Ok(())
}

fn check_placement(
    state: &SystemState,
    shard: ShardId,
    assignment: &ShardAssignment,
    placement: &Placement,
) -> Result<(), Rejection> {
    let mut named = placement.replicas.iter().chain(&placement.leader);
    if let Some(unknown) = named.find(|node| !state.members.contains_key(node)) {
        return Err(Rejection::new(
            codes::MEMBER_UNKNOWN,
            format!("node {unknown} is not a member"),
        ));
    }
    let held = if placement.replicas.is_empty() {
        &assignment.replicas
    } else {
        &placement.replicas
    };
    match placement.leader {
        Some(leader) if !held.contains(&leader) => Err(Rejection::new(
            codes::MOVE_IMPOSSIBLE,
            format!("node {leader} holds no replica of shard {shard}, so it cannot be the leader"),
        )),
        _ => Ok(()),
    }
}

/// Clears the requested placements that mention a removed member.
pub(super) fn clear_placements(state: &mut SystemState, store: &mut dyn StateStore, node: NodeId) {
    let names = |placement: &Placement| {
        placement.leader == Some(node) || placement.replicas.contains(&node)
    };
    let of_node = state.groups.iter();
    let of_node: Vec<ShardId> = of_node
        .filter(|(_, one)| one.placement.as_ref().is_some_and(names))
        .map(|(shard, _)| *shard)
        .collect();
    for shard in of_node {
        if let Some(mut assignment) = state.groups.get(&shard).cloned() {
            assignment.placement = None;
            put_shard(state, store, shard, assignment);
        }
    }
}

fn check_move(
    state: &SystemState,
    assignment: &ShardAssignment,
    step: Move,
) -> Result<(), Rejection> {
    let fine = match step {
        Move::AddReplica { node, .. } => {
            state.members.contains_key(&node) && !assignment.replicas.contains(&node)
        }
        Move::RemoveReplica { node, .. } => {
            assignment.replicas.len() > 1 && assignment.replicas.contains(&node)
        }
        Move::TransferLeadership { to, .. } => assignment.replicas.contains(&to),
    };
    if fine {
        Ok(())
    } else {
        Err(Rejection::new(
            codes::MOVE_IMPOSSIBLE,
            format!("the shard map does not allow: {step}"),
        ))
    }
}

fn apply_move(assignment: &mut ShardAssignment, step: Move) {
    match step {
        Move::AddReplica { node, .. } => {
            assignment.replicas.push(node);
            assignment.replicas = ascending(&assignment.replicas);
        }
        Move::RemoveReplica { node, .. } => {
            assignment.replicas.retain(|replica| *replica != node);
            // If an operator chose this node as the leader, drop that request together with the replica.
            let led = |placement: &Placement| {
                placement.reason == PlacementReason::Transfer && placement.leader == Some(node)
            };
            if assignment.placement.as_ref().is_some_and(led) {
                assignment.placement = None;
            }
            if assignment.preferred_leader == node {
                assignment.preferred_leader = assignment.replicas[0];
            }
        }
        Move::TransferLeadership { to, .. } => assignment.preferred_leader = to,
    }
}

pub(super) fn ascending(replicas: &[NodeId]) -> Vec<NodeId> {
    let mut sorted = replicas.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    sorted
}

fn known(state: &SystemState, shard: ShardId) -> Result<&ShardAssignment, Rejection> {
    state.groups.get(&shard).ok_or_else(|| {
        Rejection::new(
            codes::SHARD_UNKNOWN,
            format!(
                "there is no shard {shard}; this cluster has {}",
                state.shard_count
            ),
        )
    })
}

pub(super) fn put_shard(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    shard: ShardId,
    assignment: ShardAssignment,
) {
    store.put(
        &keys::system_shard(shard),
        keys::encode_record(&(shard, &assignment)),
    );
    state.groups.insert(shard, assignment);
}

//! Handles the commands that change the shard map. A shard has at most one move at a time, and always has a replica.

use transport::{Incarnation, NodeId, ShardId};

use super::replicas;
use super::state::{ShardAssignment, SystemState, require_cluster};
use crate::codes;
use crate::entries::outcome::Refusal;
use crate::keys;
use crate::placement::{Move, Place, Reason, Wish};
use crate::store::StateStore;

pub(super) fn assign(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    shard: ShardId,
    replicas: &[NodeId],
) -> Result<(), Refusal> {
    require_cluster(state)?;
    let mut assignment = known(state, shard)?.clone();
    if assignment.created {
        return Err(Refusal::new(
            "E-shard-created",
            format!("shard {shard} already exists; only moves change its replicas"),
        ));
    }
    let Some(first) = replicas.first() else {
        return Err(Refusal::new(
            "E-shard-replicas",
            format!("shard {shard} needs at least one replica"),
        ));
    };
    if let Some(stranger) = replicas
        .iter()
        .find(|node| !state.members.contains_key(node))
    {
        return Err(Refusal::new(
            codes::MEMBER_UNKNOWN,
            format!("node {stranger} is not a member"),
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
) -> Result<(), Refusal> {
    let mut assignment = known(state, shard)?.clone();
    assignment.created = true;
    put_shard(state, store, shard, assignment);
    Ok(())
}

pub(super) fn begin_move(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    step: Move,
    reason: Reason,
) -> Result<(), Refusal> {
    let shard = step.shard();
    let mut assignment = known(state, shard)?.clone();
    if let Some(under_way) = assignment.step.filter(|under_way| *under_way != step) {
        return Err(Refusal::new(
            "E-move-under-way",
            format!("shard {shard} already has a move in progress: {under_way}"),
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
) -> Result<(), Refusal> {
    let shard = step.shard();
    let mut assignment = known(state, shard)?.clone();
    if assignment.step.take() != Some(step) {
        return Err(Refusal::new(
            "E-move-unknown",
            format!("this move is not in progress: {step}"),
        ));
    }
    assignment.reason = None;
    if done {
        carry_out(&mut assignment, step);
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
) -> Result<(), Refusal> {
    let assignment = known(state, shard)?.clone();
    if assignment.incarnation != incarnation {
        return Err(Refusal::new(
            codes::WRONG_INCARNATION,
            format!(
                "shard {shard} is in incarnation {}, not {incarnation}; it was already recovered",
                assignment.incarnation
            ),
        ));
    }
    if !assignment.replicas.contains(&from) {
        return Err(Refusal::new(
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
        place: None,
    };
    put_shard(state, store, shard, recovered);
    Ok(())
}

/// Sets requested placements, either all or none of them.
pub(super) fn set_placements(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    places: &[(ShardId, Option<Place>)],
) -> Result<(), Refusal> {
    require_cluster(state)?;
    for (shard, place) in places {
        let assignment = known(state, *shard)?;
        if let Some(place) = place {
            check_place(state, *shard, assignment, place)?;
        }
    }
    for (shard, place) in places {
        let mut assignment = known(state, *shard)?.clone();
        assignment.place.clone_from(place);
        put_shard(state, store, *shard, assignment);
    }
    Ok(())
}

fn check_place(
    state: &SystemState,
    shard: ShardId,
    assignment: &ShardAssignment,
    place: &Place,
) -> Result<(), Refusal> {
    let mut named = place.replicas.iter().chain(&place.leader);
    if let Some(stranger) = named.find(|node| !state.members.contains_key(node)) {
        return Err(Refusal::new(
            codes::MEMBER_UNKNOWN,
            format!("node {stranger} is not a member"),
        ));
    }
    let held = match place.replicas.is_empty() {
        true => &assignment.replicas,
        false => &place.replicas,
    };
    match place.leader {
        Some(leader) if !held.contains(&leader) => Err(Refusal::new(
            codes::MOVE_IMPOSSIBLE,
            format!("node {leader} holds no replica of shard {shard}, so it cannot be the leader"),
        )),
        _ => Ok(()),
    }
}

/// Clears the requested placements that mention a removed member.
pub(super) fn forget_places(state: &mut SystemState, store: &mut dyn StateStore, node: NodeId) {
    let names = |place: &Place| place.leader == Some(node) || place.replicas.contains(&node);
    let of_node = state.shards.iter();
    let of_node: Vec<ShardId> = of_node
        .filter(|(_, one)| one.place.as_ref().is_some_and(names))
        .map(|(shard, _)| *shard)
        .collect();
    for shard in of_node {
        if let Some(mut assignment) = state.shards.get(&shard).cloned() {
            assignment.place = None;
            put_shard(state, store, shard, assignment);
        }
    }
}

fn check_move(
    state: &SystemState,
    assignment: &ShardAssignment,
    step: Move,
) -> Result<(), Refusal> {
    let fine = match step {
        Move::AddReplica { node, .. } => {
            state.members.contains_key(&node) && !assignment.replicas.contains(&node)
        }
        Move::RemoveReplica { node, .. } => {
            assignment.replicas.len() > 1 && assignment.replicas.contains(&node)
        }
        Move::TransferLead { to, .. } => assignment.replicas.contains(&to),
    };
    if fine {
        Ok(())
    } else {
        Err(Refusal::new(
            codes::MOVE_IMPOSSIBLE,
            format!("the shard map does not allow: {step}"),
        ))
    }
}

fn carry_out(assignment: &mut ShardAssignment, step: Move) {
    match step {
        Move::AddReplica { node, .. } => {
            assignment.replicas.push(node);
            assignment.replicas = ascending(&assignment.replicas);
        }
        Move::RemoveReplica { node, .. } => {
            assignment.replicas.retain(|replica| *replica != node);
            // A request for leadership ends with the replica.
            let led = |place: &Place| place.wish == Wish::Transfer && place.leader == Some(node);
            if assignment.place.as_ref().is_some_and(led) {
                assignment.place = None;
            }
            if assignment.preferred_leader == node {
                assignment.preferred_leader = assignment.replicas[0];
            }
        }
        Move::TransferLead { to, .. } => assignment.preferred_leader = to,
    }
}

pub(super) fn ascending(replicas: &[NodeId]) -> Vec<NodeId> {
    let mut sorted = replicas.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    sorted
}

fn known(state: &SystemState, shard: ShardId) -> Result<&ShardAssignment, Refusal> {
    state.shards.get(&shard).ok_or_else(|| {
        Refusal::new(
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
    state.shards.insert(shard, assignment);
}

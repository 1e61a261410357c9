//! Handles the commands for cluster creation, members and settings.
//!
//! A cluster is created once. A member that holds replicas is never removed.

use transport::{Incarnation, NodeId};
use vm::Semantics;

use super::command::Initialise;
use super::replicas;
use super::shards;
use super::state::{
    Member, MemberState, NodeStart, ShardAssignment, SystemSettings, SystemState, require_cluster,
    set_founding_groups,
};
use crate::codes;
use crate::entries::outcome::Rejection;
use crate::keys;
use crate::limits::{NODES_MAX, SHARDS_MAX};
use crate::placement;
use crate::store::StateStore;

pub(super) fn initialise(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    first: &Initialise,
    groups: Option<u32>,
) -> Result<(), Rejection> {
    if let Some(cluster) = state.cluster {
        return Err(Rejection::new(
            "E-cluster-exists",
            format!("this group is already the cluster {cluster}"),
        ));
    }
    if first.shard_count == 0 || first.shard_count > SHARDS_MAX || first.members.is_empty() {
        return Err(Rejection::new(
            "E-cluster-shape",
            format!("a cluster needs 1 to {SHARDS_MAX} shards and at least one member"),
        ));
    }
    check_settings(&first.settings)?;
    if let Some(groups) = groups {
        set_founding_groups(state, store, groups.clamp(1, first.shard_count));
    }
    state.cluster = Some(first.cluster);
    state.name.clone_from(&first.name);
    state.shard_count = first.shard_count;
    state.settings = first.settings.clone();
    state.semantics = first.semantics;
    if first.semantics.records_spans() {
        state.founding_semantics = Some(first.semantics);
        let record = crate::keys::encode_record(&first.semantics);
        store.put(&[crate::keys::SYSTEM_FOUNDING], record);
    }
    for member in first.members.iter().take(NODES_MAX) {
        put_member(state, store, member.clone());
    }
    let nodes: Vec<NodeId> = state.members.keys().copied().collect();
    let count = state.founding_groups.unwrap_or(state.shard_count);
    let placed = placement::initial(&nodes, count, state.settings.replicas as usize);
    for (shard, (_, replicas)) in state.layout().founding_groups().zip(placed) {
        let assignment = ShardAssignment {
            incarnation: Incarnation(1),
            recovered_from: None,
            preferred_leader: replicas[0],
            replicas: shards::ascending(&replicas),
            created: false,
            step: None,
            reason: None,
            placement: None,
        };
        shards::put_shard(state, store, shard, assignment);
    }
    Ok(())
}

pub(super) fn join(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    member: &Member,
) -> Result<(), Rejection> {
    require_cluster(state)?;
    if state.members.len() >= NODES_MAX && !state.members.contains_key(&member.id) {
        return Err(Rejection::new(
            "E-cluster-full",
            format!("a cluster has at most {NODES_MAX} members; remove one that is gone"),
        ));
    }
    if !member.semantics.contains(state.semantics) {
        return Err(Rejection::new(
            codes::SEMANTICS,
            format!(
                "the cluster uses semantics version {}, but node {} ({}) supports version {}",
                state.semantics, member.name, member.id, member.semantics
            ),
        ));
    }
    put_member(state, store, member.clone());
    Ok(())
}

/// Raises the semantics version. It never decreases, because results computed under a newer version persist.
pub(super) fn raise_semantics(state: &mut SystemState, to: Semantics) -> Result<(), Rejection> {
    require_cluster(state)?;
    if to == state.semantics {
        return Ok(());
    }
    let reject = |message: String| Err(Rejection::new(codes::SEMANTICS, message));
    if to < state.semantics {
        return reject(format!(
            "semantics version {} is active and cannot be lowered to {to}",
            state.semantics
        ));
    }
    let lacks = |member: &&Member| !member.semantics.contains(to);
    let lacking: Vec<String> = state
        .members
        .values()
        .filter(lacks)
        .map(|member| format!("{} supports {}", member.name, member.semantics))
        .collect();
    if !lacking.is_empty() {
        return reject(format!(
            "semantics version {to} is not supported by every member: {}",
            lacking.join(", ")
        ));
    }
    state.semantics = to;
    Ok(())
}

pub(super) fn set_state(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    node: NodeId,
    member_state: MemberState,
) -> Result<(), Rejection> {
    let mut member = known(state, node)?.clone();
    member.state = member_state;
    put_member(state, store, member);
    Ok(())
}

pub(super) fn remove(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    node: NodeId,
) -> Result<(), Rejection> {
    known(state, node)?;
    let holds = |assignment: &ShardAssignment| assignment.replicas.contains(&node);
    if let Some((shard, _)) = state.groups.iter().find(|(_, shard)| holds(shard)) {
        return Err(Rejection::new(
            codes::MEMBER_IN_USE,
            format!("node {node} still holds a replica of shard {shard}; drain it first"),
        ));
    }
    shards::clear_placements(state, store, node);
    replicas::remove_node(state, store, node);
    delete_member(state, store, node);
    Ok(())
}

pub(super) fn set_zone(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    node: NodeId,
    zone: Option<&String>,
) -> Result<(), Rejection> {
    known(state, node)?;
    put_zone(state, store, node, zone);
    Ok(())
}

fn put_zone(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    node: NodeId,
    zone: Option<&String>,
) {
    let key = keys::system_zone(node);
    if let Some(zone) = zone {
        store.put(&key, keys::encode_record(&(node, zone)));
        state.zones.0.insert(node, zone.clone());
    } else if state.zones.0.remove(&node).is_some() {
        store.delete(&key);
    }
}

pub(super) fn delete_member(state: &mut SystemState, store: &mut dyn StateStore, node: NodeId) {
    put_zone(state, store, node, None);
    if state.starts.remove(&node).is_some() {
        store.delete(&keys::system_start(node));
    }
    state.members.remove(&node);
    store.delete(&keys::system_member(node));
}

/// A repeated command of the same process changes nothing.
pub(super) fn record_start(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    node: NodeId,
    mut start: NodeStart,
) -> Result<(), Rejection> {
    known(state, node)?;
    match state.starts.get(&node) {
        Some(last) if last.process == start.process => return Ok(()),
        Some(last) => {
            start.incarnation = start
                .incarnation
                .max(Incarnation(last.incarnation.0.saturating_add(1)));
        }
        None => {}
    }
    store.put(
        &keys::system_start(node),
        keys::encode_record(&(node, start)),
    );
    state.starts.insert(node, start);
    Ok(())
}

pub(super) fn confirm_clocks(state: &mut SystemState, store: &mut dyn StateStore, after: u64) {
    if after == state.clock_confirmations {
        state.clock_confirmations += 1;
        store.put(
            &[keys::SYSTEM_CLOCKS],
            keys::encode_record(&state.clock_confirmations),
        );
    }
}

pub(super) fn configure(
    state: &mut SystemState,
    settings: &SystemSettings,
) -> Result<(), Rejection> {
    require_cluster(state)?;
    check_settings(settings)?;
    state.settings = settings.clone();
    Ok(())
}

fn check_settings(settings: &SystemSettings) -> Result<(), Rejection> {
    if settings.replicas == 0 || settings.replicas > 7 {
        return Err(Rejection::new(
            "E-setting",
            format!("`replicas` is {}; expected 1 to 7", settings.replicas),
        ));
    }
    Ok(())
}

fn known(state: &SystemState, node: NodeId) -> Result<&Member, Rejection> {
    state.members.get(&node).ok_or_else(|| {
        Rejection::new(
            codes::MEMBER_UNKNOWN,
            format!("node {node} is not a member"),
        )
    })
}

pub(super) fn put_member(state: &mut SystemState, store: &mut dyn StateStore, member: Member) {
    let id = member.id;
    store.put(
        &keys::system_member(id),
        keys::encode_record(&(id, &member)),
    );
    state.members.insert(id, member);
}

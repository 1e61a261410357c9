//! Numbers the replicas that a node has had of each shard.
//!
//! A node that gets a shard again gets a new number, so that log entries and late messages about its earlier replica
//! are not mistaken for the new one.

use transport::{NodeId, ShardId};

use super::state::SystemState;
use crate::keys;
use crate::store::StateStore;

/// Increments a node's replica number for a shard when the node gets a new replica. The number saturates at 65,535.
/// Does nothing before semantics version 2, because some members may not support replica numbers.
pub(super) fn count(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    shard: ShardId,
    node: NodeId,
) {
    if !state.semantics.numbers_replicas() {
        return;
    }
    let numbers = state.replicas.entry(shard).or_default();
    let number = numbers.entry(node).or_default();
    *number = number.saturating_add(1);
    save(state, store, shard);
}

/// Records the number of a node's replica. A lower number than the known one is outdated.
pub(super) fn record(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    (shard, node): (ShardId, NodeId),
    held: u16,
) {
    let numbers = state.replicas.entry(shard).or_default();
    let number = numbers.entry(node).or_default();
    *number = held.max(*number);
    save(state, store, shard);
}

/// Deletes the replica numbers of a member that was removed.
pub(super) fn remove_node(state: &mut SystemState, store: &mut dyn StateStore, node: NodeId) {
    let of_node = state.replicas.iter_mut();
    let of_node = of_node.filter_map(|(shard, numbers)| numbers.remove(&node).map(|_| *shard));
    let changed: Vec<ShardId> = of_node.collect();
    for shard in changed {
        save(state, store, shard);
    }
}

pub(super) fn remove_all(state: &mut SystemState, store: &mut dyn StateStore) {
    for shard in std::mem::take(&mut state.replicas).into_keys() {
        store.delete(&keys::system_replicas(shard));
    }
}

fn save(state: &mut SystemState, store: &mut dyn StateStore, shard: ShardId) {
    match state.replicas.get(&shard) {
        Some(numbers) if !numbers.is_empty() => {
            store.put(
                &keys::system_replicas(shard),
                keys::encode_record(&(shard, numbers)),
            );
        }
        _ => {
            state.replicas.remove(&shard);
            store.delete(&keys::system_replicas(shard));
        }
    }
}

//! Numbers of replicas: how often a node was given a shard again.
//!
//! Before it: moves (`shards`), members that are removed. After it: the ids of replicas in the shards' groups.
//! Guarantees: a node that is given a shard again has another number than before, so that nothing that is said of its
//! earlier replica, in a log or by a late message, is taken for the new one.
//! Leaves to others: making ids of them.

use transport::{NodeId, ShardId};

use super::state::SystemState;
use crate::keys;
use crate::store::StateStore;

/// A node is given a shard that it does not hold. After 65,535 times its number stays, and nothing tells its replicas apart
/// any more. Before the second version of what scripts mean some member may not understand numbers.
pub(super) fn count(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    shard: ShardId,
    node: NodeId,
) {
    if !vm::semantics::numbers_replicas(state.semantics) {
        return;
    }
    let numbers = state.replicas.entry(shard).or_default();
    let number = numbers.entry(node).or_default();
    *number = number.saturating_add(1);
    save(state, store, shard);
}

/// A node holds a replica of this number. A lower one than is known was told late.
pub(super) fn know(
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

/// A node is gone for good, with its id.
pub(super) fn forget_node(state: &mut SystemState, store: &mut dyn StateStore, node: NodeId) {
    let of_node = state.replicas.iter_mut();
    let of_node = of_node.filter_map(|(shard, numbers)| numbers.remove(&node).map(|_| *shard));
    let changed: Vec<ShardId> = of_node.collect();
    for shard in changed {
        save(state, store, shard);
    }
}

/// None of the nodes is there any more.
pub(super) fn forget_all(state: &mut SystemState, store: &mut dyn StateStore) {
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

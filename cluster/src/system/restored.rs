//! Converts the system state of a backup to that of a new cluster.
//!
//! Programs, names and settings remain. The old members are replaced by one node, and the shards are regrouped
//! in a new incarnation.

use transport::{ClusterId, Incarnation, NodeId};

use super::members::{delete_member, put_member};
use super::pause::Pause;
use super::shards::put_shard;
use super::state::{Member, ShardAssignment, SystemState, set_founding_groups};
use super::{jobs, releases, replicas};
use crate::keys;
use crate::store::StateStore;

/// The identity of a restored cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The new cluster's id.
    pub cluster: ClusterId,
    /// The new cluster's name.
    pub name: String,
    /// The new cluster's only member.
    pub member: Member,
    /// The number of groups, at most one per shard.
    pub groups: u32,
    /// Whether the cluster starts paused. The backup of a paused cluster always does.
    pub is_paused: bool,
    /// The version of the state after which the shards of the backup were cut.
    pub cut: u64,
}

pub(super) fn apply(state: &mut SystemState, store: &mut dyn StateStore, restored: &Restored) {
    let node = restored.member.id;
    state.cluster = Some(restored.cluster);
    state.name.clone_from(&restored.name);
    state.version += 1;
    let mut own = restored.member.clone();
    // A hold outlasts the restore, unless the new cluster needs a later version for its groups or its pause.
    if state.is_upgrade_held()
        && state.semantics.groups_shards()
        && (!restored.is_paused || state.semantics.pauses_restores())
    {
        own.semantics = super::state::SemanticsRange::held_at(state.semantics);
    }
    let latest = own.semantics.latest;
    let old: Vec<NodeId> = state.members.keys().copied().collect();
    for member in old {
        delete_member(state, store, member);
    }
    replicas::remove_all(state, store);
    // The operator who started a job meant it for the cluster as it was then.
    for job in Vec::from_iter(state.jobs.keys().copied()) {
        jobs::cancel(state, store, job);
    }
    releases::reopen_after(state, store, restored.cut);
    put_member(state, store, own);
    // A log is never replayed across the restore, so it counts as the founding. Groups need the latest semantics.
    set_founding_groups(state, store, 1);
    state.semantics = state.semantics.max(latest);
    if restored.is_paused {
        state.pause = Some(Pause::Active.save(store));
    }
    let mut incarnation = Incarnation(1);
    for (shard, old) in std::mem::take(&mut state.groups) {
        incarnation = incarnation.max(Incarnation(old.incarnation.0 + 1));
        store.delete(&keys::system_shard(shard));
    }
    for shard in state.layout().even(restored.groups) {
        let assignment = ShardAssignment {
            incarnation,
            recovered_from: Some(node),
            replicas: vec![node],
            preferred_leader: node,
            created: true,
            step: None,
            reason: None,
            placement: None,
        };
        put_shard(state, store, shard, assignment);
    }
}

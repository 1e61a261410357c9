//! Turns the upper shards of a group that has split into the store of a new group, its "child".
//!
//! The entry that splits also writes the child's raft position, so one unit has both halves. The store is divided after
//! that unit is durable; opening a replica completes a division that a crash interrupted. The parent's state lists its
//! children, from which the shard map learns of them.

use std::sync::Arc;

use cluster::command::Split;
use cluster::store::{KeyPrefix, StateRead, StateStore};
use cluster::system::NewGroup;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use transport::{Incarnation, NodeId, ShardId};

use super::applied::{Applied, RAFT_KEY_PREFIX};
use crate::errors::MachineError;
use crate::rpc::encoding;
use crate::types::{ReplicaId, group_of};

/// The key of a group's children, in the order of their splits.
const CHILDREN_KEY: &[u8] = &[RAFT_KEY_PREFIX, b's'];
/// The key of a child's own [`Child`] record.
const ORIGIN_KEY: &[u8] = &[RAFT_KEY_PREFIX, b'o'];

/// A group as its parent's split left it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Child {
    pub(crate) split: Split,
    /// The number of entries in the parent's log, including the split. The child's log continues from there.
    pub(crate) unit: u64,
    pub(crate) incarnation: Incarnation,
    voters: Vec<ReplicaId>,
}

impl Child {
    /// Reads the origin of the group at `first` from its store.
    pub(crate) fn read(
        store: &dyn StateRead,
        first: ShardId,
    ) -> Result<Option<Self>, MachineError> {
        read(store, &KeyPrefix::of(first).key(ORIGIN_KEY))
    }

    /// Returns the child's entry for the shard map.
    pub(crate) fn as_new_group(&self) -> NewGroup {
        let replica = |voter: &ReplicaId| (NodeId(voter.node()), voter.number());
        NewGroup {
            first: self.split.at,
            incarnation: self.incarnation,
            replicas: self.voters.iter().map(replica).collect(),
        }
    }

    /// Returns the number of the replica that `node` got from the split.
    pub(crate) fn number_on(&self, node: NodeId) -> Option<u16> {
        let own = self.voters.iter().filter(|voter| voter.node() == node.0);
        own.map(|voter| voter.number()).max()
    }
}

/// The splits of one replica's group.
pub struct Splits {
    first: ShardId,
    own: ReplicaId,
    /// The children whose split is committed.
    children: Mutex<Vec<Child>>,
    /// Notified after the replica's range has changed.
    changed: Arc<Notify>,
}

impl Splits {
    /// Creates the record for the replica `own` of the group at `first`.
    #[must_use]
    pub fn new(first: ShardId, own: ReplicaId, changed: Arc<Notify>) -> Arc<Self> {
        Arc::new(Self {
            first,
            own,
            children: Mutex::default(),
            changed,
        })
    }

    pub(crate) fn children(&self) -> Vec<Child> {
        let children = self.children.lock();
        children.clone()
    }

    fn stored(&self, store: &dyn StateRead) -> Result<Vec<Child>, MachineError> {
        let key = KeyPrefix::of(self.first).key(CHILDREN_KEY);
        Ok(read(store, &key)?.unwrap_or_default())
    }

    /// Writes the records of a split that the entry at `position` made. The caller must commit the store.
    pub(super) fn record(
        &self,
        store: &mut dyn StateStore,
        (split, incarnation): (Split, Incarnation),
        position: &Applied,
    ) -> Result<(), MachineError> {
        // A learner belongs to a move of the parent, which the child does not inherit.
        let position = position.without_learners()?;
        let child = Child {
            split,
            unit: position.units(),
            incarnation,
            voters: position.membership.membership().voter_ids().collect(),
        };
        let prefix = KeyPrefix::of(split.at);
        position.write(store, prefix);
        store.put(&prefix.key(ORIGIN_KEY), encoding::encode(&child));
        let mut children = self.stored(store)?;
        children.push(child);
        let key = KeyPrefix::of(self.first).key(CHILDREN_KEY);
        store.put(&key, encoding::encode(&children));
        Ok(())
    }

    /// Gives each child the keys that are still in the committed store. May block.
    pub(super) fn hand_over(&self, store: &mut dyn StateStore) -> Result<(), MachineError> {
        let children = self.stored(store)?;
        for child in &children {
            let (first, at) = (child.split.at, KeyPrefix::of(child.split.at).key(&[]));
            // This runs at every opening. The keys are the only record of whether the division has happened.
            let is_done = store.scan(&at, None, 1)?.is_empty();
            #[cfg(debug_assertions)]
            let is_done = is_done && !cluster::shard::Mutant::RemovedChildReturns.is_seeded();
            if is_done {
                continue;
            }
            // A replica that was added after the split replays it too, but is no member of the child.
            let is_member = child.voters.contains(&self.own);
            #[cfg(debug_assertions)]
            let is_member = is_member || cluster::shard::Mutant::LearnerCreatesChild.is_seeded();
            let is_kept = store.split(&at, is_member.then(|| (group_of(first), child.unit)))?;
            tracing::info!(group = %self.first, new_group = %first, is_kept, "the group has split");
        }
        *self.children.lock() = children;
        Ok(())
    }

    pub(super) fn notify(&self) {
        self.changed.notify_one();
    }
}

fn read<T: DeserializeOwned>(store: &dyn StateRead, key: &[u8]) -> Result<Option<T>, MachineError> {
    let record = store.get(key)?.map(|bytes| encoding::decode(&bytes));
    record.transpose().map_err(MachineError::broken)
}

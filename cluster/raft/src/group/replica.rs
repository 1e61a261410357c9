//! The registry of replicas that are open on this node. A group's background tasks end when its last handle is dropped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use cluster::StateHash;
use cluster::store::StateReader;
use parking_lot::RwLock;
use tokio::sync::broadcast;
use tokio::task::JoinHandle;
use transport::{Incarnation, ShardId};

use super::Group;
use super::proposer::Proposer;
use super::shard_proposer::ShardProposer;
use crate::errors::{GroupError, MachineError, ProposeError};
use crate::state_machine::agreement::AgreementStatus;
use crate::state_machine::events::{EventBoard, ShardEvent, Topic, TopicSubscription};
use crate::state_machine::extent::Extent;
use crate::state_machine::load::Load;
use crate::state_machine::splits::Splits;
use crate::state_machine::system::SystemProtocol;

/// The system group on this node.
#[derive(Clone)]
pub struct LocalSystem {
    /// The group's incarnation.
    pub incarnation: Incarnation,
    /// The raft group.
    pub group: Group,
    /// The proposer for system commands.
    pub proposer: Proposer<SystemProtocol>,
}

/// A group of shards on this node.
pub struct LocalGroup {
    /// The group's first shard.
    pub id: ShardId,
    /// The group's incarnation.
    pub incarnation: Incarnation,
    /// The raft group.
    pub group: Group,
    /// The proposer for shard commands.
    pub proposer: ShardProposer,
    /// The shards in this replica's state.
    pub(crate) extent: Arc<Extent>,
    /// The end of the group in the shard map, which is lower than the state's while this replica lags behind a split.
    pub(crate) mapped_end: AtomicU32,
    /// Whether the shard map assigns the group to this node. Otherwise the replica may receive no more entries.
    pub(crate) is_assigned: AtomicBool,
    pub(crate) splits: Arc<Splits>,
    /// Read access to the whole store.
    pub(crate) store: Arc<dyn StateReader>,
    /// Whether this replica's state hash matches those of the other replicas.
    pub agreement_status: Arc<AgreementStatus>,
    /// The load counters.
    pub load: Arc<Load>,
    pub(crate) events: Arc<EventBoard>,
    pub(crate) span_backlog: Arc<crate::state_machine::span_backlog::SpanBacklog>,
    /// Background tasks, aborted on drop.
    pub(crate) tasks: Vec<JoinHandle<()>>,
}

impl Drop for LocalGroup {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl LocalGroup {
    /// Returns the shards that this replica stands for: at least the first, even before it has any state.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (self.id.0..self.end()).map(ShardId)
    }

    fn end(&self) -> u32 {
        let mapped_end = self.mapped_end.load(Ordering::Relaxed);
        self.extent.shards().end.min(mapped_end).max(self.id.0 + 1)
    }

    /// Updates the replica's view of its entry in the shard map.
    pub(crate) fn follow_map(&self, end: u32, is_assigned: bool) {
        self.mapped_end.store(end, Ordering::Relaxed);
        if self.is_assigned.swap(is_assigned, Ordering::Relaxed) && !is_assigned {
            self.events.close_subscriptions();
        }
    }

    /// Returns whether requests may use this replica. One that has moved away stays open for a while, but is stale.
    pub(crate) fn is_in_service(&self) -> bool {
        self.is_assigned.load(Ordering::Relaxed) || self.group.leads()
    }

    /// Returns whether the replica's state has `shard`.
    #[must_use]
    pub fn has_state_of(&self, shard: ShardId) -> bool {
        self.extent.shards().contains(&shard.0)
    }

    /// Returns read access to the state of `shard`.
    #[must_use]
    pub fn reader(&self, shard: ShardId) -> Arc<dyn StateReader> {
        self.extent.reader(&self.store, shard)
    }

    /// Returns read access to the state of each shard.
    pub(crate) fn readers(&self) -> impl Iterator<Item = Arc<dyn StateReader>> {
        let shards = self.shards().filter(|shard| self.has_state_of(*shard));
        shards.map(|shard| self.reader(shard))
    }

    /// Subscribes to all future events of the group, until it splits. Works on any replica.
    #[must_use]
    pub fn subscribe(&self) -> broadcast::Receiver<ShardEvent> {
        self.events.subscribe()
    }

    /// Subscribes to the future events of one topic. Works on any replica.
    #[must_use]
    pub fn listen(&self, topic: Topic) -> TopicSubscription {
        self.events.listen(topic)
    }

    /// Waits until `units` entries are applied locally.
    ///
    /// # Errors
    /// `Unknown` on a timeout.
    pub async fn wait_applied(&self, units: u64, at_most: Duration) -> Result<(), ProposeError> {
        let mut applied = self.group.host().watch_applied();
        let reached = tokio::time::timeout(at_most, applied.wait_for(|now| *now >= units)).await;
        match reached {
            Ok(Ok(_)) => Ok(()),
            _ => Err(ProposeError::Unknown {
                reason: format!(
                    "shard {} has not yet applied {units} entries on this node",
                    self.id
                ),
            }),
        }
    }

    /// Returns the number of applied entries and the hash of the current state.
    ///
    /// # Errors
    /// `Stopped` if the state cannot be read.
    pub async fn state_hash(&self) -> Result<(u64, StateHash), GroupError> {
        let stopped = |reason: String| GroupError::Stopped {
            group: self.group.id(),
            reason,
        };
        let host = self.group.host();
        let hashed = host
            .with(|machine| Ok((machine.store().committed(), machine.state_hash()?)))
            .await
            .map_err(|error| stopped(error.to_string()))?;
        let failed = |error: MachineError| stopped(error.to_string());
        let (units, hash) = hashed.map_err(failed)?;
        Ok((units, StateHash(hash)))
    }
}

/// The shard replicas that are open on this node.
#[derive(Default)]
pub struct OpenReplicas {
    system: RwLock<Option<LocalSystem>>,
    groups: RwLock<BTreeMap<ShardId, Arc<LocalGroup>>>,
}

impl OpenReplicas {
    pub(crate) fn set_system(&self, system: LocalSystem) {
        let mut current = self.system.write();
        *current = Some(system);
    }

    pub(crate) fn system(&self) -> Option<LocalSystem> {
        let system = self.system.read();
        system.clone()
    }

    /// Returns the local replica of `shard`.
    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<Arc<LocalGroup>> {
        self.at_or_below(shard)
            .filter(|local| shard.0 < local.end() && local.is_in_service())
    }

    /// Returns the local replica of the group that starts at `first`.
    #[must_use]
    pub fn group(&self, first: ShardId) -> Option<Arc<LocalGroup>> {
        self.at_or_below(first).filter(|local| local.id == first)
    }

    /// Returns the last local group that starts at or below `shard`.
    fn at_or_below(&self, shard: ShardId) -> Option<Arc<LocalGroup>> {
        let groups = self.groups.read();
        let (_, local) = groups.range(..=shard).next_back()?;
        Some(Arc::clone(local))
    }

    /// Returns the local replicas of all groups of shards.
    #[must_use]
    pub fn groups(&self) -> Vec<Arc<LocalGroup>> {
        let groups = self.groups.read();
        groups.values().cloned().collect()
    }

    pub(crate) fn add(&self, shard: Arc<LocalGroup>) {
        let mut groups = self.groups.write();
        groups.insert(shard.id, shard);
    }

    pub(crate) fn remove(&self, shard: ShardId) {
        let mut groups = self.groups.write();
        let removed = groups.remove(&shard);
        drop(groups);
        drop(removed);
    }

    pub(crate) fn take_groups(&self) -> Vec<Arc<LocalGroup>> {
        let mut groups = self.groups.write();
        std::mem::take(&mut *groups).into_values().collect()
    }
}

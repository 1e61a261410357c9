//! The registry of replicas that are open on this node. A shard's background tasks end when its last handle is dropped.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use cluster::StateHash;
use cluster::store::StateReader;
use tokio::sync::broadcast;
use tokio::task::JoinHandle;
use transport::{Incarnation, ShardId};

use super::Group;
use super::proposer::Proposer;
use crate::errors::{GroupError, MachineError, ProposeError};
use crate::state_machine::agreement::AgreementStatus;
use crate::state_machine::events::{EventBoard, ShardEvent, Topic, TopicSubscription};
use crate::state_machine::load::Load;
use crate::state_machine::shard::ShardProtocol;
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

/// A shard on this node.
pub struct LocalShard {
    /// The shard's id.
    pub id: ShardId,
    /// The shard's incarnation.
    pub incarnation: Incarnation,
    /// The raft group.
    pub group: Group,
    /// The proposer for shard commands.
    pub proposer: Proposer<ShardProtocol>,
    /// Read access to the state.
    pub reader: Arc<dyn StateReader>,
    /// Whether this replica's state hash matches those of the other replicas.
    pub agreement_status: Arc<AgreementStatus>,
    /// The load counters.
    pub load: Arc<Load>,
    pub(crate) events: Arc<EventBoard>,
    /// Background tasks, aborted on drop.
    pub(crate) tasks: Vec<JoinHandle<()>>,
}

impl Drop for LocalShard {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl LocalShard {
    /// Subscribes to all future events of the shard. Works on any replica.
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
    shards: RwLock<BTreeMap<ShardId, Arc<LocalShard>>>,
}

impl OpenReplicas {
    pub(crate) fn set_system(&self, system: LocalSystem) {
        let mut current = self.system.write().unwrap_or_else(PoisonError::into_inner);
        *current = Some(system);
    }

    pub(crate) fn system(&self) -> Option<LocalSystem> {
        let system = self.system.read().unwrap_or_else(PoisonError::into_inner);
        system.clone()
    }

    /// Returns the local replica of `shard`.
    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<Arc<LocalShard>> {
        let shards = self.shards.read().unwrap_or_else(PoisonError::into_inner);
        shards.get(&shard).cloned()
    }

    /// Returns all local shard replicas.
    #[must_use]
    pub fn shards(&self) -> Vec<Arc<LocalShard>> {
        let shards = self.shards.read().unwrap_or_else(PoisonError::into_inner);
        shards.values().cloned().collect()
    }

    pub(crate) fn add(&self, shard: Arc<LocalShard>) {
        let mut shards = self.shards.write().unwrap_or_else(PoisonError::into_inner);
        shards.insert(shard.id, shard);
    }

    pub(crate) fn remove(&self, shard: ShardId) {
        let mut shards = self.shards.write().unwrap_or_else(PoisonError::into_inner);
        let removed = shards.remove(&shard);
        drop(shards);
        drop(removed);
    }

    pub(crate) fn take_shards(&self) -> Vec<Arc<LocalShard>> {
        let mut shards = self.shards.write().unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut *shards).into_values().collect()
    }
}

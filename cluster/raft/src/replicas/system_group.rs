//! Opens this node's replica of the system group, at startup and after a recovery or rebuild.

use std::sync::Arc;

use cluster::SystemState;
use cluster::engine::Engine;
use cluster::store::StoreProvider;
use tokio::sync::watch;

use super::ReplicaError;
use crate::clock::{NodeTime, ShardTime};
use crate::errors::{GroupError, MachineError};
use crate::group::Group;
use crate::group::opener::Opener;
use crate::group::replica::{LocalSystem, OpenReplicas};
use crate::records::incarnations::Incarnations;
use crate::replication::messages::ReplicaAddress;
use crate::state_machine::apply_threads::{ApplyThreads, Lane};
use crate::state_machine::host::Host;
use crate::state_machine::system::SystemMachine;
use crate::types::{NodeId, SYSTEM};

/// The dependencies for opening and reopening the system group.
pub(crate) struct SystemGroup {
    pub(crate) groups: Arc<Opener>,
    pub(crate) replicas: Arc<OpenReplicas>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    pub(crate) apply: Arc<dyn ApplyThreads>,
    pub(crate) incarnations: Arc<Incarnations>,
    pub(crate) time: Arc<NodeTime>,
    pub(crate) states: watch::Sender<Arc<SystemState>>,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) validate_state: bool,
}

impl SystemGroup {
    pub(super) fn local(&self) -> NodeId {
        self.groups.network.endpoint.local
    }

    /// Opens the replica from its local data.
    pub(crate) async fn open(&self) -> Result<(), ReplicaError> {
        let states = self.states.clone();
        let incarnation = self.incarnations.of(SYSTEM);
        let address = ReplicaAddress::new(SYSTEM, incarnation);
        self.groups.prepare(address).await?;
        // A replica that is rebuilt replays old shard maps. The node must not act on them.
        let version_min = if self.groups.network.repairs.is_running(address) {
            states.borrow().version
        } else {
            0
        };
        let lane = Lane::new(Arc::clone(&self.apply), SYSTEM.0);
        let stores = Arc::clone(&self.stores);
        let home = lane.clone();
        let time = ShardTime::new(Arc::clone(&self.time));
        let stamps = Arc::clone(&time);
        let (validate_state, engine) = (self.validate_state, Arc::clone(&self.engine));
        let opened = lane
            .run(move || -> Result<Arc<Host>, MachineError> {
                let mut machine =
                    SystemMachine::open(stores.open(SYSTEM)?, states, version_min, stamps)?;
                (machine.validate_state, machine.engine) = (validate_state, Some(engine));
                Host::new(Box::new(machine), home, None)
            })
            .await;
        let host = opened
            .map_err(|error| ReplicaError::State(error.to_string()))?
            .map_err(|error| ReplicaError::State(error.to_string()))?;
        let group = self.groups.open(address, host).await?;
        let proposer = self.groups.start_proposer(&group, &time, None);
        elect_if_sole_voter(&group, self.local()).await?;
        self.replicas.set_system(LocalSystem {
            incarnation,
            group,
            proposer,
        });
        Ok(())
    }
}

/// Starts an election immediately if this node is the only voter.
async fn elect_if_sole_voter(group: &Group, local: NodeId) -> Result<(), GroupError> {
    let (voters, _) = group.members();
    if voters.len() == 1 && voters.contains(&local) {
        group.elect().await
    } else {
        Ok(())
    }
}

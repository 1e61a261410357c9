//! This node's replica of the system group. The start of the node and `system_recovery` open it; everybody who asks
//! who is a member and where a shard lives gets its state. Guarantees: it is opened in the incarnation that was
//! noted. Left to others: founding it (`node`), its members (`placement`).

use std::sync::Arc;

use cluster::SystemState;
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

/// What the system group is opened with, again and again where it is recovered.
pub(crate) struct SystemGroup {
    pub(crate) groups: Arc<Opener>,
    pub(crate) replicas: Arc<OpenReplicas>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    /// Where entries are applied.
    pub(crate) apply: Arc<dyn ApplyThreads>,
    pub(crate) incarnations: Arc<Incarnations>,
    pub(crate) time: Arc<NodeTime>,
    /// Gets the state and every change of it.
    pub(crate) states: watch::Sender<Arc<SystemState>>,
}

impl SystemGroup {
    /// This node.
    pub(super) fn local(&self) -> NodeId {
        self.groups.network.endpoint.local
    }

    /// Opens it from what is here.
    pub(crate) async fn open(&self) -> Result<(), ReplicaError> {
        let states = self.states.clone();
        let incarnation = self.incarnations.of(SYSTEM);
        let address = ReplicaAddress::new(SYSTEM, incarnation);
        self.groups.prepare(address).await?;
        // A replica that is rebuilt replays old shard maps. The node must not act on them.
        let version_min = match self.groups.network.repairs.is_running(address) {
            true => states.borrow().version,
            false => 0,
        };
        let lane = Lane::new(Arc::clone(&self.apply), SYSTEM.0);
        let stores = Arc::clone(&self.stores);
        let home = lane.clone();
        let time = ShardTime::new(Arc::clone(&self.time));
        let stamps = Arc::clone(&time);
        let opened = lane
            .run(move || -> Result<Arc<Host>, MachineError> {
                let machine =
                    SystemMachine::open(stores.open(SYSTEM)?, states, version_min, stamps)?;
                Host::new(Box::new(machine), home, None)
            })
            .await;
        let host = opened
            .map_err(|error| ReplicaError::State(error.to_string()))?
            .map_err(|error| ReplicaError::State(error.to_string()))?;
        let group = self.groups.open(address, host).await?;
        let proposer = self.groups.propose_to(&group, &time);
        hurry(&group, self.local()).await?;
        self.replicas.set_system(LocalSystem {
            incarnation,
            group,
            proposer,
        });
        Ok(())
    }
}

/// A group of one has nobody to wait for.
async fn hurry(group: &Group, local: NodeId) -> Result<(), GroupError> {
    let (voters, _) = group.members();
    match voters.len() == 1 && voters.contains(&local) {
        true => group.elect().await,
        false => Ok(()),
    }
}

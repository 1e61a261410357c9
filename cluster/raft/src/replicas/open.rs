//! Opens a shard replica: its state machine, group, proposer and leader tasks.

use std::sync::Arc;

use cluster::ShardIdentity;
use cluster::engine::Engine;
use cluster::store::{StateReader, StoreProvider};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;

use crate::clock::{NodeTime, ShardTime};
use crate::errors::{GroupError, MachineError};
use crate::group::opener::Opener;
use crate::group::replica::LocalShard;
use crate::leadership::{self, DriverParts, election};
use crate::limits::DriverLimits;
use crate::ports::bus_permissions::BusPermissions;
use crate::ports::http::HttpClient;
use crate::replication::messages::ReplicaAddress;
use crate::routing::Router;
use crate::state_machine::agreement::AgreementStatus;
use crate::state_machine::apply_threads::{ApplyThreads, Lane};
use crate::state_machine::events::EventBoard;
use crate::state_machine::host::Host;
use crate::state_machine::load::Load;
use crate::state_machine::shard::{DriverEvent, MachineParts, ShardMachine};
use crate::types::group_of;

/// The dependencies shared by all shard replicas of a node.
pub(crate) struct ReplicaOpener {
    pub(crate) groups: Arc<Opener>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) apply: Arc<dyn ApplyThreads>,
    /// The client for workers' HTTP requests.
    pub(crate) http: Arc<dyn HttpClient>,
    pub(crate) bus_permissions: Arc<dyn BusPermissions>,
    pub(crate) time: Arc<NodeTime>,
    pub(crate) router: Arc<Router>,
    pub(crate) limits: Arc<DriverLimits>,
    /// Notified when a replica diverges.
    pub(crate) alarm: Arc<Notify>,
}

impl ReplicaOpener {
    /// Opens the replica with the given number from its log and store, and joins the shard's group.
    pub(crate) async fn open(
        &self,
        identity: ShardIdentity,
        number: u16,
    ) -> Result<Arc<LocalShard>, GroupError> {
        let address =
            ReplicaAddress::new(group_of(identity.shard), identity.incarnation).numbered(number);
        self.groups.prepare(address).await?;
        let board = EventBoard::new(self.limits.event_capacity);
        let (driver_events, driven) = mpsc::unbounded_channel();
        let local = self.router.endpoint.local;
        let agreement_status = AgreementStatus::new(identity.shard, local, Arc::clone(&self.alarm));
        let time = ShardTime::new(Arc::clone(&self.time));
        let load = Load::new();
        let machine = MachineParts {
            load: Arc::clone(&load),
            latencies: self.groups.latencies.clone(),
            engine: Arc::clone(&self.engine),
            driver_events,
            events: Arc::clone(&board),
            clock: Arc::clone(&self.groups.clock),
            time: Arc::clone(&time),
            agreement_status: Arc::clone(&agreement_status),
            memory: Arc::clone(&self.groups.memory),
        };
        let (host, reader) = self.open_machine(identity, machine).await?;
        host.set_event_board(&board);
        let group = self.groups.open(address, Arc::clone(&host)).await?;
        let proposer = self.groups.start_proposer(&group, &time);
        let parts = DriverParts {
            shard: identity.shard,
            incarnation: identity.incarnation,
            group: group.clone(),
            proposer: proposer.clone(),
            reader: Arc::clone(&reader),
            router: Arc::clone(&self.router),
            limits: Arc::clone(&self.limits),
            clock: Arc::clone(&self.groups.clock),
            http: Arc::clone(&self.http),
            bus_permissions: Arc::clone(&self.bus_permissions),
            time,
            spans: Arc::clone(&self.groups.spans),
            agreement_status: Arc::clone(&agreement_status),
            activity: Arc::clone(&self.groups.activity),
            latencies: self.groups.latencies.clone(),
        };
        Ok(Arc::new(LocalShard {
            id: identity.shard,
            incarnation: identity.incarnation,
            group,
            proposer,
            reader,
            agreement_status,
            load,
            events: board,
            tasks: spawn_tasks(Arc::new(parts), driven, host),
        }))
    }

    async fn open_machine(
        &self,
        identity: ShardIdentity,
        parts: MachineParts,
    ) -> Result<(Arc<Host>, Arc<dyn StateReader>), GroupError> {
        let group = group_of(identity.shard);
        let lane = Lane::new(Arc::clone(&self.apply), group.0);
        let stores = Arc::clone(&self.stores);
        let home = lane.clone();
        let memory = Arc::clone(&self.groups.memory);
        // Opening the store may block, so it runs on the group's apply thread.
        let opened = lane
            .run(move || -> Result<_, MachineError> {
                let store = stores.open(group)?;
                let mut machine = ShardMachine::open(identity, store, parts)?;
                let reader = machine.reader();
                Ok((Host::new(Box::new(machine), home, Some(memory))?, reader))
            })
            .await;
        let stopped = |reason: String| GroupError::Stopped { group, reason };
        opened
            .map_err(|error| stopped(error.to_string()))?
            .map_err(|error| stopped(error.to_string()))
    }
}

/// Spawns the replica's background tasks, which act only while this node is the leader.
fn spawn_tasks(
    parts: Arc<DriverParts>,
    driven: mpsc::UnboundedReceiver<DriverEvent>,
    host: Arc<Host>,
) -> Vec<JoinHandle<()>> {
    let (group, proposer) = (parts.group.clone(), parts.proposer.clone());
    let (agreement_status, incarnation) = (Arc::clone(&parts.agreement_status), parts.incarnation);
    vec![
        tokio::spawn(leadership::checkpoints::run(Arc::clone(&parts))),
        tokio::spawn(leadership::history::run(Arc::clone(&parts))),
        tokio::spawn(leadership::run(parts, driven)),
        tokio::spawn(election::watch_leadership(group, host)),
        tokio::spawn(election::begin_incarnation(
            proposer,
            agreement_status,
            incarnation,
        )),
    ]
}

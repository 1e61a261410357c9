//! Opens a replica of a group of shards: its state machine, group, proposer and leader tasks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32};

use cluster::command::Split;
use cluster::engine::Engine;
use cluster::placement::Layout;
use cluster::store::{StateReader, StoreProvider};
use cluster::{Command, Entry, EntryStamp, ShardIdentity};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use transport::ShardId;

use crate::clock::{NodeTime, ShardTime};
use crate::errors::{GroupError, MachineError};
use crate::group::opener::Opener;
use crate::group::replica::LocalGroup;
use crate::group::shard_proposer::ShardProposer;
use crate::heartbeat::ReportTrigger;
use crate::leadership::{self, DriverParts, election};
use crate::limits::DriverLimits;
use crate::ports::bus_permissions::BusPermissions;
use crate::ports::http::HttpClient;
use crate::replication::messages::ReplicaAddress;
use crate::routing::Router;
use crate::state_machine::agreement::AgreementStatus;
use crate::state_machine::applied::Applied;
use crate::state_machine::apply_threads::{ApplyThreads, Lane};
use crate::state_machine::events::EventBoard;
use crate::state_machine::extent::Extent;
use crate::state_machine::host::Host;
use crate::state_machine::load::Load;
use crate::state_machine::machine::Machine;
use crate::state_machine::shard::{DriverEvent, MachineParts, ShardMachine};
use crate::state_machine::splits::Splits;
use crate::state_machine::watchdog::Watchdog;
use crate::types::{NodeInfo, ReplicaId, group_of};

/// The dependencies shared by all shard replicas of a node.
pub(crate) struct ReplicaOpener {
    pub(crate) groups: Arc<Opener>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) validate_state: bool,
    pub(crate) console: Option<Arc<dyn crate::leadership::ConsoleSink>>,
    pub(crate) program_spans: Option<Arc<dyn crate::leadership::ProgramSpanSink>>,
    pub(crate) apply: Arc<dyn ApplyThreads>,
    /// The client for workers' HTTP requests.
    pub(crate) http: Arc<dyn HttpClient>,
    pub(crate) bus_permissions: Arc<dyn BusPermissions>,
    pub(crate) time: Arc<NodeTime>,
    pub(crate) router: Arc<Router>,
    pub(crate) limits: Arc<DriverLimits>,
    /// Notified when a replica diverges.
    pub(crate) alarm: Arc<Notify>,
    /// Notified when a replica's range has shrunk.
    pub(crate) shrunk: Arc<Notify>,
    pub(crate) report: ReportTrigger,
    pub(crate) watchdog: Arc<Watchdog>,
}

impl ReplicaOpener {
    /// Opens the replica with the given number from its log and store, and joins the shard's group.
    pub(crate) async fn open(
        &self,
        identity: ShardIdentity,
        layout: Layout,
        number: u16,
    ) -> Result<Arc<LocalGroup>, GroupError> {
        let address =
            ReplicaAddress::new(group_of(identity.shard), identity.incarnation).numbered(number);
        self.groups.prepare(address).await?;
        let (driver_events, driven) = mpsc::unbounded_channel();
        let own = ReplicaId::new(self.router.endpoint.local, number);
        let machine = self.machine_parts((identity, own), layout, driver_events);
        let (host, store) = self.open_machine(identity, machine.clone()).await?;
        host.set_event_board(&machine.events);
        host.set_watch(&machine.watch);
        let group = self.groups.open(address, Arc::clone(&host)).await?;
        let proposer = ShardProposer {
            proposer: self.groups.start_proposer(
                &group,
                &machine.time,
                Some(self.router.states.clone()),
            ),
            layout,
            handover: group.handover().clone(),
        };
        let parts = DriverParts {
            shard: identity.shard,
            incarnation: identity.incarnation,
            group: group.clone(),
            streams: Arc::default(),
            meters: Arc::default(),
            proposer: proposer.clone(),
            extent: Arc::clone(&machine.extent),
            load: Arc::clone(&machine.load),
            store: Arc::clone(&store),
            reader: machine.extent.reader(&store, identity.shard),
            router: Arc::clone(&self.router),
            limits: Arc::clone(&self.limits),
            clock: Arc::clone(&self.groups.clock),
            http: Arc::clone(&self.http),
            bus_permissions: Arc::clone(&self.bus_permissions),
            time: machine.time,
            spans: Arc::clone(&self.groups.spans),
            program_spans: self.program_spans.clone(),
            span_backlog: Arc::clone(&machine.span_backlog),
            console: self.console.clone(),
            agreement_status: Arc::clone(&machine.agreement_status),
            activity: Arc::clone(&self.groups.activity),
            latencies: self.groups.latencies.clone(),
        };
        Ok(Arc::new(LocalGroup {
            id: identity.shard,
            incarnation: identity.incarnation,
            group,
            proposer,
            extent: machine.extent,
            mapped_end: AtomicU32::new(layout.shard_count),
            is_assigned: AtomicBool::new(true),
            splits: machine.splits,
            store,
            agreement_status: machine.agreement_status,
            load: machine.load,
            events: machine.events,
            span_backlog: machine.span_backlog,
            tasks: spawn_tasks(Arc::new(parts), driven, host, self.report.clone()),
        }))
    }

    /// Gives the shards from each of `children` on, which are in descending order, a store of their own. The replica must
    /// be closed, and its remaining state is of no use to its group afterwards.
    pub(super) async fn split_store(
        &self,
        (identity, layout): (ShardIdentity, Layout),
        (own, info): (ReplicaId, NodeInfo),
        children: Vec<ShardId>,
    ) -> Result<(), MachineError> {
        let (group, stores) = (group_of(identity.shard), Arc::clone(&self.stores));
        let parts = self.machine_parts((identity, own), layout, mpsc::unbounded_channel().0);
        let groups = Arc::clone(&self.groups);
        let split = move || {
            let store = stores.open(group)?;
            let is_stored = |at: &ShardId| {
                Ok(!store
                    .scan(&layout.prefix(*at).key(&[]), None, 1)?
                    .is_empty())
            };
            let mut commands = Vec::new();
            for at in children {
                let is_stored: Result<bool, MachineError> = is_stored(&at);
                commands.extend(is_stored?.then_some(Command::Split(Split {
                    at,
                    is_repeated: true,
                })));
            }
            if commands.is_empty() {
                return Ok(());
            }
            commands.insert(0, Command::Select(identity.shard));
            let entry = Entry {
                stamp: EntryStamp::default(),
                commands,
            };
            let mut machine = ShardMachine::open(identity, store, parts)?;
            let (prefix, mut applied) = (machine.prefix(), machine.store().committed());
            let sources = (&groups.log, &*groups.network.payloads.store);
            super::unapplied::replay(sources, (group, applied), |unit, data| {
                applied = unit;
                let position = Applied::of_single_member(unit, (own, info.clone()))?;
                machine.apply(&position, data).map(drop)
            })?;
            let unit = applied + 1;
            let position = Applied::of_single_member(unit, (own, info))?;
            machine.apply(&position, &entry.encode().map_err(MachineError::broken)?)?;
            position.write(machine.store(), prefix);
            machine.store().commit(unit)?;
            machine.committed()
        };
        let lane = Lane::new(Arc::clone(&self.apply), group.0);
        lane.run(split).await.map_err(MachineError::broken)?
    }

    fn machine_parts(
        &self,
        (identity, own): (ShardIdentity, ReplicaId),
        layout: Layout,
        driver_events: mpsc::UnboundedSender<DriverEvent>,
    ) -> MachineParts {
        let first = identity.shard;
        MachineParts {
            extent: Extent::new(layout, first),
            splits: Splits::new(first, own, Arc::clone(&self.shrunk)),
            load: Load::new(),
            latencies: self.groups.latencies.clone(),
            engine: Arc::clone(&self.engine),
            threads: Arc::clone(&self.apply),
            validate_state: self.validate_state,
            driver_events,
            span_backlog: Arc::default(),
            events: EventBoard::new(self.limits.event_capacity),
            clock: Arc::clone(&self.groups.clock),
            time: ShardTime::new(Arc::clone(&self.time)),
            agreement_status: AgreementStatus::new(first, own.node(), Arc::clone(&self.alarm)),
            memory: Arc::clone(&self.groups.memory),
            watch: self.watchdog.watch(identity),
        }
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
    report: ReportTrigger,
) -> Vec<JoinHandle<()>> {
    let group = parts.group.clone();
    vec![
        tokio::spawn(leadership::checkpoints::run(Arc::clone(&parts))),
        tokio::spawn(leadership::history::run(Arc::clone(&parts))),
        tokio::spawn(leadership::run(Arc::clone(&parts), driven)),
        tokio::spawn(election::watch_leadership(group, host, report)),
        tokio::spawn(election::begin_incarnation(parts)),
    ]
}

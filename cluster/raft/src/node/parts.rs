//! Constructs a node's components in dependency order. No lower module depends on this one.

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};

use cluster::SystemState;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::config::Config;
use super::error::StartError;
use super::ports::Ports;
use super::prepare::Prepared;
use crate::backup::{Backups, Holds};
use crate::fatal::Fatal;
use crate::group::opener::Opener;
use crate::group::replica::OpenReplicas;
use crate::group::retention::Retention;
use crate::heartbeat::ReportTrigger;
use crate::ports::disk::Disk;
use crate::records::identity::IdentityStore;
use crate::records::incarnations::Incarnations;
use crate::records::quarantine::Quarantine;
use crate::replicas::Replicas;
use crate::replicas::open::ReplicaOpener;
use crate::replicas::report::Reporter;
use crate::replicas::system_group::SystemGroup;
use crate::routing::Router;
use crate::state_machine::activity::Activity;
use crate::state_machine::memory::Memory;
use crate::state_machine::watchdog::Watchdog;
use crate::status::{Overview, TurnStatus};

pub(super) struct Parts {
    pub(super) identity_store: Arc<IdentityStore>,
    pub(super) identity_disk: Arc<dyn Disk>,
    /// Opens groups, and owns the log, network and memory budget that they share.
    pub(super) opener: Arc<Opener>,
    pub(super) router: Arc<Router>,
    pub(super) stores: Arc<dyn cluster::store::StoreProvider>,
    pub(super) backups: Backups,
    /// This node's view of the cluster.
    pub(super) overview: Arc<Overview>,
    pub(super) system: Arc<SystemGroup>,
    pub(super) replicas: Arc<Replicas>,
    pub(super) reporter: Arc<Reporter>,
    /// The fatal error that stops this node, if any.
    pub(super) fatal: Arc<Fatal>,
}

/// Creates the router, with no replicas open.
pub(super) fn router(
    config: &Config,
    prepared: &Prepared,
    states: watch::Receiver<Arc<SystemState>>,
) -> Arc<Router> {
    let board = Arc::clone(&prepared.heartbeats.board);
    board.time().follow(states.clone());
    prepared.network.follow(states.clone());
    Arc::new(Router {
        endpoint: Arc::clone(&prepared.network.endpoint),
        board,
        limits: Arc::new(config.cluster_limits.clone()),
        states,
        open: Arc::new(OpenReplicas::default()),
        forwarder: Arc::default(),
        fitness: watch::Sender::default(),
        stall_ms: AtomicU64::new(0),
        handed_over: tokio::sync::watch::Sender::new(false),
        repeats: crate::routing::repeats::Repeats::default(),
    })
}

/// Creates the backup coordinator and the registry of data retained for backups.
pub(super) fn backups(prepared: &Prepared, router: &Arc<Router>) -> Backups {
    let payloads = Arc::clone(&prepared.network.payloads.store);
    Backups {
        router: Arc::clone(router),
        holds: Holds::new(Arc::clone(router), prepared.log.clone(), payloads),
    }
}

impl Parts {
    /// Creates all components. The system state is published to `states`.
    ///
    /// # Errors
    /// Fails if the quarantine or incarnation records cannot be read.
    pub(super) fn new(
        config: &Config,
        ports: &Ports,
        prepared: &Prepared,
        backups: Backups,
        states: watch::Sender<Arc<SystemState>>,
    ) -> Result<Self, StartError> {
        let router = Arc::clone(&backups.router);
        let disk = &ports.identity_disk;
        let quarantine = Arc::new(Quarantine::open(Arc::clone(disk), router.endpoint.local)?);
        let incarnations = Arc::new(Incarnations::open(Arc::clone(disk))?);
        let opener = Arc::new(opener(config, ports, prepared));
        let overview = Arc::new(Overview {
            router: Arc::clone(&router),
            quarantine: Arc::clone(&quarantine),
            log: prepared.log.clone(),
            time: Arc::clone(router.board.time()),
            repairs: Arc::clone(&prepared.network.repairs),
            turns: turn_status(config, ports, prepared, &router),
            network: Arc::clone(&prepared.network),
            other_problems: OnceLock::new(),
            wipe_failure: Mutex::default(),
        });
        let system = SystemGroup {
            engine: Arc::clone(&ports.engine),
            groups: Arc::clone(&opener),
            replicas: Arc::clone(&router.open),
            stores: Arc::clone(&ports.stores),
            apply: Arc::clone(&ports.apply),
            incarnations: Arc::clone(&incarnations),
            time: Arc::clone(router.board.time()),
            states,
            validate_state: config.validate_state,
        };
        let soon = ReportTrigger::default();
        let reporter = Reporter {
            identity_store: Arc::clone(&prepared.identity_store),
            info: config.info.clone(),
            overview: Arc::clone(&overview),
            trigger: soon.clone(),
            serving: AtomicBool::new(false),
        };
        let replicas = Arc::new(Replicas {
            opener: replica_opener(config, ports, &opener, &overview, soon.clone()),
            open: Arc::clone(&router.open),
            router: Arc::clone(&router),
            groups: Arc::clone(&opener),
            stores: Arc::clone(&ports.stores),
            quarantine,
            incarnations,
            info: config.info.clone(),
            report: soon,
            unwanted: Mutex::default(),
        });
        Ok(Self {
            identity_disk: Arc::clone(disk),
            stores: Arc::clone(&ports.stores),
            identity_store: Arc::clone(&prepared.identity_store),
            opener,
            router,
            backups,
            overview,
            system: Arc::new(system),
            replicas,
            reporter: Arc::new(reporter),
            fatal: Arc::default(),
        })
    }
}

fn turn_status(
    config: &Config,
    ports: &Ports,
    prepared: &Prepared,
    router: &Arc<Router>,
) -> TurnStatus {
    let (clock, votes) = (
        Arc::clone(&ports.clock),
        Arc::clone(&prepared.heartbeats.votes),
    );
    TurnStatus::new(
        Watchdog::new(clock, config.quarantine.clone(), votes),
        Arc::clone(router),
    )
}

fn opener(config: &Config, ports: &Ports, prepared: &Prepared) -> Opener {
    Opener {
        log: prepared.log.clone(),
        network: Arc::clone(&prepared.network),
        timing: config.timing.clone(),
        retention: Retention::new(prepared.log.clone(), &config.timing),
        limits: Arc::new(config.proposer_limits.clone()),
        clock: Arc::clone(&ports.clock),
        entropy: Arc::clone(&ports.entropy),
        spans: Arc::clone(&ports.spans),
        memory: Memory::new(
            config.memory_limits.clone(),
            config.bodies.clone(),
            Arc::clone(&ports.stores),
        ),
        pacer: Arc::default(),
        threads: u32::try_from(ports.apply.parallelism()).unwrap_or(u32::MAX),
        activity: Activity::new(),
        latencies: config.latencies.clone(),
    }
}

fn replica_opener(
    config: &Config,
    ports: &Ports,
    groups: &Arc<Opener>,
    overview: &Overview,
    report: ReportTrigger,
) -> ReplicaOpener {
    let router = &overview.router;
    ReplicaOpener {
        groups: Arc::clone(groups),
        stores: Arc::clone(&ports.stores),
        engine: Arc::clone(&ports.engine),
        validate_state: config.validate_state,
        console: config.console.clone(),
        program_spans: config.program_spans.clone(),
        apply: Arc::clone(&ports.apply),
        http: Arc::clone(&ports.http),
        bus_permissions: Arc::clone(&ports.bus_permissions),
        time: Arc::clone(router.board.time()),
        router: Arc::clone(router),
        limits: Arc::new(config.driver_limits.clone()),
        alarm: Arc::default(),
        shrunk: Arc::default(),
        report,
        watchdog: Arc::clone(&overview.turns.watchdog),
    }
}

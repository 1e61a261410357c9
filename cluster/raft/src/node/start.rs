//! Starts a node: identity and log, discovery, the system group, membership, then the shard replicas.
//!
//! A new cluster is formed only by the node that proposed it, after all proposed members have accepted. The node
//! reports that it is serving only once its replicas are open.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster::SystemState;
use tokio::sync::watch;
use tokio::time::Instant;

use super::config::Config;
use super::error::StartError;
use super::parts::{self, Parts};
use super::ports::Ports;
use super::prepare::prepare;
use super::recovery::{RecoveryError, SystemRecovery};
use super::requests::RequestHandler;
use super::tasks::{Running, Tasks};
use crate::clock::{downtime, ignored_step};
use crate::membership::discovery::{Bootstrap, Discovery};
use crate::membership::join::{self, JoinMode, Joining};
use crate::membership::{announce, incarnation};
use crate::placement;
use crate::replicas::{log_ends, report, system_recovery};
use crate::rpc::{self, CallHandler};
use crate::types::SYSTEM;

/// Starts a node. Returns when it is a member and its replicas are open.
pub(super) async fn start(
    config: Config,
    ports: &Ports,
    handler: &Arc<OnceLock<Arc<dyn CallHandler>>>,
) -> Result<(Parts, Running), StartError> {
    let progress = &config.startup.progress;
    progress.wait_for("reading the log".to_owned());
    let prepared = prepare(&config, ports).await?;
    let (state_sender, states) = watch::channel(Arc::new(SystemState::default()));
    let router = parts::router(&config, &prepared, states);
    let backups = parts::backups(&prepared, &router);
    let request_handler = Arc::new(RequestHandler {
        holds: Arc::clone(&backups.holds),
        payloads: Arc::clone(&prepared.network.payloads),
        router: Arc::clone(&router),
        identity_store: Arc::clone(&prepared.identity_store),
        handler: Arc::clone(handler),
        stores: Arc::clone(&ports.stores),
        log: prepared.log.clone(),
        info: config.info.clone(),
    });
    let requests = rpc::serve(&router.endpoint, request_handler).await?;
    let parts = Parts::new(&config, ports, &prepared, backups, state_sender)?;
    config.startup.attach(&parts.overview, &parts.opener.memory);
    let mut running = Running {
        tasks: Tasks::default(),
        requests,
        _server: prepared.server,
        heartbeats: prepared.heartbeats,
        threads: prepared.threads,
        flush_marks: Arc::clone(&prepared.network.flush_marks),
    };
    running.tasks.spawn(ignored_step::keep(
        Arc::clone(router.board.time()),
        Arc::clone(&ports.identity_disk),
        prepared.ignored_step,
    ));
    match serve(&config, ports, &parts, &mut running.tasks).await {
        Ok(()) => {
            let (time, disk) = (
                Arc::clone(router.board.time()),
                Arc::clone(&ports.identity_disk),
            );
            running
                .tasks
                .spawn(downtime::keep(time, disk, prepared.last_run));
            Ok((parts, running))
        }
        // Close everything, or another start in this process could not open the stores.
        Err(error) => {
            running.close(&parts.router).await;
            Err(error)
        }
    }
}

/// Opens the system group and enters the cluster.
async fn serve(
    config: &Config,
    ports: &Ports,
    parts: &Parts,
    tasks: &mut Tasks,
) -> Result<(), StartError> {
    let join_mode = enter(config, ports, parts).await?;
    if let Some(cluster) = parts.identity_store.cluster() {
        parts.router.board.set_cluster(cluster);
    }
    match config.discovery {
        Discovery::Alone => parts.system.open().await?,
        Discovery::Expect(_) => parts.system.open_or_rebuild(&parts.router).await?,
    }
    form_cluster(config, parts, &join_mode).await?;
    participate(config, parts, &join_mode, tasks).await
}

/// Becomes a member, opens the replicas, and starts the background tasks.
async fn participate(
    config: &Config,
    parts: &Parts,
    join_mode: &JoinMode,
    tasks: &mut Tasks,
) -> Result<(), StartError> {
    let router = &parts.router;
    let (identity_store, founding) = (&parts.identity_store, &config.founding);
    tasks.spawn(system_recovery::follow(
        Arc::clone(&parts.system),
        Arc::clone(router),
    ));
    tasks.spawn(placement::run(
        Arc::clone(&parts.overview),
        Arc::clone(identity_store),
        founding.clone(),
    ));
    tasks.spawn(report::run(Arc::clone(&parts.reporter)));
    tasks.spawn(Arc::clone(&parts.opener.network.flush_marks).keep());
    tasks.spawn(log_ends::run(Arc::clone(&parts.replicas)));
    let recovery = SystemRecovery {
        system: Arc::clone(&parts.system),
        replicas: Arc::clone(&parts.replicas),
    };
    if config.recover_system {
        recover_system(config, &recovery).await?;
    }
    config.startup.allow_recovery(&recovery);
    let joining = Joining {
        router,
        identity_store,
        join_mode,
        cluster: &config.cluster,
        info: &config.info,
        discovery: config.discovery,
        semantics: founding.semantics,
        progress: &config.startup.progress,
    };
    joining.finish().await?;
    // Until then, a shard would continue from the time at which it stopped.
    router.board.time().known().await;
    // The replicas need no incarnation, and their groups may lack a quorum without them.
    parts.replicas.reconcile().await;
    if !incarnation::begin(router, identity_store).await? {
        if !router.states.borrow().semantics.records_starts() {
            let now_ms = router.board.time().trusted_ms();
            identity_store.change(|identity| identity.raise_incarnation_to_clock(now_ms))?;
        }
        tasks.spawn(incarnation::begin_later(
            Arc::clone(router),
            Arc::clone(identity_store),
        ));
    }
    parts.reporter.serve();
    tasks.watch(parts);
    let announcement = announce::Announcement {
        info: config.info.clone(),
        semantics: founding.semantics,
        holds_upgrade: config.hold_upgrade,
    };
    tasks.spawn(announce::run(Arc::clone(router), announcement));
    Ok(())
}

/// Carries out `--recover-system`. If the recovery is refused, the node starts as it would without the flag.
async fn recover_system(config: &Config, recovery: &SystemRecovery) -> Result<(), StartError> {
    let description = "listening for other survivors before recovering the system group";
    config.startup.progress.wait_for(description.to_owned());
    let limits = &config.cluster_limits;
    tokio::time::sleep(Duration::from_millis(limits.silent_ms + limits.report_ms)).await;
    match recovery.run().await {
        Ok(()) => {}
        Err(RecoveryError::Failed(reason)) => return Err(StartError::System(reason)),
        Err(refusal) => tracing::error!("--recover-system has no effect: {refusal}"),
    }
    Ok(())
}

/// Determines how this node becomes a member.
async fn enter(config: &Config, ports: &Ports, parts: &Parts) -> Result<JoinMode, StartError> {
    let search = Bootstrap {
        endpoint: &parts.router.endpoint,
        board: &parts.router.board,
        identity_store: &parts.identity_store,
        info: &config.info,
        discovery: config.discovery,
        limits: &config.cluster_limits,
        entropy: &*ports.entropy,
        progress: &config.startup.progress,
    };
    Ok(join::enter(&search, parts.opener.has_log(SYSTEM)).await?)
}

async fn form_cluster(
    config: &Config,
    parts: &Parts,
    join_mode: &JoinMode,
) -> Result<(), StartError> {
    let (JoinMode::Form(proposal), Some(system)) = (join_mode, parts.router.system()) else {
        return Ok(());
    };
    system.group.initialise(proposal.members.clone()).await?;
    let identity_store = &parts.identity_store;
    identity_store.change(|identity| identity.cluster = Some(proposal.cluster))?;
    // The other founding members open the group when they receive this report.
    parts.reporter.broadcast().await;
    if proposal.members.len() > 1 {
        system.group.elect_soon().await;
    }
    // Continue as soon as there is a leader. If it is another node, its placement controller initialises the cluster.
    let end = Instant::now() + FIRST_ELECTION_TIMEOUT;
    while system.group.leader().is_none() && Instant::now() < end {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    if system.group.leads() {
        placement::initialise_cluster(&parts.router, identity_store, &config.founding).await;
    }
    Ok(())
}

/// How long startup waits for a new cluster's first leader. After that, the placement controller initialises it.
const FIRST_ELECTION_TIMEOUT: Duration = Duration::from_millis(500);

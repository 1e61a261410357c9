//! The first phase of startup: loads the identity, opens the log, and connects to the bus.
//!
//! A node id is only ever used with one log. The node checks for another process with its id before it receives any
//! messages.

use std::sync::Arc;
use std::time::Duration;

use transport::Subjects;

use super::config::Config;
use super::error::StartError;
use super::ports::Ports;
use crate::clock::NodeTime;
use crate::clock::downtime::LastRun;
use crate::clock::ignored_step::IgnoredStep;
use crate::heartbeat::{self, Flushes, HeartbeatListener, Process, Report};
use crate::log::{Log, LogConfig, LogThreads};
use crate::membership::discovery::Discovery;
use crate::membership::join;
use crate::payloads::{PayloadStore, Payloads};
use crate::ports::blocking;
use crate::records::identity::{Identity, IdentityError, IdentityFile, IdentityStore};
use crate::records::incarnations::Incarnations;
use crate::replication::Network;
use crate::replication::flush_marks::FlushMarks;
use crate::replication::repairs::Repairs;
use crate::replication::server::{self, Server};
use crate::rpc::Endpoint;
use crate::state_machine::spool;
use crate::types::NodeId;

/// The components that exist before the node has a cluster.
pub(super) struct Prepared {
    pub(super) identity_store: Arc<IdentityStore>,
    pub(super) network: Arc<Network>,
    pub(super) log: Log,
    pub(super) heartbeats: HeartbeatListener,
    pub(super) threads: LogThreads,
    pub(super) server: Server,
    pub(super) ignored_step: Option<IgnoredStep>,
    pub(super) last_run: Option<LastRun>,
}

/// Loads the identity, opens the log, and starts receiving heartbeats and raft messages.
pub(super) async fn prepare(config: &Config, ports: &Ports) -> Result<Prepared, StartError> {
    let file = IdentityFile::new(Arc::clone(&ports.identity_disk));
    let identity = identify(config, ports, &file)?;
    let identity_store = IdentityStore::new(file, identity);
    let identity = identity_store.change(|identity| {
        identity.incarnation += 1;
        identity.clone()
    })?;
    let (log, threads) = open_log(config, ports, identity.node).await?;
    identity_store.change(|identity| identity.log_used = true)?;
    config
        .startup
        .progress
        .wait_for("connecting to the bus".to_owned());
    let own = Process {
        incarnation: identity.incarnation,
        number: ports.entropy.number(),
    };
    let network = connect(config, ports, &log, identity.node, own).await?;
    let silent_after = Duration::from_millis(config.cluster_limits.silent_ms);
    let clock = Arc::clone(&ports.clock);
    let time = NodeTime::new(clock, identity.node, silent_after);
    let ignored_step = IgnoredStep::load(&*ports.identity_disk);
    time.start_over(ignored_step);
    if let Some(clock) = &config.test_clock {
        time.use_test_clock(Arc::clone(clock));
    }
    let marks = Arc::clone(&network.flush_marks);
    let compare = move |report: &Report, flushes: Option<&Flushes>| marks.compare(report, flushes);
    let heartbeats = heartbeat::listen(&network.endpoint, silent_after, time, own, compare).await?;
    // From here on, a running member's report supplies the cluster's time. No group is open yet.
    if let Some(cluster) = identity.cluster {
        heartbeats.board.set_cluster(cluster);
    }
    let last_run = LastRun::load(&*ports.identity_disk);
    if let Some(last_run) = last_run {
        let (days_max, progress) = (config.downtime_max_days, &config.startup.progress);
        let time = heartbeats.board.time();
        last_run
            .await_plausible_clock(time, ignored_step, days_max, progress)
            .await;
    }
    if identity.cluster.is_some() && config.discovery != Discovery::Alone {
        let limits = &config.cluster_limits;
        network.flush_marks.listen_for(Duration::from_millis(
            limits.report_ms + 2 * limits.hello_ms,
        ));
    }
    let server = server::serve(&network).await?;
    Ok(Prepared {
        identity_store,
        network,
        log,
        threads,
        heartbeats,
        server,
        ignored_step,
        last_run,
    })
}

async fn open_log(
    config: &Config,
    ports: &Ports,
    node: NodeId,
) -> Result<(Log, LogThreads), StartError> {
    let log_config = LogConfig {
        node,
        stamp: ports.clock.unix_ms(),
        limits: config.log_limits.clone(),
        cipher: ports.cipher.clone(),
    };
    let disk = Arc::clone(&ports.log_disk);
    // Opening reads the whole log, so it must not block a thread of the async runtime.
    let apply = Arc::clone(&ports.apply);
    let opened = blocking::run(move || apply.start_log(disk, log_config)).await;
    Ok(opened.map_err(|error| StartError::System(error.to_string()))??)
}

/// Opens the payload store and creates the raft network, which does not receive anything yet.
async fn connect(
    config: &Config,
    ports: &Ports,
    log: &Log,
    local: NodeId,
    own: Process,
) -> Result<Arc<Network>, StartError> {
    let mut timing = config.timing.network.clone();
    // A higher threshold than the log's would refuse work while the node reports free space.
    let reserve = config.log_limits.free_bytes_reserve;
    timing.spool_free_bytes_min = timing.spool_free_bytes_min.max(reserve);
    let spool_disk = Arc::clone(&ports.spool_disk);
    spool::sweep(&*spool_disk).map_err(IdentityError::Io)?;
    let disk = Arc::clone(&ports.payload_disk);
    let limits = config.payload_limits.clone();
    let cipher = ports.cipher.clone();
    let payloads = blocking::run(move || PayloadStore::open(disk, reserve, limits, cipher)).await;
    let payloads = payloads.and_then(|opened| opened).map_err(|error| {
        StartError::System(format!("cannot open the payload directory: {error}"))
    })?;
    let endpoint = Arc::new(Endpoint {
        local,
        subjects: Subjects::new(&config.cluster),
        buses: ports.buses.clone(),
    });
    join::check_no_duplicate(&endpoint).await?;
    let payloads = Payloads {
        store: payloads,
        endpoint: Arc::clone(&endpoint),
    };
    let (disk, stores) = (Arc::clone(&ports.identity_disk), Arc::clone(&ports.stores));
    let repairs =
        Arc::new(Repairs::open(Arc::clone(&disk), stores, local).map_err(IdentityError::Io)?);
    let marks = FlushMarks::open(disk, log.clone(), Arc::clone(&repairs), local, own.number).await;
    Ok(Network::new(
        endpoint,
        timing,
        spool_disk,
        ports.cipher.clone(),
        Arc::new(payloads),
        repairs,
        marks,
    ))
}

/// Returns the stored identity, or a new one if the node is new, its log was lost, or its cluster dissolved.
fn identify(config: &Config, ports: &Ports, file: &IdentityFile) -> Result<Identity, StartError> {
    let Some(identity) = file.load()? else {
        return Ok(Identity::fresh(&*ports.entropy));
    };
    let files = ports.log_disk.list().map_err(IdentityError::Io)?;
    if identity.is_unattached() {
        for name in files {
            ports.log_disk.remove(&name).map_err(IdentityError::Io)?;
        }
        ports.log_disk.sync_directory().map_err(IdentityError::Io)?;
        Incarnations::clear(&*ports.identity_disk).map_err(IdentityError::Io)?;
        return join_as_new_node(ports);
    }
    if !identity.log_used || !files.is_empty() {
        return Ok(identity);
    }
    if config.discovery == Discovery::Alone {
        return Err(StartError::LogLost {
            node: identity.node,
        });
    }
    tracing::error!(
        node = identity.node,
        "this node's log is missing; it joins as a new node and never votes under its old id again"
    );
    join_as_new_node(ports)
}

/// Removes the state that belonged to a lost log, and creates an identity that can only join an existing cluster.
fn join_as_new_node(ports: &Ports) -> Result<Identity, StartError> {
    for group in ports.stores.groups().map_err(|error| store_error(&error))? {
        ports
            .stores
            .remove(group)
            .map_err(|error| store_error(&error))?;
    }
    let mut fresh = Identity::fresh(&*ports.entropy);
    fresh.only_joins = true;
    Ok(fresh)
}

fn store_error(error: &cluster::store::StoreError) -> StartError {
    StartError::System(error.to_string())
}

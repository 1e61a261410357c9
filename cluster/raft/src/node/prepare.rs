//! What a node has before it looks for its cluster: its identity, its log, and its way to the others. The start comes
//! after it. Guarantees: the log is never used under an id that voted with another; nobody is heard before another
//! process under this node's id was ruled out. Left to others: the cluster (`membership`).

use std::sync::Arc;
use std::time::Duration;

use transport::Subjects;

use super::config::Config;
use super::error::StartError;
use super::ports::Ports;
use crate::clock::NodeTime;
use crate::heartbeat::{self, Listening, Process};
use crate::log::{Log, LogConfig, LogThreads};
use crate::membership::discovery::Discovery;
use crate::membership::join;
use crate::payloads::{PayloadStore, Payloads};
use crate::ports::blocking;
use crate::records::identity::{Identity, IdentityError, IdentityFile, Keeper};
use crate::records::incarnations::Incarnations;
use crate::replication::Network;
use crate::replication::repairs::Repairs;
use crate::replication::server::{self, Server};
use crate::rpc::Endpoint;
use crate::state_machine::spool;
use crate::types::NodeId;

/// What a start has before it has a cluster.
pub(super) struct Prepared {
    pub(super) keeper: Arc<Keeper>,
    pub(super) network: Arc<Network>,
    pub(super) log: Log,
    pub(super) listening: Listening,
    pub(super) threads: LogThreads,
    pub(super) server: Server,
}

/// Reads who this node is, opens its log, and listens.
pub(super) async fn prepare(config: &Config, ports: &Ports) -> Result<Prepared, StartError> {
    let file = IdentityFile::new(Arc::clone(&ports.identity_disk));
    let identity = identify(config, ports, &file)?;
    let keeper = Keeper::new(file, identity);
    let identity = keeper.change(|identity| {
        identity.incarnation += 1;
        identity.clone()
    })?;
    let log_config = LogConfig {
        node: identity.node,
        stamp: ports.clock.unix_ms(),
        limits: config.log_limits.clone(),
    };
    let disk = Arc::clone(&ports.log_disk);
    // Reads the whole log, so it must not run on a thread of the runtime.
    let apply = Arc::clone(&ports.apply);
    let opened = blocking::run(move || apply.start_log(disk, log_config)).await;
    let (log, threads) = opened.map_err(|error| StartError::System(error.to_string()))??;
    keeper.change(|identity| identity.log_used = true)?;
    let network = connect(config, ports, identity.node).await?;
    let silent_after = Duration::from_millis(config.cluster_limits.silent_ms);
    let clock = Arc::clone(&ports.clock);
    let time = NodeTime::new(clock, identity.node, silent_after);
    let own = Process {
        incarnation: identity.incarnation,
        number: ports.entropy.number(),
    };
    let listening = heartbeat::listen(&network.endpoint, silent_after, time, own).await?;
    let server = server::serve(&network).await?;
    Ok(Prepared {
        keeper,
        network,
        log,
        threads,
        listening,
        server,
    })
}

/// This node's way to the others, with the payloads beside its log. Nothing is received yet.
async fn connect(
    config: &Config,
    ports: &Ports,
    local: NodeId,
) -> Result<Arc<Network>, StartError> {
    let mut timing = config.timing.network.clone();
    let reserve = config.log_limits.free_bytes_reserve.saturating_mul(2);
    timing.spool_free_bytes_min = timing.spool_free_bytes_min.max(reserve);
    let spool_disk = Arc::clone(&ports.spool_disk);
    spool::sweep(&*spool_disk).map_err(IdentityError::Io)?;
    let (disk, reserve) = (Arc::clone(&ports.payload_disk), timing.spool_free_bytes_min);
    let limits = config.payload_limits.clone();
    let payloads = blocking::run(move || PayloadStore::open(disk, reserve, limits)).await;
    let payloads = payloads
        .and_then(|opened| opened)
        .map_err(|error| StartError::System(format!("the folder of payloads: {error}")))?;
    let endpoint = Arc::new(Endpoint {
        local,
        subjects: Subjects::new(&config.cluster),
        buses: ports.buses.clone(),
    });
    join::refuse_twin(&endpoint).await?;
    let payloads = Payloads {
        store: payloads,
        endpoint: Arc::clone(&endpoint),
    };
    let (disk, stores) = (Arc::clone(&ports.identity_disk), Arc::clone(&ports.stores));
    let repairs = Repairs::open(disk, stores, local).map_err(IdentityError::Io)?;
    Ok(Network::new(
        endpoint,
        timing,
        spool_disk,
        Arc::new(payloads),
        Arc::new(repairs),
    ))
}

/// The identity of before; a new one for a new node, and for one whose log was lost or whose cluster dissolved.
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
        "the log of this node is gone; it never votes under its old id again and joins as a new node"
    );
    join_as_new_node(ports)
}

/// Removes the state that belonged to a log that is gone, and makes an identity that never founds a cluster.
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

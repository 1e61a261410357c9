//! Assembles a node from its data directory, bus, log, stores, raft groups, gateway, HTTP server and telemetry.
//!
//! `dev`, `demo`, `node`, `bench` and the tests all start this node; only the `Config` and the bus differ.

use std::fs::File;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use axum::http::Uri;
use axum::http::uri::Scheme;
use cluster::store::Cipher;
use cluster_raft::leadership::{ConsoleSink, ProgramSpanSink};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::node::startup::Startup;
use cluster_raft::ports::disk::FileDisk;
use cluster_raft::ports::{SystemClock, SystemEntropy};
use cluster_raft::rpc::Buses;
use cluster_raft::state_machine::apply_threads::ThreadPool;
use cluster_raft::state_machine::body_pools::BodyPools;
use cluster_raft::status::ProblemSource;
use cluster_raft::types::NodeInfo;
use cluster_raft::{Config as GroupsConfig, Groups, Ports};
use cluster_store::{DiskSettings, DiskStores};
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use transport::{Bus, ClusterName, NoSpans, NodeId};
use transport_memory::MemoryNetwork;

use crate::access::{Access, AllowList, RefusalLog};
use crate::administration::{balance_quotas, maintain_member};
use crate::backups::{ScheduledBackups, run_backups};
use crate::config::{Config, EMBEDDED};
use crate::credentials::{WatchedClient, record_credentials};
use crate::data_directory::{lock, subdirectory};
use crate::data_key::NodeKey;
use crate::deployment::{collect_programs, complete_rollouts, continue_declared_writes};
use crate::gateway::{Gateway, GatewayLimits, serve_bus, serve_queries};
use crate::http::{
    Components, Context, Encryption, Hosts, RequestLatencies, Server, SharedState, Trust,
    is_loopback_name,
};
use crate::jobs::run_jobs;
use crate::outgoing::{EgressPolicy, OutgoingClient};
use crate::plain_http;
use crate::program_cache::ProgramCache;
use crate::restore;
use crate::subscriptions::{ReaderTiming, serve_subscriptions};
use crate::telemetry::{self, ConsoleExport, OtlpSink};
use crate::test_clock::StoredClock;

/// The time limit for transferring leadership at shutdown.
const LEAVE_DEADLINE: Duration = Duration::from_secs(8);
/// The smallest payload limit that a bus may have. Nodes send messages of up to this size and cannot split them.
pub const BUS_BYTES_MIN: usize = 1 << 20;

/// A running node.
pub struct Node {
    /// The components that carry out requests.
    pub components: Components,
    /// The address of the HTTP server.
    pub http: SocketAddr,
    /// The URL of the HTTP server, with `https` if it has a certificate.
    pub url: String,
    /// The rules and the secrets of outgoing requests.
    pub egress: Arc<EgressPolicy>,
    groups: Groups,
    server: Server,
    /// The background tasks, which end with the node.
    tasks: [JoinHandle<()>; 12],
    /// The task that ends by itself once `leaving` is set.
    subscriptions: JoinHandle<()>,
    sink: Option<Arc<OtlpSink>>,
    console: Option<Arc<ConsoleExport>>,
    leaving: watch::Sender<bool>,
    is_held: watch::Sender<bool>,
    shutdown_grace: Duration,
    // Held for the node's lifetime, because two nodes in one data directory would corrupt the log.
    _lock: File,
}

impl Node {
    /// Starts a node and waits until it has joined its cluster. `/healthz` and `/readyz` are served in the meantime.
    ///
    /// # Errors
    /// If the data directory, the HTTP address or the bus is unusable, or the log is damaged.
    pub fn start(config: &Config, buses: Buses) -> BoxFuture<'_, anyhow::Result<Node>> {
        Box::pin(Node::compose(config, buses))
    }

    async fn compose(config: &Config, buses: Buses) -> anyhow::Result<Node> {
        let lock = lock(&config.data)?;
        restore::check_finished(&config.data)?;
        let listener = TcpListener::bind(&config.http).await;
        let listener = listener.map_err(|error| bind_error(&config.http, error))?;
        let http = listener.local_addr()?;
        let sink = OtlpSink::start(config.otlp.as_deref(), config.spans)?.map(Arc::new);
        let console =
            ConsoleExport::start(config.console_logs, config.otlp.as_deref())?.map(Arc::new);
        let (leaving, left) = watch::channel(false);
        let context = http_context(config, http, left, sink.as_deref(), console.as_deref())?;
        let (served, startup) = (Arc::clone(&context.components), context.startup.clone());
        let (egress, is_held) = (Arc::clone(&context.egress), context.is_held.clone());
        let problems = context.problem_source(&config.data.join("state"));
        let (statuses, timing) = (Arc::clone(&context.subscriptions), reader_timing(config));
        let left = leaving.subscribe();
        let (backups, lacks_consent) = (context.backups.clone(), context.has_plain_tokens);
        let test_clock = context.test_clock.as_ref().map(|it| Arc::clone(&it.clock));
        let (bodies, access) = (context.bodies.clone(), context.access.clone());
        let cipher = Cipher::new(Arc::<NodeKey>::clone(&context.data_key));
        let server = Server::start(listener, context)?;
        let bus = Arc::clone(&buses.traffic);
        let client = client(config, http, &egress, &bodies);
        let mut settings = groups_config(config, http)?;
        let (ports, engine) = ports(config, buses, client, cipher, sink.clone(), &settings)?;
        (settings.startup, settings.test_clock, settings.bodies) = (startup, test_clock, bodies);
        settings.console = console.clone().map(|it| it as Arc<dyn ConsoleSink>);
        settings.program_spans = sink.clone().map(|it| it as Arc<dyn ProgramSpanSink>);
        plain_http::note_compliance(config, lacks_consent)?;
        let groups = Groups::start(settings, ports).await?;
        identify(&groups, &config.name, sink.as_deref(), console.as_deref());
        groups.set_problem_source(with_refusals(problems, Arc::clone(&egress)));
        follow_cluster(access.as_deref(), &groups);
        check_bus(&*bus)?;
        let gateway = start_gateway(config, &groups, bus, sink.clone(), engine, &egress)?;
        let bus_gateway = serve_bus(&gateway).await?;
        let components = Components::new(&gateway);
        served.get_or_init(|| components.clone());
        Ok(Node {
            tasks: [
                bus_gateway,
                crate::known_secrets::follow(groups.system()),
                crate::gateway::hide_stand_ins(&gateway),
                record_credentials(&gateway, &egress),
                balance_quotas(&components.administration),
                run_jobs(&components.jobs),
                collect_programs(&components.deployment),
                complete_rollouts(&components.deployment),
                continue_declared_writes(&gateway),
                maintain_member(&components.administration, config),
                run_backups(backups, &gateway),
                crate::gateway::watch_deadlocks(&gateway),
            ],
            subscriptions: serve_subscriptions(&gateway, &egress, statuses, timing, left),
            components,
            egress,
            http,
            url: format!("{}://{http}", scheme(config)),
            groups,
            server,
            sink,
            console,
            leaving,
            is_held,
            shutdown_grace: Duration::from_secs(config.shutdown_grace_seconds.into()),
            _lock: lock,
        })
    }

    /// Serves the requests that [`Config::holds_requests`] has delayed, and all later ones.
    pub fn release_requests(&self) {
        self.is_held.send_replace(false);
    }

    /// Transfers leadership, finishes in-flight requests and stops.
    pub async fn stop(mut self) {
        self.leaving.send_replace(true);
        // The last messages of a subject need this node's groups. After a timeout, the next reader reports the gap.
        let started = tokio::time::Instant::now();
        let deadline = readers_deadline(self.shutdown_grace);
        let _ = tokio::time::timeout(deadline, &mut self.subscriptions).await;
        self.subscriptions.abort();
        let borrowed = started.elapsed().saturating_sub(LEAVE_DEADLINE);
        let grace = self.shutdown_grace.saturating_sub(borrowed);
        self.tasks.iter().for_each(JoinHandle::abort);
        let stopping = self.groups.shutdown_within(grace);
        let stopped = tokio::time::timeout(LEAVE_DEADLINE + grace, stopping).await;
        self.server.stop().await;
        match stopped {
            Ok(stopped) => stopped.finish_requests().await,
            Err(_) => tracing::warn!(
                "leadership transfer timed out; the remaining nodes will hold an election"
            ),
        }
        if let Some(sink) = &self.sink {
            sink.close().await;
        }
        if let Some(console) = &self.console {
            console.close().await;
        }
    }

    /// Waits for a fatal error and returns its description.
    pub async fn failed(&self) -> String {
        self.groups.failed().await
    }

    /// Stops immediately without notifying other nodes, like a killed process.
    pub async fn crash(self) {
        self.groups.abort();
        self.subscriptions.abort();
        self.tasks.iter().for_each(JoinHandle::abort);
        self.server.abort().await;
    }
}

/// Creates the gateway, and lets it answer the queries of other nodes.
fn start_gateway(
    config: &Config,
    groups: &Groups,
    bus: Arc<dyn Bus>,
    spans: Option<Arc<OtlpSink>>,
    engine: Arc<ProgramCache>,
    egress: &Arc<EgressPolicy>,
) -> anyhow::Result<Arc<Gateway>> {
    let of_turns = config.turn_limits()?.unwrap_or_default();
    let limits = gateway_limits(config);
    let (raft, policy) = (groups.clone(), Arc::clone(egress));
    let gateway = Gateway::new(raft, bus, spans, limits, of_turns, engine, policy).into();
    serve_queries(&gateway);
    Ok(gateway)
}

fn follow_cluster(access: Option<&Access>, groups: &Groups) {
    if let Some(access) = access {
        access.follow(groups);
    }
}

/// Tells the exporters what is known only once the node has joined its cluster.
fn identify(groups: &Groups, name: &str, sink: Option<&OtlpSink>, console: Option<&ConsoleExport>) {
    let resource = || telemetry::resource(NodeId(groups.local()), name);
    if let Some(sink) = sink {
        sink.select_for(&groups.system_state());
        sink.identify(resource());
    }
    if let Some(console) = console {
        console.identify(resource());
    }
}

fn bind_error(http: &str, error: std::io::Error) -> anyhow::Error {
    let context = match error.kind() {
        ErrorKind::AddrInUse => {
            format!(
                "address `{http}` is already in use; stop the other process or choose another address with --http"
            )
        }
        _ => format!(
            "cannot listen for HTTP on `{http}`; expected HOST:PORT, such as 127.0.0.1:7070"
        ),
    };
    anyhow::Error::new(error).context(context)
}

/// Loads the access rules. Without rules, fails if the address is not loopback and the `open` setting is off.
fn access(config: &Config, http: SocketAddr) -> anyhow::Result<Option<Arc<Access>>> {
    if let Some(directory) = &config.secrets {
        return Access::open(directory).map(Some);
    }
    if http.ip().is_loopback() && !config.open {
        refuse_plain_tunnel(config.public_url.as_deref())?;
        return Ok(None);
    }
    if !config.open {
        bail!(
            "E-open: {http} is reachable from other machines, but no access rules are configured; create them \
             with `troupe secrets new DIR --admin NAME` and pass --secrets DIR, or pass --open to allow all \
             requests"
        );
    }
    tracing::warn!(%http, "this node is unsecured: every client that can reach it has full access");
    Ok(None)
}

/// An unsecured node does not speak TLS, so a tunnel that only passes bytes has an `http` address. Through it, anyone
/// could send the very request that a local client sends.
fn refuse_plain_tunnel(public_url: Option<&str>) -> anyhow::Result<()> {
    let Some(url) = public_url else {
        return Ok(());
    };
    let uri: Uri = url
        .parse()
        .with_context(|| format!("public_url = `{url}`"))?;
    if uri.scheme() == Some(&Scheme::HTTP) && !uri.host().is_some_and(is_loopback_name) {
        bail!(
            "E-open: the clients of `{url}` could pass for local ones, and no access rules are configured; use a \
             tunnel with an https address, or create access rules with `troupe secrets new DIR --admin NAME` and \
             pass --secrets DIR"
        );
    }
    Ok(())
}

fn trust(config: &Config) -> Trust {
    if config.secrets.is_some() {
        Trust::Nobody
    } else if config.open {
        Trust::Everybody
    } else {
        Trust::LocalClients {
            listen_address: config.http.as_str().into(),
        }
    }
}

fn http_context(
    config: &Config,
    http: SocketAddr,
    leaving: watch::Receiver<bool>,
    sink: Option<&OtlpSink>,
    console: Option<&ConsoleExport>,
) -> anyhow::Result<Context> {
    let (access, allowed) = (access(config, http)?, AllowList::new(&config.http_allow)?);
    Ok(Arc::new(SharedState {
        cluster: config.cluster.clone(),
        startup: Startup::default(),
        components: Arc::default(),
        subscriptions: Arc::default(),
        leaving,
        spans: sink.map(OtlpSink::counts),
        console_logs: console.and_then(ConsoleExport::counts),
        request_latencies: RequestLatencies::default(),
        console: config.console,
        trace_url: config.trace_url.clone(),
        was_redundant: Arc::default(),
        responses: Arc::default(),
        data: config.data.as_path().into(),
        backups: config
            .backup_policy()?
            .map(ScheduledBackups::new)
            .transpose()?,
        test_clock: match config.test_clock {
            Some(mode) => Some(Arc::new(StoredClock::open(mode, &config.data)?)),
            None => crate::test_clock::require_real_time(&config.data).map(|()| None)?,
        },
        bodies: BodyPools::within(usize::try_from(config.worker_memory_mib << 20)?),
        hosts: Hosts::new(&config.http_hosts, config.public_url.as_deref(), http),
        trust: trust(config),
        data_key: NodeKey::open(&config.data, config.secrets.as_deref())?,
        has_undecided_backup: Arc::default(),
        has_plain_tokens: plain_http::check(config, http)?,
        egress: Arc::new(EgressPolicy::new(allowed, access.clone())),
        refused_webhooks: RefusalLog::default(),
        is_held: watch::Sender::new(config.holds_requests),
        encryption: config
            .secrets
            .as_deref()
            .map(|directory| Encryption::open(directory, access.clone()))
            .transpose()?,
        access,
    }))
}

/// Returns the ports of the raft groups, and their engine, which the gateway shares.
fn ports(
    config: &Config,
    buses: Buses,
    client: WatchedClient,
    cipher: Cipher,
    sink: Option<Arc<OtlpSink>>,
    settings: &GroupsConfig,
) -> anyhow::Result<(Ports, Arc<ProgramCache>)> {
    let folder = |name: &str| subdirectory(&config.data, name);
    let stores = DiskSettings {
        cache_bytes: config.store_cache_mib << 20,
        // The stores must free space before the node has to refuse work.
        reserve_bytes: (config.disk_reserve_mib << 20).saturating_mul(2),
        cipher: cipher.clone(),
        ..DiskSettings::default()
    };
    // Only a clustered node can restore damaged state from its peers.
    let stores = if config.bus == EMBEDDED {
        DiskStores::open(&folder("state")?, stores)?
    } else {
        DiskStores::open_or_replace(&folder("state")?, stores)?
    };
    let engine = Arc::new(ProgramCache::default());
    let ports = Ports {
        buses,
        clock: Arc::new(SystemClock),
        entropy: Arc::new(SystemEntropy),
        identity_disk: Arc::new(FileDisk::open(&folder("identity")?)?),
        log_disk: Arc::new(
            FileDisk::open(&folder("log")?)?
                .with_flush_histogram(settings.latencies.flushes.clone()),
        ),
        spool_disk: Arc::new(FileDisk::open(&folder("received")?)?),
        payload_disk: Arc::new(FileDisk::open(&folder("payloads")?)?),
        cipher,
        stores: Arc::new(stores),
        engine: Arc::<ProgramCache>::clone(&engine),
        apply: ThreadPool::start(cores())?,
        bus_permissions: Arc::<EgressPolicy>::clone(&client.egress),
        http: Arc::new(client),
        spans: match sink {
            Some(sink) => sink,
            None => Arc::new(NoSpans),
        },
    };
    Ok((ports, engine))
}

fn client(
    config: &Config,
    http: SocketAddr,
    egress: &Arc<EgressPolicy>,
    bodies: &BodyPools,
) -> WatchedClient {
    let public_url = config.public_url.clone();
    let public_url = public_url.unwrap_or_else(|| advertised(config, http));
    let is_trusting = matches!(trust(config), Trust::LocalClients { .. });
    let client = OutgoingClient::new(Arc::clone(egress), public_url)
        .with_response_pool(bodies.responses.clone())
        .with_trusting_port(is_trusting.then_some(http.port()));
    WatchedClient {
        client,
        egress: Arc::clone(egress),
    }
}

/// Adds the outgoing requests that `policy` has refused to the node's problems.
fn with_refusals(problems: ProblemSource, policy: Arc<EgressPolicy>) -> ProblemSource {
    Box::new(move || [problems(), policy.refused.problems()].concat())
}

/// Returns how long a stop waits for the readers of subjects. They may borrow half of the grace, so that the whole stop takes no
/// longer, and requests keep the other half.
fn readers_deadline(shutdown_grace: Duration) -> Duration {
    LEAVE_DEADLINE + shutdown_grace / 2
}

fn reader_timing(config: &Config) -> ReaderTiming {
    let shutdown_grace = Duration::from_secs(config.shutdown_grace_seconds.into());
    ReaderTiming {
        round_trip: Duration::from_millis(config.round_trip_ms),
        stop_deadline: readers_deadline(shutdown_grace),
    }
}

fn groups_config(config: &Config, http: SocketAddr) -> anyhow::Result<GroupsConfig> {
    let info = NodeInfo {
        name: config.name.clone(),
        http: advertised(config, http),
    };
    let discovery = if config.bus == EMBEDDED && config.expect == 1 {
        Discovery::Alone
    } else {
        Discovery::Expect(usize::try_from(config.expect)?)
    };
    let mut groups = GroupsConfig::new(ClusterName::new(&config.cluster)?, info, discovery);
    groups.founding.shard_count = config.shards;
    groups.founding.groups = config.groups;
    groups.hold_upgrade = config.hold_upgrade;
    groups.downtime_max_days = config.downtime_max_days;
    let split_after_ms = config.split_after_ms()?;
    groups.cluster_limits.split_after_ms = split_after_ms;
    groups.driver_limits.split_cores = split_after_ms.map_or(0, |_| cores());
    groups.recover_system = config.recover_system;
    groups.quarantine.clone_from(&config.quarantine);
    groups.log_limits.free_bytes_reserve = config.disk_reserve_mib << 20;
    groups.memory_limits.unflushed_bytes_max = config.unflushed_mib << 20;
    groups.set_round_trip(config.round_trip_ms);
    groups.timing.network.snapshot_bytes_per_second = config.snapshot_mib_per_second << 20;
    groups.memory_limits.worker_bytes_max = usize::try_from(config.worker_memory_mib << 20)?;
    groups.driver_limits.history_bytes_max = config.history_mib << 20;
    groups.driver_limits.http_long_requests_per_host = config.http_requests_per_host as usize;
    groups.driver_limits.turn = config.turn_limits()?;
    Ok(groups)
}

/// Returns the number of cores that this process may use, within its affinity mask and CPU quota.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Rejects a bus whose maximum payload is too small. The limit is known only once the bus has connected.
fn check_bus(bus: &dyn Bus) -> anyhow::Result<()> {
    let max = bus.max_payload();
    if (1..BUS_BYTES_MIN).contains(&max) {
        bail!(
            "the bus limits messages to {} KiB, but nodes exchange up to {} KiB regardless of the size of client \
             messages; set `max_payload: 1MB` in the NATS server's configuration",
            max >> 10,
            BUS_BYTES_MIN >> 10
        );
    }
    Ok(())
}

fn gateway_limits(config: &Config) -> GatewayLimits {
    GatewayLimits {
        requests_max: config.requests_max as usize,
        waiting_max: config.requests_waiting_max as usize,
        budget_max: config.budget_max,
        message_bytes_max: (config.message_kib_max as usize) << 10,
    }
}

/// Returns the URL advertised to others. It uses the node's name if the server listens on all interfaces.
fn advertised(config: &Config, http: SocketAddr) -> String {
    let scheme = scheme(config);
    if http.ip().is_unspecified() {
        return format!("{scheme}://{}:{}", config.name, http.port());
    }
    format!("{scheme}://{http}")
}

fn scheme(config: &Config) -> &'static str {
    if config.secrets.as_deref().is_some_and(Encryption::is_in) {
        "https"
    } else {
        "http"
    }
}

/// Returns the in-process buses of a single node.
#[must_use]
pub fn embedded_buses() -> Buses {
    let bus: Arc<dyn Bus> = Arc::new(MemoryNetwork::default().bus(NodeId(1)));
    Buses::shared(bus)
}

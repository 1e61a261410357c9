//! Runs the cluster under test: child processes of this binary and, for several nodes, a NATS server.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use api::{ClusterView, DeployRequest, DeployResponse, MigrateRequest, MigratedView, SourceFile};
use bytes::Bytes;
use hyper::Method;
use namespaces::Network;
use tempfile::TempDir;

use super::process::{Nats, Process, free_port};
use super::workers::{Model, Script};
use crate::arguments::BenchArguments;
use crate::layout::Layout;
use crate::traffic::{Client, Connection};

/// The timeout for nodes to become ready. It suffices to load a million instances.
const READY_WITHIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// How long leaders and replicas must stay in place for a cluster to count as settled.
const SETTLED_FOR: Duration = Duration::from_secs(1);
const SETTLED_WITHIN: Duration = Duration::from_secs(120);
/// The number of the simulated machine (network namespace) that runs NATS. The nodes run on machines 1, 2, ….
const BUS_MACHINE: u8 = 0;
/// The URL path of the counter that is incremented once at startup to check that the cluster works.
pub(super) const FIRST: &str = "/v1/workers/Counter/instances/first";

/// The configuration of the cluster.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub model: Model,
    pub nodes: u32,
    pub shards: u32,
    /// The number of raft groups, or `None` for the nodes' default.
    pub groups: Option<u32>,
    /// The binary of the nodes, or `None` for this one.
    pub binary: Option<PathBuf>,
    /// Whether nodes use direct connections.
    pub direct: bool,
    /// Whether the bus and each node run in their own network namespace.
    pub uses_namespaces: bool,
    pub secrets: Option<PathBuf>,
    /// The NATS server binary, or `None` to search `PATH`.
    pub nats: Option<PathBuf>,
    /// The parent of the data directories, or `None` for the temporary directory.
    pub data: Option<PathBuf>,
}

impl Settings {
    pub(super) fn new(arguments: &BenchArguments, nodes: u32) -> Settings {
        Settings {
            model: arguments.model(),
            nodes,
            shards: arguments.shards,
            groups: arguments.groups,
            binary: arguments.node_binary.clone(),
            direct: arguments.direct && nodes > 1,
            uses_namespaces: false,
            secrets: arguments.secrets.clone(),
            nats: arguments.nats.clone(),
            data: arguments.data.clone(),
        }
    }

    /// Returns the number of nodes that create the cluster. The others join it.
    const fn founders(&self) -> u32 {
        match self.nodes {
            0..=2 => 1,
            3..=4 => 3,
            _ => 5,
        }
    }

    /// Returns the number of groups into which a cluster of this size would split after some minutes, if that is more
    /// than its founders create.
    fn eventual_groups(&self) -> Option<u32> {
        (self.nodes >= 8).then(|| self.shards.min(1 << self.nodes.ilog2()))
    }
}

/// A running cluster.
pub(super) struct Servers {
    pub settings: Settings,
    nodes: Vec<Process>,
    nats: Option<Nats>,
    /// The HTTP addresses of the nodes.
    pub addresses: Vec<SocketAddr>,
    /// The number of raft groups with which the cluster started.
    pub groups: u32,
    /// The time from starting the node processes until the first counter increment was acknowledged.
    pub first_add_after: Duration,
    directory: TempDir,
    // Declared last, so that the network is removed after the processes that run in it have been killed.
    network: Option<Network>,
}

impl Servers {
    /// Starts the cluster, deploys the counter script, and increments a counter to check that the cluster works.
    pub(super) async fn start(settings: &Settings) -> anyhow::Result<Servers> {
        let directory = match &settings.data {
            Some(data) => tempfile::tempdir_in(data)
                .with_context(|| format!("cannot create a directory in `{}`", data.display()))?,
            None => tempfile::tempdir().context("cannot create a temporary directory")?,
        };
        let network = if settings.uses_namespaces {
            Some(make_network(settings.nodes)?)
        } else {
            None
        };
        let nats = match settings.nodes {
            1 => None,
            _ => Some(Nats::start(
                settings.nats.as_deref(),
                host(network.as_ref(), BUS_MACHINE),
                network.as_ref().map(|network| (network, BUS_MACHINE)),
            )?),
        };
        let mut servers = Servers {
            settings: settings.clone(),
            nodes: Vec::new(),
            nats,
            addresses: Vec::new(),
            groups: 0,
            first_add_after: Duration::ZERO,
            directory,
            network,
        };
        for index in 0..settings.nodes as usize {
            let host = host(servers.network.as_ref(), machine(index));
            let address = SocketAddr::from((host, free_port()?));
            servers.addresses.push(address);
        }
        let start = Instant::now();
        for count in [settings.founders(), settings.nodes] {
            while servers.nodes.len() < count as usize {
                servers.nodes.push(servers.spawn(servers.nodes.len())?);
            }
            servers.wait_until_ready().await?;
        }
        servers.deploy(&[settings.model.scripts().counter]).await?;
        servers.first_add(0).await?;
        servers.first_add_after = start.elapsed();
        if settings.nodes > settings.founders() {
            servers.settled().await?;
        }
        servers.groups = u32::try_from(servers.layout().await?.leaders().len())?;
        Ok(servers)
    }

    /// Starts a node on its assigned data directory and address.
    fn spawn(&self, index: usize) -> anyhow::Result<Process> {
        let name = Servers::name(index);
        let data = self.data(index);
        let bus = self.nats.as_ref().map_or("embedded", |nats| &nats.url);
        let binary = self.settings.binary.clone();
        let binary = binary.map_or_else(std::env::current_exe, Ok)?;
        let mut command = Command::new(&binary);
        command
            .args(["node", "--cluster", "bench", "--bus", bus])
            .args(["--name", &name])
            .args(["--expect", &self.settings.founders().to_string()])
            .args(["--shards", &self.settings.shards.to_string()])
            .args(["--http", &self.addresses[index].to_string()])
            .arg("--data")
            .arg(data)
            .env("TROUPE_LOG", "error,openraft=off,async_nats=off");
        match &self.settings.secrets {
            Some(directory) => command.arg("--secrets").arg(directory),
            None => command.arg("--open"),
        };
        // Earlier releases reject the option, but ignore the variable.
        if let Some(groups) = self.settings.groups {
            command.args(["--groups", &groups.to_string()]);
        } else if let Some(groups) = self.settings.eventual_groups() {
            command.env("TROUPE_GROUPS", groups.to_string());
        }
        if self.settings.direct {
            let direct = SocketAddr::from((self.addresses[index].ip(), 0));
            command.args(["--direct", &direct.to_string()]);
        }
        let mut command = match &self.network {
            Some(network) => network.inside(machine(index), &command),
            None => command,
        };
        Process::start(&mut command)
            .with_context(|| format!("cannot start a node from `{}`", binary.display()))
    }

    pub(super) fn data(&self, index: usize) -> PathBuf {
        self.directory.path().join(Servers::name(index))
    }

    pub(super) fn name(index: usize) -> String {
        format!("node-{}", index + 1)
    }

    /// Kills a node with `SIGKILL`.
    pub(super) fn kill(&mut self, index: usize) -> anyhow::Result<()> {
        self.nodes[index].kill()
    }

    pub(super) fn signal(&self, index: usize, signal: libc::c_int) -> anyhow::Result<()> {
        self.nodes[index].signal(signal)
    }

    /// Cuts or heals a node's links to the bus and the other nodes, for outgoing (`out`) and incoming (`back`) packets.
    /// Clients can always reach the node.
    pub(super) fn cut_off(
        &self,
        index: usize,
        (out, back): (bool, bool),
        cut: bool,
    ) -> anyhow::Result<()> {
        let network = self
            .network
            .as_ref()
            .context("the nodes do not run in network namespaces")?;
        let change = if cut { Network::cut } else { Network::heal };
        let own = machine(index);
        let others = (0..=machine(self.nodes.len() - 1)).filter(|other| *other != own);
        for other in others {
            if out {
                change(network, own, other)?;
            }
            if back {
                change(network, other, own)?;
            }
        }
        Ok(())
    }

    /// Returns the NATS server. Fails for a single node, which has none.
    pub(super) fn bus(&mut self) -> anyhow::Result<&mut Nats> {
        self.nats.as_mut().context("a single node has no bus")
    }

    /// Restarts a killed node and returns the time until it is ready.
    pub(super) async fn restart(&mut self, index: usize) -> anyhow::Result<Duration> {
        let start = Instant::now();
        self.nodes[index] = self.spawn(index)?;
        self.wait_until_ready().await?;
        Ok(start.elapsed())
    }

    async fn wait_until_ready(&mut self) -> anyhow::Result<()> {
        let deadline = Instant::now() + READY_WITHIN;
        for address in self.addresses.iter().copied().take(self.nodes.len()) {
            while !is_ready(address).await {
                if Instant::now() > deadline {
                    bail!("the node at {address} is not ready after {READY_WITHIN:?}");
                }
                for node in &mut self.nodes {
                    if let Some(status) = node.ended()? {
                        bail!("a node exited during startup: {status}");
                    }
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    pub(super) async fn deploy(&self, scripts: &[Script]) -> anyhow::Result<()> {
        let client = self.client(0).with_long_timeout();
        install(client, scripts, None).await.map(drop)
    }

    /// Deploys a script and migrates the running instances to it.
    pub(super) async fn migrate(
        &self,
        script: Script,
        within: Duration,
    ) -> anyhow::Result<Vec<MigratedView>> {
        let client = self.client(0).with_timeout(within);
        let options = MigrateRequest::default();
        let installed = install(client, &[script], Some(options)).await?;
        Ok(installed.migrated)
    }

    /// Increments the `FIRST` counter through the node `index`. No workload increments that counter.
    pub(super) async fn first_add(&self, index: usize) -> anyhow::Result<()> {
        let add = serde_json::from_str(self.settings.model.add_message())?;
        let mut client = Client::new(vec![self.addresses[index]], 0);
        let reply = client
            .post(&format!("{FIRST}/messages"), None, &add)
            .await?;
        ensure!(
            reply.status.is_success(),
            "the first add was rejected: {}",
            reply.status
        );
        Ok(())
    }

    /// Creates a client that can fail over to any node. `number` selects the node that it tries first.
    pub(super) fn client(&self, number: usize) -> Client {
        Client::new(self.addresses.clone(), number)
    }

    pub(super) async fn view(&self) -> anyhow::Result<ClusterView> {
        self.client(0).get("/v1/cluster").await
    }

    pub(super) async fn layout(&self) -> anyhow::Result<Layout> {
        self.client(0).get("/v1/cluster").await
    }

    /// Waits until leaders and replicas are spread over the nodes and have stopped moving.
    pub(super) async fn settled(&self) -> anyhow::Result<Layout> {
        let start = Instant::now();
        let (mut layout, mut since) = (self.layout().await?, start);
        while !layout.is_settled() || since.elapsed() < SETTLED_FOR {
            ensure!(
                start.elapsed() < SETTLED_WITHIN,
                "leaders and replicas have not settled after {SETTLED_WITHIN:?}"
            );
            tokio::time::sleep(SETTLED_FOR / 4).await;
            let next = self.layout().await?;
            if next != layout {
                (layout, since) = (next, Instant::now());
            }
        }
        Ok(layout)
    }

    pub(super) fn node_processes(&self) -> impl Iterator<Item = u32> + '_ {
        self.nodes.iter().map(Process::id)
    }

    /// Returns the process ids of the nodes and the NATS server.
    pub(super) fn processes(&self) -> impl Iterator<Item = u32> + '_ {
        self.node_processes().chain(self.nats.iter().map(Nats::id))
    }

    /// Returns the value of the counter `name` on each node.
    pub(super) async fn metric(&self, name: &str) -> anyhow::Result<Vec<u64>> {
        let mut values = Vec::new();
        for address in &self.addresses {
            let mut client = Client::new(vec![*address], 0);
            let reply = client
                .call(Method::GET, "/metrics", None, Bytes::new())
                .await?;
            let text = String::from_utf8_lossy(&reply.body).into_owned();
            let value = text
                .lines()
                .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
            let value = value.with_context(|| format!("the metrics lack {name}"))?;
            values.push(value.trim().parse()?);
        }
        Ok(values)
    }

    /// Stops the nodes gracefully with `SIGTERM`.
    pub(super) fn stop(mut self) -> anyhow::Result<()> {
        for node in &mut self.nodes {
            node.signal(libc::SIGTERM)?;
        }
        for node in &mut self.nodes {
            node.wait()?;
        }
        Ok(())
    }
}

async fn install(
    mut client: Client,
    scripts: &[Script],
    migrate: Option<MigrateRequest>,
) -> anyhow::Result<DeployResponse> {
    let file = |(name, source): &Script| SourceFile {
        name: (*name).to_owned(),
        source: (*source).to_owned(),
    };
    let request = DeployRequest {
        files: scripts.iter().map(file).collect(),
        migrate,
        ..DeployRequest::default()
    };
    let installed = client.post_json("/v1/programs", &request).await;
    installed.context("cannot deploy the benchmark scripts")
}

fn make_network(nodes: u32) -> anyhow::Result<Network> {
    let machines = u8::try_from(nodes + 1).context("too many nodes for the simulated network")?;
    let network = Network::new(machines);
    network.context(
        "partition faults require network namespaces; `--fault kill`, `pause` and `bus` do not",
    )
}

/// Returns the simulated machine of a node.
fn machine(index: usize) -> u8 {
    u8::try_from(index).map_or(u8::MAX, |index| index + BUS_MACHINE + 1)
}

/// Returns the IP address of a machine, which is loopback without a simulated network.
fn host(network: Option<&Network>, machine: u8) -> IpAddr {
    let address = network.map(|network| network.address(machine));
    IpAddr::V4(address.unwrap_or(Ipv4Addr::LOCALHOST))
}

async fn is_ready(address: SocketAddr) -> bool {
    let Ok(mut connection) = Connection::open(address).await else {
        return false;
    };
    let request = connection.call(Method::GET, "/readyz", None, Bytes::new(), READY_WITHIN);
    request
        .await
        .is_ok_and(|response| response.status.is_success())
}

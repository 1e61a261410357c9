//! The demo's cluster: three nodes in this process on an in-memory bus, each with its own data directory and HTTP port.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use api::ClusterView;
use bench::Client;
use cluster_raft::rpc::Buses;
use server::composition::Node;
use server::config::Config;
use transport::{Bus, NodeId};
use transport_memory::MemoryNetwork;

use super::IS_OPTIMIZED;
use super::wait::until_ok;
use crate::arguments::DemoArguments;

const NODES: usize = 3;
/// One group for each node to lead, so that messages and traces cross nodes. The default would be a single group.
const GROUPS: u32 = 3;
/// With the default, slow nodes on a busy machine would take each other for dead, and keep holding elections.
const UNOPTIMIZED_ROUND_TRIP_MS: u64 = 300;

pub(super) struct Cluster {
    network: MemoryNetwork,
    service_bus: Arc<dyn Bus>,
    nodes: Vec<Option<Node>>,
    configs: Vec<Config>,
    crashed: Option<usize>,
    // Deleted when the cluster is dropped.
    _folder: Option<tempfile::TempDir>,
}

impl Cluster {
    /// Starts the nodes and waits until all are ready.
    pub(super) async fn start(arguments: &DemoArguments) -> anyhow::Result<Cluster> {
        let directory = match &arguments.data {
            Some(_) => None,
            None => Some(tempfile::tempdir().context("cannot create a temporary directory")?),
        };
        let data = match (&arguments.data, &directory) {
            (Some(data), _) => data.clone(),
            (None, Some(directory)) => directory.path().to_owned(),
            (None, None) => PathBuf::from("."),
        };
        let round_trip_ms = if IS_OPTIMIZED {
            Config::default().round_trip_ms
        } else {
            UNOPTIMIZED_ROUND_TRIP_MS
        };
        let configs = (1..=NODES).map(|number| Config {
            cluster: "demo".to_owned(),
            name: format!("node-{number}"),
            data: data.join(format!("node-{number}")),
            http: "127.0.0.1:0".to_owned(),
            expect: u32::try_from(NODES).expect("there are few nodes"),
            groups: Some(GROUPS),
            round_trip_ms,
            otlp: arguments.otlp.clone(),
            trace_url: arguments.trace_url.clone(),
            ..Config::default()
        });
        let network = MemoryNetwork::default();
        let mut cluster = Cluster {
            service_bus: Arc::new(network.bus(NodeId(NODES as u64))),
            network,
            nodes: Vec::new(),
            configs: configs.collect(),
            crashed: None,
            _folder: directory,
        };
        cluster.configs[0].check_trace_url()?;
        let starts = (0..NODES).map(|index| cluster.start_node(index));
        let nodes = futures::future::try_join_all(starts).await?;
        cluster.nodes = nodes.into_iter().map(Some).collect();
        cluster.wait_until_ready().await?;
        Ok(cluster)
    }

    async fn start_node(&self, index: usize) -> anyhow::Result<Node> {
        let bus = Arc::new(self.network.bus(NodeId(index as u64)));
        Node::start(&self.configs[index], Buses::shared(bus)).await
    }

    async fn wait_until_ready(&self) -> anyhow::Result<()> {
        for address in self.addresses() {
            let mut client = Client::new(vec![address], 0);
            until_ok(async || client.get::<serde_json::Value>("/readyz").await)
                .await
                .with_context(|| format!("the node at {address} is not ready"))?;
        }
        Ok(())
    }

    /// Returns the connection of the external services to the cluster's bus.
    pub(super) fn service_bus(&self) -> Arc<dyn Bus> {
        Arc::clone(&self.service_bus)
    }

    pub(super) fn shard_count(&self) -> usize {
        self.live()
            .next()
            .map_or(0, |node| node.components.gateway.shards().len())
    }

    pub(super) fn group_count(&self) -> usize {
        self.live()
            .next()
            .map_or(0, |node| node.components.gateway.system().groups.len())
    }

    pub(super) fn live(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten()
    }

    pub(super) fn any_node(&self) -> anyhow::Result<&Node> {
        self.live().next().context("no node is running")
    }

    /// Returns the HTTP addresses of the running nodes.
    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        self.live().map(|node| node.http).collect()
    }

    /// Creates a client that can fail over to any node. `number` selects the node that it tries first.
    pub(super) fn client(&self, number: usize) -> Client {
        Client::new(self.addresses(), number)
    }

    /// Waits until every shard has a leader, and returns the leaders' names by shard.
    pub(super) async fn leaders(&self) -> anyhow::Result<BTreeMap<u32, String>> {
        until_ok(async || {
            let view: ClusterView = self.client(0).get("/v1/cluster").await?;
            let mut leaders = BTreeMap::new();
            for shard in &view.shards {
                let leader = view.nodes.iter().find(|node| Some(node.id) == shard.leader);
                let leader = leader.with_context(|| format!("shard {} has no leader", shard.id))?;
                leaders.insert(shard.id, leader.name.clone());
            }
            Ok(leaders)
        })
        .await
    }

    /// Stops a node without letting it finish or hand over anything.
    pub(super) async fn crash(&mut self, name: &str) -> anyhow::Result<()> {
        let index = self.configs.iter().position(|config| config.name == name);
        let index = index.context("the cluster knows a node that the demo did not start")?;
        // Reuse the port on restart, so that clients can reconnect.
        if let Some(node) = self.nodes[index].take() {
            self.configs[index].http = node.http.to_string();
            node.crash().await;
        }
        self.crashed = Some(index);
        Ok(())
    }

    /// Restarts the crashed node on its existing data.
    pub(super) async fn restart_crashed(&mut self) -> anyhow::Result<()> {
        let Some(index) = self.crashed.take() else {
            return Ok(());
        };
        // Retry, because the crashed node's threads may briefly keep holding the lock on its data directory.
        let node = until_ok(async || self.start_node(index).await).await?;
        self.nodes[index] = Some(node);
        Ok(())
    }

    pub(super) async fn stop(self) {
        for node in self.nodes.into_iter().flatten() {
            node.stop().await;
        }
    }
}

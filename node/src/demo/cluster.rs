//! The demo's cluster: three nodes in this process on an in-memory bus, each with its own data directory and HTTP port.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use api::ClusterView;
use bench::Client;
use cluster_raft::rpc::Buses;
use server::composition::Node;
use server::config::Config;
use transport::{Bus, NodeId};
use transport_memory::MemoryNetwork;

use super::SETTLE_WITHIN;
use crate::arguments::DemoArguments;

const NODES: usize = 3;
/// One group for each node to lead, so that messages and traces cross nodes. The default would be a single group.
const GROUPS: u32 = 3;

pub(super) struct Cluster {
    network: MemoryNetwork,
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
        let configs = (1..=NODES).map(|number| Config {
            cluster: "demo".to_owned(),
            name: format!("node-{number}"),
            data: data.join(format!("node-{number}")),
            http: "127.0.0.1:0".to_owned(),
            expect: u32::try_from(NODES).expect("there are few nodes"),
            groups: Some(GROUPS),
            otlp: arguments.otlp.clone(),
            trace_url: arguments.trace_url.clone(),
            ..Config::default()
        });
        let mut cluster = Cluster {
            network: MemoryNetwork::default(),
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
        let start = Instant::now();
        for address in self.addresses() {
            let mut client = Client::new(vec![address], 0);
            loop {
                if client.get::<serde_json::Value>("/readyz").await.is_ok() {
                    break;
                }
                if start.elapsed() > SETTLE_WITHIN {
                    bail!("the node at {address} is not ready after {SETTLE_WITHIN:?}");
                }
            }
        }
        Ok(())
    }

    /// Connects an external service to the cluster's bus.
    pub(super) fn service_bus(&self) -> impl Bus + use<> {
        self.network.bus(NodeId(NODES as u64))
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

    /// Returns the HTTP addresses of the running nodes.
    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        self.live().map(|node| node.http).collect()
    }

    /// Creates a client that can fail over to any node. `number` selects the node that it tries first.
    pub(super) fn client(&self, number: usize) -> Client {
        Client::new(self.addresses(), number)
    }

    /// Crashes the node that leads the most shards, and returns its description.
    pub(super) async fn crash_busiest_node(&mut self) -> anyhow::Result<String> {
        let view: ClusterView = self.client(0).get("/v1/cluster").await?;
        let busiest = view
            .nodes
            .iter()
            .max_by_key(|node| node.leads)
            .context("there are nodes")?;
        let index = self
            .configs
            .iter()
            .position(|config| config.name == busiest.name);
        let index = index.context("the cluster knows a node that the demo did not start")?;
        // Reuse the port on restart, so that clients can reconnect.
        if let Some(node) = self.nodes[index].take() {
            self.configs[index].http = node.http.to_string();
            node.crash().await;
        }
        self.crashed = Some(index);
        Ok(format!(
            "{} (leader of {} of {} shards)",
            busiest.name,
            busiest.leads,
            view.shards.len()
        ))
    }

    /// Restarts the crashed node on its existing data.
    pub(super) async fn restart_crashed(&mut self) -> anyhow::Result<()> {
        let Some(index) = self.crashed.take() else {
            return Ok(());
        };
        let start = Instant::now();
        // Retry, because the crashed node's threads may briefly keep holding the lock on its data directory.
        while let Err(error) = self.try_restart(index).await {
            if start.elapsed() > SETTLE_WITHIN {
                return Err(error);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    async fn try_restart(&mut self, index: usize) -> anyhow::Result<()> {
        self.nodes[index] = Some(self.start_node(index).await?);
        Ok(())
    }

    pub(super) async fn stop(self) {
        for node in self.nodes.into_iter().flatten() {
            node.stop().await;
        }
    }
}

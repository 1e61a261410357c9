//! Test clusters of `troupe node` processes, on free ports and with data in a temporary directory.
//!
//! Dropping a cluster kills its processes. If the test has failed, it also prints the end of each node's log.

mod command;
mod http;
mod node;
mod retry;
mod view;

use std::sync::Arc;
use std::time::{Duration, Instant};

use namespaces::Network;
use serde_json::{Value, json};
use tempfile::TempDir;

pub use command::{CommandOutput, repository, run, troupe, troupe_binary};
pub use http::{CALL_DEADLINE, Event, HttpClient, Response};
pub use node::Node;
pub use view::{MemberView, ShardView, View};

use crate::machines::Host;
use crate::services::NatsServer;
use crate::wait::{TIMEOUT, try_until, until};

/// How soon the nodes replace a silent leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Elections {
    /// After several seconds, so that a busy machine causes no elections.
    #[default]
    Tolerant,
    /// As in production. A test that chooses this must accept an election at any time.
    Production,
}

/// The configuration of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The OTLP endpoint for traces.
    pub otlp: Option<String>,
    /// Extra settings, as lines of a configuration file.
    pub settings: String,
    /// The number of groups, if not the default.
    pub groups: Option<u32>,
    /// Whether JetStream is enabled.
    pub jetstream: bool,
    /// Extra arguments for `nats-server`.
    pub bus: Vec<String>,
    /// Whether nodes send traffic to each other over direct connections (`--direct`) instead of through NATS.
    pub direct: bool,
    /// Whether NATS and each node get their own network namespace, so that tests can partition them. NATS is machine 0.
    pub isolated: bool,
    /// The election timeouts.
    pub elections: Elections,
}

impl Options {
    /// Returns the options for a cluster whose shards are in `count` groups, so that several nodes lead.
    #[must_use]
    pub fn with_groups(count: u32) -> Self {
        Self {
            groups: Some(count),
            ..Self::default()
        }
    }
}

/// A cluster of processes.
#[derive(Debug)]
pub struct Cluster {
    /// The nodes, in order of creation.
    pub nodes: Vec<Node>,
    /// The NATS server, or `None` for a single node with the embedded bus.
    pub nats: Option<NatsServer>,
    /// The cluster name, which appears in the cluster's NATS subjects.
    pub name: String,
    /// The network between the namespaces, if `Options::isolated` is set.
    pub network: Option<Arc<Network>>,
    arguments: Vec<String>,
    direct: bool,
    elections: Elections,
    directory: TempDir,
}

impl Cluster {
    /// Starts one node with the embedded bus and waits until it is ready.
    #[must_use]
    pub fn single(options: &Options) -> Self {
        let mut cluster = Self::new(1, None, None, options);
        cluster.grow(1);
        cluster
    }

    /// Starts 1, 3 or 5 nodes on a NATS server and waits until they are ready.
    #[must_use]
    pub fn start(count: usize, options: &Options) -> Self {
        let mut arguments: Vec<&str> = options.bus.iter().map(String::as_str).collect();
        if options.jetstream {
            arguments.push("--jetstream");
        }
        let network = options.isolated.then(|| Host::network(count as u8 + 1));
        let nats = NatsServer::start_at(host(network.as_ref(), 0), &arguments);
        let mut cluster = Self::new(count, Some(nats), network, options);
        cluster.grow(count);
        cluster
    }

    fn new(
        count: usize,
        nats: Option<NatsServer>,
        network: Option<Arc<Network>>,
        options: &Options,
    ) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let name = "test".to_owned();
        let bus = nats.as_ref().map_or("embedded".to_owned(), NatsServer::url);
        let mut arguments: Vec<String> = [
            "--cluster",
            &name,
            "--bus",
            &bus,
            "--expect",
            &count.to_string(),
        ]
        .map(str::to_owned)
        .into();
        if let Some(otlp) = &options.otlp {
            arguments.extend(["--otlp".to_owned(), otlp.clone()]);
        }
        if let Some(groups) = options.groups {
            arguments.extend(["--groups".to_owned(), groups.to_string()]);
        }
        if !options.settings.is_empty() {
            let path = directory.path().join("troupe.toml");
            std::fs::write(&path, &options.settings).unwrap();
            arguments.extend(["--config".to_owned(), path.display().to_string()]);
        }
        Self {
            nodes: Vec::new(),
            nats,
            name,
            network,
            arguments,
            direct: options.direct,
            elections: options.elections,
            directory,
        }
    }

    /// Starts `count` more nodes at once and waits until they are ready.
    pub fn grow(&mut self, count: usize) {
        let first = self.nodes.len();
        let names: Vec<String> = (first..first + count)
            .map(|number| format!("node-{}", number + 1))
            .collect();
        self.grow_named(&names);
    }

    /// Like [`Cluster::grow`], with the given node names.
    pub fn grow_named(&mut self, names: &[impl AsRef<str>]) {
        let first = self.nodes.len();
        for name in names {
            let name = name.as_ref();
            let host = host(self.network.as_ref(), self.nodes.len() as u8 + 1);
            let mut arguments = self.arguments.clone();
            if self.direct {
                arguments.extend(["--direct".to_owned(), format!("{}:0", host.address())]);
            }
            let mut node = Node::on(host, name, &self.directory.path().join(name), &arguments);
            if self.elections == Elections::Production {
                node.round_trip_ms = None;
            }
            node.start();
            self.nodes.push(node);
        }
        for node in &mut self.nodes[first..] {
            node.await_ready();
        }
    }

    /// Returns the URLs of all nodes.
    #[must_use]
    pub fn urls(&self) -> Vec<String> {
        self.nodes.iter().map(Node::url).collect()
    }

    /// Returns the NATS server. Panics if the bus is embedded.
    pub fn bus(&mut self) -> &mut NatsServer {
        self.nats.as_mut().expect("the cluster has a NATS server")
    }

    /// Deploys scripts, given as name and source, through the first running node. Panics if the deploy is rejected.
    pub fn deploy(&self, files: &[(&str, &str)]) -> Value {
        let files: Vec<Value> = files
            .iter()
            .map(|(name, source)| json!({ "name": name, "source": source }))
            .collect();
        // On a busy machine, a leader can change during a deploy. Deploying again completes it.
        let response = until("a deploy with a known outcome", 3 * TIMEOUT, || {
            let response = self
                .any()
                .http()
                .post("/v1/programs", &json!({ "files": files }));
            (response.body["code"] != "E-outcome-unknown").then_some(response)
        });
        response.expect(200).body
    }

    /// Deploys all examples.
    pub fn deploy_examples(&self) -> Value {
        let sources: Vec<(String, String)> = example_files()
            .into_iter()
            .map(|path| {
                let name = path
                    .file_name()
                    .expect("a script has a name")
                    .to_string_lossy()
                    .into_owned();
                (name, std::fs::read_to_string(&path).unwrap())
            })
            .collect();
        let files: Vec<(&str, &str)> = sources
            .iter()
            .map(|(name, source)| (name.as_str(), source.as_str()))
            .collect();
        self.deploy(&files)
    }

    /// Returns the first running node.
    #[must_use]
    pub fn any(&self) -> &Node {
        self.nodes
            .iter()
            .find(|node| node.is_started())
            .expect("a node is up")
    }

    /// Returns the index of the node that leads an instance's shard. First waits for the instance to exist, because
    /// clients that pick keys at random may not have created it yet.
    #[must_use]
    pub fn leader_of(&self, name: &str, key: &str) -> usize {
        let path = format!("/v1/workers/{name}/instances/{key}");
        let instance = until(&format!("{name}/{key}"), TIMEOUT, || {
            let response = self.any().http().get(&path);
            (response.status != 404).then(|| response.expect(200).body)
        });
        let shard = instance["shard"]
            .as_u64()
            .and_then(|shard| u32::try_from(shard).ok());
        self.leader_of_shard(shard.unwrap_or_else(|| panic!("no shard in {instance}")))
    }

    /// Waits until a shard has a leader, and returns the index of that node.
    #[must_use]
    pub fn leader_of_shard(&self, shard: u32) -> usize {
        until("a shard leader", TIMEOUT, || {
            let view = view(self.any())?;
            let leader = view.leader_of(shard)?;
            self.nodes.iter().position(|node| node.name == leader)
        })
    }

    /// Waits until the replicas of every shard have the same applied index and state hash, and returns the replica
    /// count.
    pub fn await_equal_replicas(&self, timeout: Duration) -> usize {
        // A lasting difference means a stuck replica; changing differences mean that shards are still busy.
        let mut last = (String::new(), Instant::now());
        let equal = try_until(timeout, || match self.compare_replicas() {
            Ok(compared) => Some(compared),
            Err(difference) => {
                if difference != last.0 {
                    last = (difference, Instant::now());
                }
                None
            }
        });
        equal.unwrap_or_else(|| {
            let (difference, since) = last;
            panic!(
                "replicas differ after {timeout:?} (unchanged for {:?}): {difference}",
                since.elapsed()
            )
        })
    }

    fn compare_replicas(&self) -> Result<usize, String> {
        let views: Vec<View> = self
            .nodes
            .iter()
            .filter(|node| node.is_started())
            .filter_map(view)
            .collect();
        let first = views.first().ok_or("no node responds")?;
        let mut compared = 0;
        for shard in &first.shards {
            let mut seen: Vec<(u64, u64, &str)> = Vec::new();
            for replica in &shard.replicas {
                let Some(own) = views.iter().find(|view| view.answered_by == *replica) else {
                    return Err(format!(
                        "shard {}: its replica on node {replica} is not up",
                        shard.id
                    ));
                };
                let one = own.shards.iter().find(|one| one.id == shard.id);
                let one =
                    one.ok_or_else(|| format!("node {replica} does not list shard {}", shard.id))?;
                seen.push((*replica, one.applied, one.state_hash.as_str()));
            }
            let equal = seen
                .windows(2)
                .all(|pair| (pair[0].1, pair[0].2) == (pair[1].1, pair[1].2));
            if !equal || seen.iter().any(|(_, _, hash)| hash.is_empty()) {
                return Err(format!(
                    "shard {}: (node, applied, state hash) {seen:?}",
                    shard.id
                ));
            }
            compared += seen.len();
        }
        Ok(compared)
    }
}

/// Returns a machine of the network, or the local host if there is no network.
fn host(network: Option<&Arc<Network>>, machine: u8) -> Host {
    network.map_or_else(Host::default, |network| Host::of(network, machine))
}

/// Returns the cluster status from one node, or `None` if it does not respond.
#[must_use]
pub fn view(node: &Node) -> Option<View> {
    let client = HttpClient::with_deadline(&node.url(), Duration::from_secs(3));
    let response = client
        .try_get("/v1/cluster")
        .ok()
        .filter(|response| response.status == 200)?;
    let read = serde_json::from_value(response.body);
    Some(read.unwrap_or_else(|error| {
        panic!("cannot parse GET /v1/cluster ({error}): {}", response.text)
    }))
}

/// Returns the paths of the example scripts.
#[must_use]
pub fn example_files() -> Vec<std::path::PathBuf> {
    let mut files = Vec::new();
    for directory in ["fraud", "report", "transfer"] {
        let entries = std::fs::read_dir(repository().join("examples").join(directory)).unwrap();
        files.extend(entries.map(|entry| entry.unwrap().path()));
    }
    files.retain(|path| {
        let name = path.to_string_lossy();
        name.ends_with(".js") && !name.ends_with(".test.js")
    });
    files.sort();
    files
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for node in &self.nodes {
                // These lines explain a failure, and may be anywhere in the log.
                let is_fatal =
                    |line: &&str| line.contains("panicked") || line.contains("E-diverged");
                for line in node.output().lines().filter(is_fatal) {
                    eprintln!("{}: {line}", node.name);
                }
                eprintln!(
                    "---- the last lines of {}:\n{}",
                    node.name,
                    node.last_output()
                );
            }
        }
    }
}

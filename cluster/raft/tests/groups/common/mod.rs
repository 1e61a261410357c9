//! Helpers for running nodes in one process, with an in-memory network and with disks and stores that outlive a node.
#![allow(dead_code, unreachable_pub)]

pub mod damage;
pub mod faults;
pub mod links;
pub mod virtual_time;
pub mod work;
pub mod workers;

use std::borrow::Borrow;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cluster::engine::Engine;
use cluster::engine::model::ModelEngine;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{GroupId, StateReader};
use cluster::{Command, StateHash};
use cluster_raft::backup::RestorePorts;
use cluster_raft::group::timing::ROUND_TRIP_MS_MAX;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::ports::bus_permissions::AllowAll;
use cluster_raft::ports::disk::{Disk, Fill, MemoryDisk};
use cluster_raft::ports::http::{HttpClient, NoHttp};
use cluster_raft::ports::{Clock, SystemEntropy};
use cluster_raft::rpc::Buses;
use cluster_raft::types::NodeInfo;
use cluster_raft::{Config, Groups, Ports, StartError};
use damage::{DamageableStores, Damaged};
use links::{Fate, Rule, RuledBus};
use tokio::time::Instant;
use tracing::level_filters::LevelFilter;
use transport::span::{NoSpans, SpanSink};
use transport::{Bus, ClusterName, NodeId, ShardId};
use transport_memory::MemoryNetwork;

/// The timeout of any wait, long enough for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The disks and ports of a node, which outlive its process.
pub struct Machine {
    pub label: NodeId,
    network: MemoryNetwork,
    identity: MemoryDisk,
    log: MemoryDisk,
    spool: MemoryDisk,
    payloads: MemoryDisk,
    stores: MemoryStores,
    damaged: Damaged,
    http: Arc<dyn HttpClient>,
    spans: Arc<dyn SpanSink>,
    engine: Arc<dyn Engine>,
    clock: Arc<dyn Clock>,
    rule: Rule,
    pub apply_pause: Arc<tokio::sync::RwLock<()>>,
}

impl Machine {
    pub fn new(network: &MemoryNetwork, label: u64) -> Self {
        // Only the first test of a process can install the subscriber.
        let _ = tracing_subscriber::fmt()
            .with_max_level(log_level())
            .with_test_writer()
            .try_init();
        Self {
            label: NodeId(label),
            network: network.clone(),
            identity: MemoryDisk::new(1 << 20),
            log: MemoryDisk::new(1 << 30),
            spool: MemoryDisk::new(1 << 30),
            payloads: MemoryDisk::new(1 << 30),
            stores: MemoryStores::new(FlushMode::EveryUnits(32)),
            damaged: Damaged::default(),
            http: Arc::new(NoHttp),
            spans: Arc::new(NoSpans),
            engine: Arc::new(ModelEngine),
            clock: virtual_time::clock(),
            rule: Arc::new(|_, _| Fate::Passes),
            apply_pause: Arc::default(),
        }
    }

    fn bus(&self) -> Arc<dyn Bus> {
        let inner: Arc<dyn Bus> = Arc::new(self.network.bus(self.label));
        let rule = Arc::clone(&self.rule);
        Arc::new(RuledBus { inner, rule })
    }

    fn ports(&self) -> Ports {
        Ports {
            buses: Buses {
                control: self.bus(),
                log: self.bus(),
                traffic: self.bus(),
            },
            clock: Arc::clone(&self.clock),
            entropy: Arc::new(SystemEntropy),
            identity_disk: Arc::new(self.identity.clone()),
            log_disk: Arc::new(self.log.clone()),
            spool_disk: Arc::new(self.spool.clone()),
            payload_disk: Arc::new(self.payloads.clone()),
            cipher: Default::default(),
            stores: Arc::new(DamageableStores {
                inner: self.stores.clone(),
                damaged: Arc::clone(&self.damaged),
            }),
            engine: Arc::clone(&self.engine),
            apply: virtual_time::apply_threads(&self.apply_pause),
            http: Arc::clone(&self.http),
            bus_permissions: Arc::new(AllowAll),
            spans: Arc::clone(&self.spans),
        }
    }

    /// Removes a file from the identity directory of a stopped node.
    pub fn lose_identity_file(&self, name: &str) {
        cluster_raft::ports::disk::Disk::remove(&self.identity, name).unwrap();
    }

    /// Returns the ports for restoring a backup onto this machine.
    pub fn restore_ports(&self) -> RestorePorts {
        RestorePorts {
            identity_disk: Arc::new(self.identity.clone()),
            log_disk: Arc::new(self.log.clone()),
            cipher: Default::default(),
            stores: Arc::new(self.stores.clone()),
            engine: Arc::clone(&self.engine),
            entropy: Arc::new(SystemEntropy),
            clock: Arc::clone(&self.clock),
        }
    }

    /// Makes the machine's stores flush only on demand, like a disk that does not keep up.
    pub fn never_flush(&mut self) {
        self.stores = MemoryStores::new(FlushMode::OnDemand);
    }

    pub fn request_with(&mut self, client: Arc<dyn HttpClient>) {
        self.http = client;
    }

    pub fn trace_to(&mut self, sink: Arc<dyn SpanSink>) {
        self.spans = sink;
    }

    pub fn run_with(&mut self, engine: Arc<dyn Engine>) {
        self.engine = engine;
    }

    /// Applies `rule` to the machine's outgoing requests.
    pub fn set_request_rule(&mut self, rule: Rule) {
        self.rule = rule;
    }

    pub fn set_clock(&mut self, clock: Arc<dyn Clock>) {
        self.clock = clock;
    }

    pub fn identity_files(&self) -> Vec<String> {
        self.identity.list().unwrap()
    }

    /// Returns the directory for incoming snapshots.
    pub fn spool(&self) -> &MemoryDisk {
        &self.spool
    }

    pub fn payloads(&self) -> &MemoryDisk {
        &self.payloads
    }

    pub fn stores(&self) -> &MemoryStores {
        &self.stores
    }

    pub async fn start(&self, config: Config) -> Result<Groups, StartError> {
        Groups::start(config, self.ports()).await
    }

    /// Simulates a power failure: the node stops and unflushed data is lost.
    pub fn crash(&mut self, groups: Groups, seed: u64) {
        self.network.cut(self.label);
        drop(groups);
        self.identity = self.identity.crash(seed);
        self.log = self.log.crash(seed);
        self.spool = self.spool.crash(seed);
        self.payloads = self.payloads.crash(seed);
        self.stores.crash(seed);
    }

    pub fn disconnect(&self) {
        self.network.cut(self.label);
    }

    /// Puts the machine back on the network.
    pub fn reconnect(&self) {
        self.network.heal(self.label);
    }

    /// Puts the machine on another network.
    pub fn move_to(&mut self, network: &MemoryNetwork) {
        self.network = network.clone();
    }

    pub fn resize_log_disk(&self, bytes: u64) {
        self.log.set_capacity_bytes(bytes);
    }

    /// Makes a log flush fail after `flushes` successful ones.
    pub fn fail_log_flush_after(&self, flushes: u64) {
        self.log.fail_flush_after(flushes);
    }

    /// Returns a machine with a copy of this one's identity and log, connected to the network as `label`.
    pub fn copy(&self, label: u64) -> Self {
        let copy = Self::new(&self.network, label);
        for (from, to) in [(&self.identity, &copy.identity), (&self.log, &copy.log)] {
            for name in from.list().unwrap() {
                let file = from.open(&name).unwrap();
                let mut bytes = vec![0; file.length_bytes().unwrap() as usize];
                file.read_at(0, &mut bytes).unwrap();
                let file = to.create(&name, bytes.len() as u64, Fill::Reserve).unwrap();
                file.write_at(0, &bytes).unwrap();
                file.sync_data().unwrap();
            }
        }
        copy
    }

    /// Marks the state store of a group as damaged.
    pub fn damage(&self, group: GroupId) {
        self.damaged.lock().unwrap().insert(group);
    }

    pub fn lose_log(&mut self) {
        self.log = MemoryDisk::new(1 << 30);
    }
}

/// Returns the log level from `RUST_LOG`, which defaults to errors only.
fn log_level() -> LevelFilter {
    let wanted = std::env::var("RUST_LOG").ok();
    wanted
        .and_then(|wanted| wanted.parse().ok())
        .unwrap_or(LevelFilter::ERROR)
}

/// Settings for a test: few shards, small log files.
pub fn config(label: u64, discovery: Discovery, shards: u32) -> Config {
    let info = NodeInfo {
        name: format!("node-{label}"),
        http: format!("127.0.0.1:{}", 7000 + label),
    };
    let name = ClusterName::new("test").unwrap();
    let mut config = Config::new(name, info, discovery);
    config.validate_state = true;
    config.founding.shard_count = shards;
    config.log_limits.segment_bytes = 1 << 20;
    config.log_limits.write_bytes_max = 256 << 10;
    config
}

/// Lengthens the timeouts, for a test that needs its leaders to survive a pause of a busy machine. Resets the other
/// timing settings.
pub fn steady(mut config: Config) -> Config {
    config.set_round_trip(ROUND_TRIP_MS_MAX);
    config
}

/// Like [`config`], with a group for each shard, as in clusters of earlier releases.
pub fn config_apart(label: u64, discovery: Discovery, shards: u32) -> Config {
    let mut config = config(label, discovery, shards);
    config.founding.groups = Some(shards);
    config
}

/// Like [`start_all`], with a group for each shard.
pub async fn start_apart(machines: &[Machine], shards: u32) -> Vec<Groups> {
    let discovery = Discovery::Expect(machines.len());
    start_with(machines, |label| config_apart(label, discovery, shards)).await
}

/// Starts machines at once and waits until all are ready.
pub async fn start_all(machines: &[Machine], shards: u32) -> Vec<Groups> {
    let count = machines.len();
    start_with(machines, |label| {
        config(label, Discovery::Expect(count), shards)
    })
    .await
}

/// As [`start_all`], each with the settings for its label.
pub async fn start_with(machines: &[Machine], config: impl Fn(u64) -> Config) -> Vec<Groups> {
    let starts = machines
        .iter()
        .map(|machine| machine.start(config(machine.label.0)));
    let started = futures::future::join_all(starts).await;
    let nodes: Vec<Groups> = started.into_iter().map(Result::unwrap).collect();
    for node in &nodes {
        assert!(node.wait_ready(TIMEOUT).await, "the cluster gets ready");
    }
    nodes
}

/// Creates machines with the labels 1 to `count`.
pub fn machines(network: &MemoryNetwork, count: u64) -> Vec<Machine> {
    let machine = |label| Machine::new(network, label);
    (1..=count).map(machine).collect()
}

/// Polls until `condition` holds.
pub async fn eventually<F, Fut>(description: &str, mut condition: F)
where
    F: FnMut() -> Fut,
    Fut: Future<Output = bool>,
{
    let started_at = Instant::now();
    while !condition().await {
        assert!(started_at.elapsed() < TIMEOUT, "never: {description}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Waits until one of `nodes` leads `shard`, and returns its index. A shard has no leader during a transfer, which
/// placement may start at any time.
pub async fn await_leader(nodes: &[impl Borrow<Groups>], shard: ShardId) -> usize {
    let mut leader = None;
    eventually("the shard has a leader", || {
        leader = nodes.iter().position(|node| node.borrow().leads(shard));
        std::future::ready(leader.is_some())
    })
    .await;
    leader.unwrap()
}

/// Returns a linearisable reader of a node's replica. Retries like a gateway while the shard elects a leader or the
/// replica is being rebuilt.
pub async fn read_shard(node: &Groups, shard: ShardId) -> Arc<dyn StateReader> {
    let started_at = Instant::now();
    loop {
        match node.read(shard, true).await {
            Ok(reader) => return reader,
            Err(error) => assert!(started_at.elapsed() < TIMEOUT, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Writes to a shard until each of `nodes` has purged the start of its log, which takes at least 256 entries. A snapshot
/// has only flushed state, so the exact number depends on timing.
pub async fn write_until_purged(nodes: &[Groups], shard: u32) {
    let has_purged = |node: &Groups| node.purged_entries(ShardId(shard)) > Some(0);
    let started_at = Instant::now();
    for number in 1.. {
        write(&nodes[0], shard, number).await;
        if nodes.iter().all(has_purged) {
            return;
        }
        assert!(started_at.elapsed() < TIMEOUT, "never: the log is purged");
        // A leader keeps its whole log until a stopped member has been silent for some seconds.
        if number > 300 {
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }
}

/// Returns a command that changes the state in a way that depends on `number`.
pub fn change(number: u64) -> Command {
    let limits = cluster::limits::ShardLimits {
        dead_letters: number,
        ..Default::default()
    };
    Command::Configure(Box::new(limits))
}

/// Writes one change to a shard through `node`, and returns the latency.
pub async fn write(node: &Groups, shard: u32, number: u64) -> Duration {
    let started_at = Instant::now();
    let submitted = node.submit(ShardId(shard), vec![change(number)], TIMEOUT);
    submitted.await.unwrap();
    started_at.elapsed()
}

/// Returns the applied entries and the state hash of each shard on a node.
pub async fn hashes(node: &Groups) -> Vec<(ShardId, u64, Option<StateHash>)> {
    let status = node.status().await;
    let shards = status.shards.into_iter();
    shards
        .map(|one| (one.shard, one.applied, one.state_hash))
        .collect()
}

/// Polls until all replicas of each shard have the same state. Asserts that no node lost an acknowledged entry, because
/// the automatic repair would otherwise hide such a bug.
pub async fn agree(nodes: &[&Groups]) {
    agree_after_loss(nodes).await;
    for node in nodes {
        assert_eq!(node.repairs().reversions, 0, "{:?}", node.problems());
    }
}

/// Like [`agree`], for a test that makes a node lose entries.
pub async fn agree_after_loss(nodes: &[&Groups]) {
    eventually("equal states on every replica", || async {
        let mut all = Vec::new();
        for node in nodes {
            let held = hashes(node).await;
            all.push(
                held.into_iter()
                    .filter(|(shard, ..)| node.holds(*shard))
                    .collect::<Vec<_>>(),
            );
        }
        all.iter().flatten().all(|one| {
            let same = |other: &&(ShardId, u64, Option<StateHash>)| other.0 == one.0;
            all.iter().flatten().filter(same).all(|other| other == one)
        })
    })
    .await;
}

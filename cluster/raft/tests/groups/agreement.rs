//! Tests that a corrupted replica is quarantined and rebuilt under load, and that a shard without a majority halts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use crate::common::faults::Fault;
use crate::common::workers::{address, count, deploy, send};
use crate::common::{
    Machine, TIMEOUT, agree, await_leader, change, config, eventually, read_shard, start_with,
};
use cluster::engine::Run;
use cluster::engine::model::{Do, ModelRun};
use cluster::store::{KeyPrefix, StoreProvider};
use cluster::{query, shard_of};
use cluster_raft::errors::ProposeError;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::types::group_of;
use cluster_raft::{Config, Groups};
use tokio::time::Instant;
use transport::{Address, ShardId};
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 2;

/// Returns a configuration with several checkpoints per second.
fn eager(label: u64) -> Config {
    let mut config = config(label, Discovery::Expect(3), SHARDS);
    config.driver_limits.checkpoint_ms = 200;
    config.driver_limits.agreement_poll_ms = 20;
    config.cluster_limits.report_ms = 100;
    config
}

/// Like [`eager`], with a group for each shard.
fn eager_apart(label: u64) -> Config {
    let mut config = eager(label);
    config.founding.groups = Some(SHARDS);
    config
}

struct Cluster {
    machines: Vec<Machine>,
    faults: Vec<Fault>,
    nodes: Vec<Groups>,
}

impl Cluster {
    async fn start() -> Self {
        Self::start_with(eager).await
    }

    async fn start_with(config: impl Fn(u64) -> Config) -> Self {
        let network = MemoryNetwork::default();
        let faults: Vec<Fault> = (0..3).map(|_| Fault::default()).collect();
        let machine = |label: usize| {
            let mut machine = Machine::new(&network, label as u64 + 1);
            machine.run_with(faults[label].engine());
            machine
        };
        let machines: Vec<Machine> = (0..3).map(machine).collect();
        let nodes = start_with(&machines, config).await;
        deploy(&nodes[0], SHARDS).await;
        Self {
            machines,
            faults,
            nodes,
        }
    }

    fn all(&self) -> Vec<&Groups> {
        self.nodes.iter().collect()
    }

    /// Waits until the replicas have first agreed on a state hash, and returns the index of the shard's leader.
    async fn leader(&self, shard: ShardId) -> usize {
        eventually("a first verdict", || async {
            let status = self.nodes[0].status().await;
            let one = status.shards.iter().find(|one| one.shard == shard);
            one.is_some_and(|one| matches!(one.agreed, Some((_, Some(_)))))
        })
        .await;
        await_leader(&self.nodes, shard).await
    }

    fn evidence(&self, at: usize) -> usize {
        let files = self.machines[at].identity_files();
        files
            .iter()
            .filter(|name| name.starts_with("evidence-"))
            .count()
    }
}

/// Clients that send to counters until they are stopped.
struct Clients {
    stop: Arc<AtomicBool>,
    sent: Vec<Arc<AtomicU64>>,
    tasks: Vec<tokio::task::JoinHandle<Duration>>,
}

impl Clients {
    fn start(nodes: &[Groups]) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let mut sent = Vec::new();
        let mut tasks = Vec::new();
        for (key, node) in nodes.iter().enumerate() {
            let count = Arc::new(AtomicU64::new(0));
            sent.push(Arc::clone(&count));
            let (stop, node) = (Arc::clone(&stop), node.clone());
            tasks.push(tokio::spawn(async move {
                let to = address("Counter", key as u64);
                let mut longest = Duration::ZERO;
                while !stop.load(Ordering::Relaxed) {
                    let sequence = count.fetch_add(1, Ordering::Relaxed) + 1;
                    let started_at = Instant::now();
                    let command = send(&node, sequence, to.clone(), Do::body(&[Do::Add(1)]));
                    let shard = shard_of(&to, SHARDS);
                    node.submit(shard, vec![command], TIMEOUT).await.unwrap();
                    longest = longest.max(started_at.elapsed());
                    tokio::time::sleep(Duration::from_millis(2)).await;
                }
                longest
            }));
        }
        Self { stop, sent, tasks }
    }

    /// Stops the clients and returns the expected value of each counter.
    async fn stop(self) -> Vec<u64> {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            println!("the longest wait of a client was {:?}", task.await.unwrap());
        }
        self.sent
            .iter()
            .map(|sent| sent.load(Ordering::Relaxed))
            .collect()
    }
}

/// Corrupts one replica under load, and checks that it is detected, quarantined and rebuilt.
async fn heals(choose: impl Fn(usize) -> usize) {
    let cluster = Cluster::start().await;
    let clients = Clients::start(&cluster.nodes);
    let shard = shard_of(&address("Counter", 0), SHARDS);
    let corrupted = choose(cluster.leader(shard).await);
    cluster.faults[corrupted].arm(1_000_000);
    eventually("the replica is found", || async {
        cluster.faults[corrupted].is_injected() && cluster.evidence(corrupted) == 1
    })
    .await;
    await_all_replicas(
        &cluster.nodes[(corrupted + 1) % 3],
        &cluster.nodes[corrupted],
    )
    .await;
    let expected = clients.stop().await;
    agree(&cluster.all()).await;
    for (key, expected) in expected.into_iter().enumerate() {
        let of = address("Counter", key as u64);
        for node in &cluster.nodes {
            let reader = read_shard(node, shard_of(&of, SHARDS)).await;
            assert_eq!(count(&*reader, &of), expected as i64);
        }
    }
    for at in 0..3 {
        assert_eq!(cluster.evidence(at), usize::from(at == corrupted));
    }
    wrong_state_is_kept(
        &cluster.machines[corrupted],
        expected_group(&cluster, corrupted),
    );
}

/// Waits until no replica is missing or quarantined.
async fn await_all_replicas(seen_by: &Groups, node: &Groups) {
    // The status shows a quarantine only after the node has reported it, but the node refuses reads immediately.
    for shard in 0..SHARDS {
        read_shard(node, ShardId(shard)).await;
    }
    eventually("the replica is back", || async {
        let status = seen_by.status().await;
        let is_whole = |one: &cluster_raft::status::ShardStatus| {
            one.fenced.is_empty() && one.replicas.len() == 3
        };
        status.shards.iter().all(is_whole) && (0..SHARDS).all(|shard| node.holds(ShardId(shard)))
    })
    .await;
}

/// Returns the group whose state was set aside on a node.
fn expected_group(cluster: &Cluster, at: usize) -> cluster::store::GroupId {
    let stores = cluster.machines[at].stores();
    let groups = stores.groups().unwrap();
    let aside: Vec<_> = groups
        .into_iter()
        .filter(|group| group.is_aside())
        .collect();
    assert_eq!(aside.len(), 1, "one state is kept");
    aside[0]
}

fn wrong_state_is_kept(machine: &Machine, group: cluster::store::GroupId) {
    let kept = machine.stores().open(group).unwrap();
    let wrong = (0..3).map(|key| address("Counter", key)).filter(|of| {
        let shard = KeyPrefix::of(shard_of(of, SHARDS)).within(&*kept);
        count(&shard, of) >= 1_000_000
    });
    assert_eq!(
        wrong.count(),
        1,
        "the evidence contains the corrupted state"
    );
}

#[tokio::test(start_paused = true)]
async fn a_corrupted_follower_is_fenced_and_rebuilt_under_load() {
    heals(|leader| (leader + 1) % 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_corrupted_leader_is_fenced_and_rebuilt_under_load() {
    heals(|leader| leader).await;
}

/// Changes a worker's count in the store of a stopped node, as a failing disk might.
fn corrupt_store(machine: &Machine, of: &Address) {
    let group = group_of(shard_of(of, SHARDS));
    let mut store = machine.stores().open(group).unwrap();
    let view = query::instance(&*store, of).unwrap().unwrap();
    let right = view.snapshot.unwrap();
    let mut run = ModelRun::read(&right).unwrap();
    run.count += 1;
    let wrong = Run::snapshot(&run);
    assert_eq!(wrong.len(), right.len());
    let mut pairs = store.scan(&[], None, usize::MAX).unwrap();
    let mut changed = 0;
    for (_, value) in &mut pairs {
        let found = value.windows(right.len()).position(|part| part == right);
        if let Some(at) = found {
            let mut bytes = value.to_vec();
            bytes[at..at + wrong.len()].copy_from_slice(&wrong);
            *value = bytes.into();
            changed += 1;
        }
    }
    assert_eq!(changed, 1);
    let unit = store.committed();
    store.replace(unit, &mut pairs.into_iter().map(Ok)).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_disk_returned_something_wrong_is_found_and_heals() {
    let mut cluster = Cluster::start_with(eager_apart).await;
    let to = address("Counter", 0);
    let shard = shard_of(&to, SHARDS);
    let leader = cluster.leader(shard).await;
    let corrupted = (leader + 1) % 3;
    let node = cluster.nodes[leader].clone();
    let add = |sequence| send(&node, sequence, to.clone(), Do::body(&[Do::Add(1)]));
    node.submit(shard, vec![add(1)], TIMEOUT).await.unwrap();
    agree(&cluster.all()).await;
    let stopped = cluster.nodes.remove(corrupted);
    stopped.shutdown().await;
    drop(stopped);
    let group = group_of(shard);
    eventually("the store is closed", || async {
        cluster.machines[corrupted].stores().open(group).is_ok()
    })
    .await;
    corrupt_store(&cluster.machines[corrupted], &to);
    let label = cluster.machines[corrupted].label.0;
    let back = cluster.machines[corrupted]
        .start(eager_apart(label))
        .await
        .unwrap();
    assert!(back.wait_ready(TIMEOUT).await);
    node.submit(shard, vec![add(2)], TIMEOUT).await.unwrap();
    eventually("the replica is found", || async {
        cluster.evidence(corrupted) == 1
    })
    .await;
    await_all_replicas(&node, &back).await;
    agree(&[&cluster.nodes[0], &cluster.nodes[1], &back]).await;
    let reader = read_shard(&back, shard).await;
    assert_eq!(count(&*reader, &to), 2);
}

#[tokio::test(start_paused = true)]
async fn three_different_states_stop_the_shard_and_nothing_else() {
    let mut cluster = Cluster::start_with(eager_apart).await;
    let to = address("Counter", 0);
    let shard = shard_of(&to, SHARDS);
    let leader = cluster.leader(shard).await;
    cluster.faults[(leader + 1) % 3].arm(1_000);
    cluster.faults[(leader + 2) % 3].arm(2_000);
    let add = |sequence: u64| {
        send(
            &cluster.nodes[0],
            sequence,
            to.clone(),
            Do::body(&[Do::Add(1)]),
        )
    };
    let node = &cluster.nodes[0];
    node.submit(shard, vec![add(1)], TIMEOUT).await.unwrap();
    eventually("all nodes report that the shard has stopped", || async {
        let mut all = true;
        for node in &cluster.nodes {
            let status = node.status().await;
            let one = status.shards.iter().find(|one| one.shard == shard);
            all &= one.is_some_and(|one| matches!(one.agreed, Some((_, None))));
        }
        all
    })
    .await;
    let started_at = Instant::now();
    let refused = node.submit(shard, vec![add(2)], TIMEOUT).await.unwrap_err();
    assert!(matches!(refused, ProposeError::Halted { .. }), "{refused}");
    assert!(refused.to_string().starts_with("E-disagreement"));
    assert!(
        started_at.elapsed() < TIMEOUT / 2,
        "the client gets the error immediately"
    );
    for node in &cluster.nodes {
        let read = node.read(shard, false).await;
        assert!(matches!(read, Err(ProposeError::Halted { .. })));
        let other = ShardId((shard.0 + 1) % SHARDS);
        node.submit(other, vec![change(7)], TIMEOUT).await.unwrap();
    }
    assert_eq!((0..3).map(|at| cluster.evidence(at)).sum::<usize>(), 0);

    // The shard stays halted after a restart.
    for node in cluster.nodes.drain(..) {
        node.shutdown().await;
    }
    let nodes = start_with(&cluster.machines, eager).await;
    eventually("a proposal to the shard fails with `Halted`", || async {
        // An attempt that an election interrupts has an unknown outcome, which no later rejection overrides.
        let submitted = nodes[0].submit(shard, vec![change(8)], TIMEOUT / 20);
        matches!(submitted.await.unwrap_err(), ProposeError::Halted { .. })
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_fence_holds_over_a_crash_and_the_replica_heals_after_it() {
    for seed in 0..3 {
        let mut cluster = Cluster::start().await;
        let to = address("Counter", 0);
        let shard = shard_of(&to, SHARDS);
        let corrupted = (cluster.leader(shard).await + 1) % 3;
        cluster.faults[corrupted].arm(1_000_000);
        let command = send(&cluster.nodes[0], 1, to.clone(), Do::body(&[Do::Add(1)]));
        let node = &cluster.nodes[0];
        node.submit(shard, vec![command], TIMEOUT).await.unwrap();
        eventually("the replica is found", || async {
            cluster.evidence(corrupted) == 1
        })
        .await;
        tokio::time::sleep(Duration::from_millis(seed * 60)).await;
        let node = cluster.nodes.remove(corrupted);
        cluster.machines[corrupted].crash(node, seed);
        cluster.machines[corrupted].reconnect();
        let label = cluster.machines[corrupted].label.0;
        let back = cluster.machines[corrupted]
            .start(eager(label))
            .await
            .unwrap();
        assert!(back.wait_ready(TIMEOUT).await);
        await_all_replicas(&cluster.nodes[0], &back).await;
        agree(&[&cluster.nodes[0], &cluster.nodes[1], &back]).await;
        let reader = read_shard(&back, shard).await;
        assert_eq!(count(&*reader, &to), 1);
        assert_eq!(cluster.evidence(corrupted), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_returning_replica_resumes_a_halted_shard() {
    let hasty = |label: u64| {
        let mut config = eager(label);
        config.driver_limits.agreement_ms = 1_000;
        config
    };
    let mut cluster = Cluster::start_with(hasty).await;
    let to = address("Counter", 0);
    let shard = shard_of(&to, SHARDS);
    let leader = cluster.leader(shard).await;
    let (corrupted, away) = ((leader + 1) % 3, (leader + 2) % 3);
    let absent = cluster.nodes[away].clone();
    absent.shutdown().await;
    cluster.faults[corrupted].arm(1_000);
    let add =
        |node: &Groups, sequence: u64| send(node, sequence, to.clone(), Do::body(&[Do::Add(1)]));
    let node = cluster.nodes[leader].clone();
    node.submit(shard, vec![add(&node, 1)], TIMEOUT)
        .await
        .unwrap();
    eventually("the shard stops", || async {
        let tried = node.submit(shard, vec![change(1)], TIMEOUT).await;
        matches!(tried, Err(ProposeError::Halted { .. }))
    })
    .await;
    drop(absent);
    drop(cluster.nodes.remove(away));
    let label = cluster.machines[away].label.0;
    let back = cluster.machines[away].start(hasty(label)).await.unwrap();
    cluster.nodes.insert(away, back);
    eventually("the shard resumes", || async {
        node.submit(shard, vec![add(&node, 2)], TIMEOUT)
            .await
            .is_ok()
    })
    .await;
    // The corrupted replica learns the verdict on its own, possibly after the other two have resumed.
    eventually("the replica is found", || async {
        cluster.evidence(corrupted) == 1
    })
    .await;
    await_all_replicas(&node, &cluster.nodes[corrupted]).await;
    agree(&cluster.all()).await;
    for node in &cluster.nodes {
        let reader = read_shard(node, shard).await;
        assert_eq!(count(&*reader, &to), 2);
    }
    assert_eq!(cluster.evidence(corrupted), 1);
}

/// All three replicas differ. An operator chooses one, and the shard continues from it.
#[tokio::test(start_paused = true)]
async fn a_shard_without_a_majority_recovers_from_the_chosen_replica() {
    let cluster = Cluster::start().await;
    let to = address("Counter", 0);
    let shard = shard_of(&to, SHARDS);
    let leader = cluster.leader(shard).await;
    cluster.faults[(leader + 1) % 3].arm(1_000);
    cluster.faults[(leader + 2) % 3].arm(2_000);
    let node = &cluster.nodes[0];
    let add = |sequence: u64| send(node, sequence, to.clone(), Do::body(&[Do::Add(1)]));
    node.submit(shard, vec![add(1)], TIMEOUT).await.unwrap();
    eventually("the shard stops", || async {
        let tried = node.submit(shard, vec![change(1)], TIMEOUT).await;
        matches!(tried, Err(ProposeError::Halted { .. }))
    })
    .await;
    let group = node.system().borrow().group_of(shard);
    let incarnation = node.system().borrow().groups[&group].incarnation;
    let recover = cluster::SystemCommand::Recover {
        shard: group,
        incarnation,
        from: transport::NodeId(cluster.nodes[leader].local()),
    };
    node.propose_system(vec![recover], TIMEOUT).await.unwrap();
    eventually("the shard resumes", || async {
        let submitted = node.submit(shard, vec![add(2)], TIMEOUT).await;
        submitted.is_ok()
    })
    .await;
    await_all_replicas(node, &cluster.nodes[(leader + 1) % 3]).await;
    await_all_replicas(node, &cluster.nodes[(leader + 2) % 3]).await;
    agree(&cluster.all()).await;
    for node in &cluster.nodes {
        let reader = read_shard(node, shard).await;
        assert_eq!(count(&*reader, &to), 2, "the state that was chosen");
    }
}

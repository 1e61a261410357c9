//! Tests that a node which missed purged entries catches up through rate-limited snapshots, while the others keep
//! serving.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::common::workers::{address, count, deploy, send};
use crate::common::{
    Machine, TIMEOUT, agree, await_leader, config, eventually, machines, read_shard, start_with,
    steady, write_until_purged,
};
use cluster::engine::model::Do;
use cluster::shard_of;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::{Config, Groups};
use tokio::time::Instant;
use transport::ShardId;
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 5;
const WORKERS: u64 = 100;
const AT_A_TIME: u64 = 1;

fn tiny(label: u64) -> Config {
    let mut config = steady(config(label, Discovery::Expect(3), SHARDS));
    config.timing.snapshot_entries = 20;
    config.timing.keep_entries = 2;
    config.timing.keep_bytes = 0;
    config.timing.network.chunk_bytes = 2 << 10;
    config.timing.network.snapshots_at_a_time = AT_A_TIME as usize;
    // Slow enough that each transfer appears in at least one report.
    config.timing.network.snapshot_bytes_per_second = 16 << 10;
    config.cluster_limits.report_ms = 100;
    config
}

/// Adds one to each worker through `node`, and returns the longest latency.
async fn add_to_all(node: &Groups, round: u64) -> Duration {
    let mut longest = Duration::ZERO;
    for key in 0..WORKERS {
        let to = address("Counter", key);
        let command = send(
            node,
            round * WORKERS + key + 1,
            to.clone(),
            Do::body(&[Do::Add(1)]),
        );
        let started_at = Instant::now();
        let submitted = node.submit(shard_of(&to, SHARDS), vec![command], TIMEOUT);
        submitted.await.unwrap();
        longest = longest.max(started_at.elapsed());
    }
    longest
}

/// Observations of the outgoing snapshots.
#[derive(Default)]
struct Seen {
    sending_most: u64,
    shown: bool,
}

async fn watch(nodes: Arc<Vec<Groups>>, is_over: Arc<AtomicBool>) -> Seen {
    let mut seen = Seen::default();
    while !is_over.load(Ordering::Relaxed) {
        for node in nodes.iter() {
            seen.sending_most = seen.sending_most.max(node.snapshots().sending);
        }
        let shards = nodes[0].status().await.shards;
        let mut behind = shards.iter().flat_map(|shard| &shard.behind);
        seen.shown |= behind.any(|one| one.snapshot_bytes.is_some_and(|bytes| bytes > 0));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    seen
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_away_for_long_gets_few_snapshots_at_a_time() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let mut nodes = start_with(&machines, tiny).await;
    deploy(&nodes[0], SHARDS).await;
    let away = nodes.pop().unwrap();
    away.shutdown().await;
    drop(away);
    let quiet = add_to_all(&nodes[0], 0).await;
    futures::future::join_all((0..SHARDS).map(|shard| write_until_purged(&nodes, shard))).await;
    let (nodes, is_over) = (Arc::new(nodes), Arc::new(AtomicBool::new(false)));
    let watching = tokio::spawn(watch(Arc::clone(&nodes), Arc::clone(&is_over)));
    let started_at = Instant::now();
    let back = machines[2].start(tiny(3)).await.unwrap();
    let meanwhile = add_to_all(&nodes[0], 1).await;
    eventually("it has caught up", || async {
        let status = nodes[0].status().await;
        let is_whole = |shard: &cluster_raft::status::ShardStatus| {
            let replicas = nodes[0].replicas(shard.shard).into_iter();
            let mut applied = replicas.map(|one| one.applied);
            let first = applied.next().flatten();
            first.is_some() && applied.all(|other| other == first)
        };
        status.shards.iter().all(is_whole)
    })
    .await;
    let took = started_at.elapsed();
    is_over.store(true, Ordering::Relaxed);
    let seen = watching.await.unwrap();
    let waited: u64 = nodes.iter().map(|node| node.snapshots().waited).sum();
    println!(
        "caught up in {took:?}; longest wait of a client {meanwhile:?}, before {quiet:?}; at most {} snapshots of \
         a node at a time, {waited} waited",
        seen.sending_most
    );
    assert!(
        seen.sending_most <= AT_A_TIME,
        "{} at a time",
        seen.sending_most
    );
    // Leadership must not move to a lagging node, because its group would block until it has caught up.
    assert!(
        4 * meanwhile < took,
        "a client waited {meanwhile:?} of the {took:?}"
    );
    assert!(seen.shown, "the status shows the incoming snapshot");
    assert!(machines[2].spool().counters().written_bytes > 0);
    agree(&[&nodes[0], &nodes[1], &back]).await;
    for key in [0, WORKERS / 2, WORKERS - 1] {
        let of = address("Counter", key);
        let reader = read_shard(&back, shard_of(&of, SHARDS)).await;
        assert_eq!(count(&*reader, &of), 2);
    }
}

/// Starts two nodes with one group of 100 workers, and a third that has missed their purged log.
async fn returning_node(machines: &[Machine]) -> Vec<Groups> {
    let config = |label| {
        let mut config = tiny(label);
        config.founding.groups = Some(1);
        config
    };
    let mut nodes = start_with(machines, config).await;
    deploy(&nodes[0], SHARDS).await;
    nodes.pop().unwrap().shutdown().await;
    add_to_all(&nodes[0], 0).await;
    write_until_purged(&nodes, 0).await;
    nodes.push(machines[2].start(config(3)).await.unwrap());
    nodes
}

async fn received_bytes(node: &Groups) -> u64 {
    let status = node.status().await;
    let received = status.shards[0]
        .behind
        .iter()
        .filter_map(|one| one.snapshot_bytes);
    received.max().unwrap_or(0)
}

/// Returns the bytes that a returning node writes to its spool. With `interrupt_at`, the leader changes once the node
/// has received that much.
async fn spooled_bytes(interrupt_at: Option<u64>) -> u64 {
    let machines = machines(&MemoryNetwork::default(), 3);
    let nodes = returning_node(&machines).await;
    if let Some(bytes) = interrupt_at {
        eventually("a part has arrived", || async {
            received_bytes(&nodes[0]).await >= bytes
        })
        .await;
        let leader = await_leader(&nodes[..2], ShardId(0)).await;
        let group = nodes[leader].group(ShardId(0)).unwrap();
        group
            .transfer(nodes[1 - leader].local(), TIMEOUT)
            .await
            .unwrap();
    }
    agree(&Vec::from_iter(&nodes)).await;
    let of = address("Counter", WORKERS - 1);
    assert_eq!(
        count(&*read_shard(&nodes[2], shard_of(&of, SHARDS)).await, &of),
        1
    );
    machines[2].spool().counters().written_bytes
}

#[tokio::test(start_paused = true)]
async fn a_transfer_resumes_after_an_election() {
    let whole = spooled_bytes(None).await;
    let resumed = spooled_bytes(Some(whole * 2 / 3)).await;
    assert!(
        whole < resumed && resumed < whole * 5 / 4,
        "{resumed} instead of {whole}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_slow_installation_does_not_repeat_the_transfer() {
    let whole = spooled_bytes(None).await;
    let machines = machines(&MemoryNetwork::default(), 3);
    let nodes = returning_node(&machines).await;
    eventually("a part has arrived", || async {
        received_bytes(&nodes[0]).await > 0
    })
    .await;
    let pause = machines[2].apply_pause.write().await;
    // The writes of these two minutes would let the leader purge its log several times.
    for number in 0..1_200 {
        crate::common::write(&nodes[0], 0, number).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    drop(pause);
    agree(&Vec::from_iter(&nodes)).await;
    let written = machines[2].spool().counters().written_bytes;
    assert!(written < whole * 5 / 4, "{written} instead of {whole}");
}

#[tokio::test(start_paused = true)]
async fn the_leader_reports_why_a_transfer_stalls() {
    let machines = machines(&MemoryNetwork::default(), 3);
    machines[2].spool().set_capacity_bytes(1 << 20);
    let nodes = returning_node(&machines).await;
    let problems =
        || String::from_iter(nodes.iter().flat_map(Groups::problems).map(|it| it.message));
    let reason = "to node-3, and keeps trying: cannot store the snapshot: no storage space";
    eventually("the reason is reported", || async {
        problems().contains(reason)
    })
    .await;
    machines[2].spool().set_capacity_bytes(1 << 40);
    agree(&Vec::from_iter(&nodes)).await;
    assert_eq!(problems(), "");
}

#[tokio::test(start_paused = true)]
async fn a_replica_serves_no_clients_until_it_has_caught_up() {
    let machines = machines(&MemoryNetwork::default(), 3);
    let nodes = returning_node(&machines).await;
    eventually("a part has arrived", || async {
        received_bytes(&nodes[0]).await > 0
    })
    .await;
    let serving = || Vec::from_iter(nodes.iter().map(|node| node.serves(ShardId(1))));
    assert_eq!(serving(), [true, true, false]);
    agree(&Vec::from_iter(&nodes)).await;
    assert_eq!(serving(), [true; 3]);
}

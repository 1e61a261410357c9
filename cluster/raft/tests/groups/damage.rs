//! Replicas that lose acknowledged entries, or whose state is damaged: they are reported and rebuilt.

use std::time::Duration;

use cluster::SystemCommand;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::types::{SYSTEM, group_of};
use cluster_raft::{Config, Groups};
use transport::ShardId;
use transport_memory::MemoryNetwork;

use crate::common::{
    Machine, TIMEOUT, agree, agree_after_loss, config, eventually, start_with, steady, write,
    write_until_purged,
};

const SHARD: ShardId = ShardId(0);

fn settings(label: u64) -> Config {
    config(label, Discovery::Expect(3), 1)
}

/// Purges the log after a few entries, so that a rebuild needs a snapshot.
fn short_log(label: u64) -> Config {
    let mut config = settings(label);
    config.timing.snapshot_entries = 64;
    config.timing.keep_entries = 0;
    config.timing.keep_bytes = 0;
    config
}

async fn three(settings: fn(u64) -> Config) -> (Vec<Machine>, Vec<Groups>) {
    let network = MemoryNetwork::default();
    let machines: Vec<_> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = start_with(&machines, settings).await;
    (machines, nodes)
}

/// Writes to the shard and to the system group.
async fn write_both(node: &Groups, number: u64) {
    write(node, 0, number).await;
    let nothing = vec![SystemCommand::SetPlacements(Vec::new())];
    node.propose_system(nothing, TIMEOUT).await.unwrap();
}

/// Waits until `other` reports `count` finished repairs on `node`, and both have the same states.
async fn await_repairs(node: &Groups, other: &Groups, count: usize) {
    eventually("the other node reports the repairs", || async {
        let nodes = other.status().await.nodes;
        let repaired = nodes.iter().find(|one| one.member.id.0 == node.local());
        let problems = &repaired.unwrap().problems;
        problems.len() == count && problems.iter().all(|problem| problem.is_warning)
    })
    .await;
    write_both(node, 9_999).await;
    agree_after_loss(&[node, other]).await;
    eventually("equal system states", || async {
        *node.system().borrow() == *other.system().borrow()
    })
    .await;
    assert!(node.holds(SHARD));
}

#[tokio::test(start_paused = true)]
async fn a_follower_restored_from_a_disk_snapshot_is_reported_and_catches_up() {
    // Long election timeouts: a new leader would not know which entries the follower had acknowledged.
    let patient = |label| steady(settings(label));
    let (mut machines, mut nodes) = three(patient).await;
    write_both(&nodes[0], 1).await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    let follows = |node: &Groups| !node.leads(SHARD) && !node.leads_system();
    let at = nodes.iter().position(follows).unwrap();
    let label = machines[at].label.0;
    let snapshot = machines[at].copy(label);
    for number in 2..20 {
        write_both(&nodes[at], number).await;
    }
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    machines[at].crash(nodes.remove(at), 1);
    snapshot.reconnect();
    let restored = snapshot.start(patient(label)).await.unwrap();
    // The peers notice the node's loss, and the leaders that of its two replicas.
    await_repairs(&restored, &nodes[0], 3).await;
    assert_eq!(restored.repairs().reversions, 3);
}

#[tokio::test(start_paused = true)]
async fn damaged_leaders_step_down_and_are_rebuilt_from_a_snapshot() {
    let (machines, nodes) = three(short_log).await;
    write_until_purged(&nodes, 0).await;
    let at = nodes.iter().position(Groups::leads_system).unwrap_or(0);
    if let Some(leader) = nodes.iter().find(|node| node.leads(SHARD)) {
        // The transfer fails if that node is already the leader.
        let _ = leader.transfer(SHARD, nodes[at].local()).await;
    }
    machines[at].damage(SYSTEM);
    machines[at].damage(group_of(SHARD));
    await_repairs(&nodes[at], &nodes[(at + 1) % 3], 2).await;
    let repairs = nodes[at].repairs();
    assert_eq!((repairs.rebuilds, repairs.reversions), (2, 0));
    assert!(machines[at].spool().counters().written_bytes > 0);
}

#[tokio::test(start_paused = true)]
async fn replicas_that_do_not_open_are_rebuilt_when_the_node_starts() {
    let (mut machines, mut nodes) = three(settings).await;
    write_both(&nodes[0], 1).await;
    machines[2].crash(nodes.remove(2), 1);
    machines[2].damage(SYSTEM);
    machines[2].damage(group_of(SHARD));
    machines[2].reconnect();
    let back = machines[2].start(settings(3)).await.unwrap();
    await_repairs(&back, &nodes[0], 2).await;
}

#[tokio::test(start_paused = true)]
async fn the_only_replica_is_reported_and_stays_in_service() {
    let machine = Machine::new(&MemoryNetwork::default(), 1);
    let node = machine
        .start(config(1, Discovery::Expect(1), 1))
        .await
        .unwrap();
    write(&node, 0, 100).await;
    machine.damage(group_of(SHARD));
    // Each change of the system state makes the node reconcile its replicas.
    for number in 0..20 {
        write_both(&node, number).await;
    }
    assert_eq!(node.status().await.shards[0].damaged, [node.local()]);
    assert!(!node.problems()[0].is_warning);
    assert_eq!(node.repairs().rebuilds, 0);
}

//! Tests that a node with a full disk transfers its leaderships, and regains some once it has free space.

use crate::common::{Machine, config_apart, eventually, start_with, steady, write};
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use transport::ShardId;
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 6;

fn leads(node: &Groups) -> usize {
    let led = (0..SHARDS).filter(|shard| node.leads(ShardId(*shard)));
    led.count()
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_full_disk_transfers_its_leaderships() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = start_with(&machines, |label| {
        steady(config_apart(label, Discovery::Expect(3), SHARDS))
    })
    .await;
    eventually("every node leads", || async {
        nodes.iter().all(|node| leads(node) > 0)
    })
    .await;
    assert_eq!(nodes[0].shortage(), None);
    // This leaves less free space than the log's reserve of 64 MiB.
    machines[0].resize_log_disk(40 << 20);
    eventually("the full node leads nothing", || async {
        nodes[0].shortage().is_some() && leads(&nodes[0]) == 0
    })
    .await;
    for number in 0..30 {
        write(&nodes[number as usize % 3], number as u32 % SHARDS, number).await;
    }
    assert_eq!(leads(&nodes[0]), 0);
    machines[0].resize_log_disk(1 << 30);
    eventually("the node leads again", || async {
        nodes[0].shortage().is_none() && leads(&nodes[0]) > 0
    })
    .await;
}

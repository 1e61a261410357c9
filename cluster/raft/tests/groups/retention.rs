//! Tests that a leader keeps its log for an absent member, unless that exceeds its limit or fills its disk.

use crate::common::{
    agree, await_leader, config, machines, start_with, steady, write, write_until_purged,
};
use cluster_raft::membership::discovery::Discovery;
use transport::ShardId;
use transport_memory::MemoryNetwork;

/// Stops the leader, writes many snapshots' worth of entries, and checks how it catches up on its return.
async fn catch_up(keep_bytes: u64, disk_bytes: u64, needs_snapshot: bool) {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let small = |label: u64| {
        let mut config = steady(config(label, Discovery::Expect(3), 1));
        config.timing.snapshot_entries = 40;
        config.timing.keep_entries = 4;
        config.timing.keep_bytes = keep_bytes;
        config
    };
    for machine in &machines {
        machine.resize_log_disk(disk_bytes);
    }
    let mut nodes = start_with(&machines, small).await;
    write(&nodes[0], 0, 0).await;
    let late = await_leader(&nodes, ShardId(0)).await;
    nodes.remove(late).shutdown().await;
    for number in 1..500 {
        write(&nodes[0], 0, number).await;
    }
    // A follower always purges.
    let follower = usize::from(nodes[0].leads(ShardId(0)));
    if needs_snapshot {
        write_until_purged(&nodes, 0).await;
    } else {
        write_until_purged(&nodes[follower..=follower], 0).await;
    }
    let back = machines[late].start(small(machines[late].label.0)).await;
    let back = back.unwrap();
    write(&back, 0, 1_000).await;
    agree(&[&nodes[0], &nodes[1], &back]).await;
    let received = machines[late].spool().counters().written_bytes;
    assert_eq!(received > 0, needs_snapshot);
}

#[tokio::test(start_paused = true)]
async fn an_absent_member_catches_up_from_the_log() {
    catch_up(256 << 20, 1 << 30, false).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_beyond_the_limit_gets_a_snapshot() {
    catch_up(32 << 10, 1 << 30, true).await;
}

#[tokio::test(start_paused = true)]
async fn a_nearly_full_disk_keeps_no_log_for_others() {
    catch_up(256 << 20, 300 << 20, true).await;
}

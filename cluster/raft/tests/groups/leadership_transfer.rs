//! Tests that a leader gives no lease reads after starting a transfer, because its successor is elected before the
//! lease expires.

use std::time::Duration;

use crate::common::{Machine, await_leader, config, eventually, start_with, write};
use cluster_raft::membership::discovery::Discovery;
use transport::ShardId;
use transport_memory::MemoryNetwork;

/// A lease that outlasts the test.
const HOUR_MS: u64 = 3_600_000;
const SHARD: ShardId = ShardId(0);

#[tokio::test(start_paused = true)]
async fn a_transferring_leader_serves_no_lease_reads() {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = start_with(&machines, |label| {
        let mut config = config(label, Discovery::Expect(3), 1);
        config.timing.election_timeout_max_ms = HOUR_MS;
        config.timing.short_lease_ms = HOUR_MS;
        config.timing.read_lease = Duration::from_millis(HOUR_MS);
        config.timing.network.release_after = Duration::from_millis(2 * HOUR_MS);
        config
    })
    .await;
    write(&nodes[0], 0, 1).await;
    let from = await_leader(&nodes, SHARD).await;
    let others = [1, 2].map(|next| (from + next) % 3);
    let (earlier, later) = (&nodes[from], &nodes[others[0]]);
    assert!(earlier.lease(SHARD).await.is_some());

    let links = others.map(|other| (machines[other].label, machines[from].label));
    let transfer = async {
        while !later.leads(SHARD) {
            network.block(&links);
            if earlier.transfer(SHARD, later.local()).await.is_err() && !later.leads(SHARD) {
                // The target has not responded yet, or is lagging.
                network.block(&[]);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
    };
    let check = async {
        eventually("the other one leads", || async { later.leads(SHARD) }).await;
        write(later, 0, 2).await;
        assert!(
            earlier.leads(SHARD),
            "the old leader has not learned of its successor"
        );
        assert_eq!(earlier.lease(SHARD).await, None, "its reads would be stale");
        network.block(&[]);
    };
    tokio::join!(transfer, check);
    eventually("it can lead again, with a lease", || async {
        let _ = later.transfer(SHARD, earlier.local()).await;
        earlier.lease(SHARD).await.is_some()
    })
    .await;
}

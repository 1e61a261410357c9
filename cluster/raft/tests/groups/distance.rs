//! Tests with a long round-trip time between nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::common::links::Fate;
use crate::common::{Machine, agree, config, eventually, start_with, write};
use cluster_raft::group::timing::Timing;
use cluster_raft::membership::discovery::Discovery;
use transport::ShardId;
use transport_memory::MemoryNetwork;

const SHARD: ShardId = ShardId(0);
const ROUND_TRIP_MS: u64 = 120;
/// The number of heartbeats without other traffic, which spans several leases.
const QUIET: u64 = 100;

#[tokio::test(start_paused = true)]
async fn a_quiet_shard_of_distant_nodes_keeps_its_leader() {
    let network = MemoryNetwork::default();
    let heartbeats = Arc::new(AtomicU64::new(0));
    let machine = |label| {
        let mut machine = Machine::new(&network, label);
        let heartbeats = Arc::clone(&heartbeats);
        machine.set_request_rule(Arc::new(move |subject, _| {
            if subject.as_str().ends_with("raft.vote") {
                heartbeats.fetch_add(1, Ordering::Relaxed);
            }
            if subject.as_str().contains(".raft.") {
                Fate::IsLate(Duration::from_millis(ROUND_TRIP_MS))
            } else {
                Fate::Passes
            }
        }));
        machine
    };
    let machines: Vec<Machine> = (1..=3).map(machine).collect();
    let nodes = start_with(&machines, |label| {
        let mut config = config(label, Discovery::Expect(3), 1);
        config.timing = Timing::for_round_trip(ROUND_TRIP_MS + 10);
        config
    })
    .await;
    for round in 0..3 {
        write(&nodes[0], 0, round).await;
        let leader = nodes[0].leader_of(SHARD);
        let until = heartbeats.load(Ordering::Relaxed) + QUIET;
        eventually("it is quiet for several leases", || async {
            heartbeats.load(Ordering::Relaxed) > until
        })
        .await;
        let read = nodes[1].read(SHARD, true).await;
        assert!(read.is_ok(), "it answers reads");
        write(&nodes[2], 0, 100 + round).await;
        assert_eq!(nodes[0].leader_of(SHARD), leader);
    }
    agree(&nodes.iter().collect::<Vec<_>>()).await;
}

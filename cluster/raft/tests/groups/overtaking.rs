//! Tests with appends that overtake each other, as when a node switches connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::common::links::Fate;
use crate::common::{Machine, agree, config, start_with, steady, write};
use cluster_raft::membership::discovery::Discovery;
use futures::future::join_all;
use transport::ShardId;
use transport_memory::MemoryNetwork;

const CLIENTS: u64 = 16;
const WRITES: u64 = 40;
/// Every `HELD`th append is delayed for longer than the next one takes.
const HELD: u64 = 5;
const BY: Duration = Duration::from_millis(4);

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_survives_reordered_appends() {
    let network = MemoryNetwork::default();
    let appends = Arc::new(AtomicU64::new(0));
    let machine = |label| {
        let mut machine = Machine::new(&network, label);
        let appends = Arc::clone(&appends);
        machine.set_request_rule(Arc::new(move |subject, _| {
            let is_append = subject.as_str().ends_with("raft.append");
            if is_append && appends.fetch_add(1, Ordering::Relaxed).is_multiple_of(HELD) {
                Fate::IsHeld(BY)
            } else {
                Fate::Passes
            }
        }));
        machine
    };
    let machines: Vec<Machine> = (1..=3).map(machine).collect();
    let nodes = start_with(&machines, |label| {
        steady(config(label, Discovery::Expect(3), 1))
    })
    .await;
    let leader = nodes[0].leader_of(ShardId(0));
    let node = &nodes[0];
    let clients = (0..CLIENTS).map(|client| async move {
        for number in 0..WRITES {
            write(node, 0, client * WRITES + number).await;
        }
    });
    join_all(clients).await;
    assert!(appends.load(Ordering::Relaxed) > 10 * HELD);
    assert_eq!(
        nodes[0].leader_of(ShardId(0)),
        leader,
        "the leader is unchanged"
    );
    agree(&nodes.iter().collect::<Vec<_>>()).await;
}

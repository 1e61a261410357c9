//! Tests a node that gets back a shard of which it was once the only voter.
//!
//! Its empty log receives the old membership entry first. It must not become the leader because of that entry, however
//! long the later ones take.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use crate::common::links::{Fate, Rule};
use crate::common::{Machine, agree, await_leader, config, eventually, start_with, write};
use cluster::system::SystemSettings;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::{Config, Groups};
use transport::{NodeId, ShardId};
use transport_memory::MemoryNetwork;

const SHARD: ShardId = ShardId(0);
/// The number of writes before the replica moves, enough that replicating them takes many appends.
const CHANGES: u64 = 60;
/// A size between that of an empty append and one with entries.
const ENTRIES_BYTES: usize = 200;
/// The number of heartbeats during which the returned replica receives no entries and could start an election.
const HEARTBEATS: u64 = 20;

fn one_replica(label: u64) -> Config {
    let mut config = config(label, Discovery::Expect(3), 1);
    config.founding.settings = SystemSettings {
        replicas: 1,
        ..SystemSettings::default()
    };
    config.log_limits.read_bytes_max = 512;
    config
}

/// Lets one append with entries through to a node, and no other.
#[derive(Default)]
struct AppendFilter {
    target: Mutex<Option<NodeId>>,
    appends: AtomicU64,
    heartbeats: AtomicU64,
}

impl AppendFilter {
    fn rule(self: &Arc<Self>) -> Rule {
        let filter = Arc::clone(self);
        Arc::new(move |subject, payload| {
            let target = *filter.target.lock().unwrap();
            let is_to = |channel: &str| {
                let to = target.map(|node| format!("node.{node}.raft.{channel}"));
                to.is_some_and(|to| subject.as_str().ends_with(&to))
            };
            if is_to("vote") && filter.appends.load(Ordering::SeqCst) > 0 {
                filter.heartbeats.fetch_add(1, Ordering::SeqCst);
            }
            if !is_to("append") || payload.len() < ENTRIES_BYTES {
                return Fate::Passes;
            }
            match filter.appends.fetch_add(1, Ordering::SeqCst) {
                0 => Fate::Passes,
                _ => Fate::IsLost,
            }
        })
    }
}

async fn drain(nodes: &[Groups], at: usize, draining: bool) {
    let done = nodes[0].set_draining(nodes[at].local(), draining);
    done.await.unwrap();
}

async fn leads(nodes: &[Groups], at: usize) {
    eventually("the shard is where it was sent", || async {
        let holders = nodes.iter().filter(|node| node.holds(SHARD)).count();
        holders == 1 && nodes[at].leads(SHARD)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_returning_replica_ignores_its_old_membership() {
    let network = MemoryNetwork::default();
    let filter = Arc::new(AppendFilter::default());
    let machine = |label| {
        let mut machine = Machine::new(&network, label);
        machine.set_request_rule(filter.rule());
        machine
    };
    let machines: Vec<Machine> = (1..=3).map(machine).collect();
    let nodes = start_with(&machines, one_replica).await;
    let first = await_leader(&nodes, SHARD).await;
    let [second, third] = [1, 2].map(|next| (first + next) % 3);
    for number in 0..CHANGES {
        write(&nodes[first], 0, number).await;
    }
    drain(&nodes, third, true).await;
    drain(&nodes, first, true).await;
    leads(&nodes, second).await;
    for number in 0..CHANGES {
        write(&nodes[second], 0, 1_000 + number).await;
    }

    *filter.target.lock().unwrap() = Some(NodeId(nodes[first].local()));
    drain(&nodes, first, false).await;
    drain(&nodes, second, true).await;
    eventually("it has the first entries and no more", || async {
        assert!(!nodes[first].leads(SHARD), "it leads with an old log");
        filter.heartbeats.load(Ordering::SeqCst) > HEARTBEATS
    })
    .await;
    write(&nodes[second], 0, 2_000).await;

    *filter.target.lock().unwrap() = None;
    leads(&nodes, first).await;
    write(&nodes[third], 0, 3_000).await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    let applied = nodes[first].status().await.shards[0].applied;
    assert!(applied > 2 * CHANGES, "{applied} units are there");
}

//! Tests that an abandoned move to a node that receives no entries leaves no replica in the shard's group.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::common::links::Fate;
use crate::common::{Machine, TIMEOUT, config_apart, eventually, hashes, start_with};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::{Config, Groups};
use tokio::time::Instant;
use transport::NodeId;
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 4;
/// Longer than the interval at which a shard's leader checks its membership.
const QUIET_PERIOD: Duration = Duration::from_secs(3);

fn hasty(label: u64) -> Config {
    let mut config = config_apart(label, Discovery::Expect(3), SHARDS);
    config.cluster_limits.move_deadline_ms = 300;
    config
}

async fn drain(nodes: &[Groups], at: usize, draining: bool) {
    let done = nodes[0].set_draining(nodes[at].local(), draining);
    done.await.unwrap();
}

/// Returns the number of moving shards, and of shards with a replica on node `at`.
async fn moving_and_held(nodes: &[Groups], at: usize) -> (usize, usize) {
    let status = nodes[0].status().await;
    let moving = status.shards.iter().filter(|shard| shard.moving.is_some());
    let node = nodes[at].local();
    let held = status
        .shards
        .iter()
        .filter(|shard| shard.replicas.contains(&node));
    (moving.count(), held.count())
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_move_leaves_nothing_in_the_group() {
    let network = MemoryNetwork::default();
    let cut_off: Arc<Mutex<Option<NodeId>>> = Arc::default();
    let mut machines: Vec<Machine> = (1..=4).map(|label| Machine::new(&network, label)).collect();
    for machine in &mut machines {
        let cut_off = Arc::clone(&cut_off);
        machine.set_request_rule(Arc::new(move |subject, _| {
            let to = cut_off.lock().unwrap();
            let to = to.map(|node| format!("node.{node}.raft.append"));
            if to.is_some_and(|to| subject.as_str().ends_with(&to)) {
                Fate::IsLost
            } else {
                Fate::Passes
            }
        }));
    }
    let mut nodes = start_with(&machines[..3], hasty).await;
    nodes.push(machines[3].start(hasty(4)).await.unwrap());
    assert!(nodes[3].wait_ready(TIMEOUT).await);
    drain(&nodes, 3, true).await;
    eventually("the fourth node holds nothing", || async {
        moving_and_held(&nodes, 3).await == (0, 0)
    })
    .await;

    *cut_off.lock().unwrap() = Some(NodeId(nodes[3].local()));
    drain(&nodes, 3, false).await;
    eventually("a shard is moved there", || async {
        moving_and_held(&nodes, 3).await.0 > 0
    })
    .await;
    drain(&nodes, 3, true).await;
    eventually("the moves are abandoned", || async {
        moving_and_held(&nodes, 3).await == (0, 0)
    })
    .await;
    let seen = Mutex::new((Vec::new(), Instant::now()));
    eventually("the shards' logs stop growing", || async {
        let now = hashes(&nodes[0]).await;
        let mut seen = seen.lock().unwrap();
        if seen.0 != now {
            *seen = (now, Instant::now());
        }
        seen.1.elapsed() > QUIET_PERIOD
    })
    .await;
}

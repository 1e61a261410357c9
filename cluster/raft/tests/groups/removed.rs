//! Tests that a removed node which returns with its data never serves, and reports why.

use crate::common::{Machine, TIMEOUT, config, eventually, start_all, write};
use cluster::SystemCommand;
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::routing::REMOVED;
use transport::NodeId;
use transport_memory::MemoryNetwork;

const SHARDS: u32 = 2;

/// Returns a cluster of three whose last node is drained.
async fn drained(network: &MemoryNetwork) -> (Vec<Machine>, Vec<Groups>) {
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(network, label)).collect();
    let nodes = start_all(&machines, SHARDS).await;
    let last = nodes[2].local();
    nodes[0].set_draining(last, true).await.unwrap();
    eventually("it holds nothing", || async {
        let status = nodes[0].status().await;
        let holds = |one: &cluster_raft::status::ShardStatus| one.replicas.contains(&last);
        !status.shards.iter().any(holds)
    })
    .await;
    (machines, nodes)
}

async fn remove(by: &Groups, node: u64) {
    let node = NodeId(node);
    let remove = SystemCommand::Remove { node };
    by.propose_system(vec![remove], TIMEOUT).await.unwrap();
    let system = by.system();
    eventually("it is no member", || async {
        !system.borrow().members.contains_key(&node)
    })
    .await;
}

/// Starts a removed node and asserts that it does not serve.
async fn is_refused(machine: &Machine) {
    let config = config(machine.label.0, Discovery::Expect(3), SHARDS);
    let startup = config.startup.clone();
    let reported = eventually("the node reports that it was removed", || async {
        let known = startup.status().await;
        startup.waiting_for() == REMOVED && known.is_some_and(|(_, status)| status.is_removed)
    });
    tokio::select! {
        started = machine.start(config) => panic!("it serves: {}", started.is_ok()),
        () = reported => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_removed_and_is_started_again_does_not_serve() {
    let network = MemoryNetwork::default();
    let (machines, mut nodes) = drained(&network).await;
    let gone = nodes.pop().unwrap();
    let id = gone.local();
    gone.shutdown().await;
    drop(gone);
    remove(&nodes[0], id).await;
    write(&nodes[0], 0, 1).await;
    is_refused(&machines[2]).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_removed_after_a_recovery_does_not_serve() {
    let network = MemoryNetwork::default();
    let mut machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let mut nodes = start_all(&machines, SHARDS).await;
    let ids: Vec<u64> = nodes.iter().map(Groups::local).collect();
    for at in [2, 1] {
        machines[at].crash(nodes.remove(at), at as u64);
    }
    eventually("the loss is noticed", || async {
        nodes[0].system_has_no_quorum()
    })
    .await;
    nodes[0].recover_system().await.unwrap();
    let system = nodes[0].system().borrow().clone();
    for (shard, assignment) in &system.groups {
        let recover = SystemCommand::Recover {
            shard: *shard,
            incarnation: assignment.incarnation,
            from: NodeId(ids[0]),
        };
        let done = nodes[0].propose_system(vec![recover], TIMEOUT);
        done.await.unwrap();
    }
    remove(&nodes[0], ids[2]).await;
    machines[2].reconnect();
    is_refused(&machines[2]).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_removed_while_it_was_cut_off_knows_it() {
    let network = MemoryNetwork::default();
    let (machines, nodes) = drained(&network).await;
    assert!(!nodes[2].is_removed());
    network.cut(machines[2].label);
    remove(&nodes[0], nodes[2].local()).await;
    machines[2].reconnect();
    eventually("the node learns that it was removed", || async {
        nodes[2].is_removed()
    })
    .await;
    assert!(!nodes[0].is_removed() && !nodes[1].is_removed());
}

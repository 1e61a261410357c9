//! Nodes whose disks return from a snapshot while their groups have no leader.

use std::time::Duration;

use cluster_raft::membership::discovery::Discovery;
use cluster_raft::{Config, Groups};
use futures::future::join_all;
use transport::ShardId;
use transport_memory::MemoryNetwork;

use crate::common::{
    Machine, TIMEOUT, agree_after_loss, config, eventually, machines, start_with, write,
};

const SHARD: ShardId = ShardId(0);
/// Enough time for the nodes to report their progress, and for the others to store it.
const REMEMBERED: Duration = Duration::from_secs(3);

fn settings(label: u64) -> Config {
    config(label, Discovery::Expect(3), 1)
}

fn snapshot(machine: &Machine) -> Machine {
    machine.copy(machine.label.0)
}

async fn start(machine: &Machine) -> Groups {
    machine.reconnect();
    machine.start(settings(machine.label.0)).await.unwrap()
}

async fn write_many(node: &Groups, numbers: std::ops::Range<u64>) -> u64 {
    for number in numbers {
        write(node, 0, number).await;
    }
    tokio::time::sleep(REMEMBERED).await;
    node.group(SHARD).unwrap().applied()
}

async fn await_entries(nodes: &[Groups], count: u64) {
    eventually("all nodes have the entries", || async {
        nodes
            .iter()
            .all(|node| node.holds(SHARD) && node.group(SHARD).unwrap().applied() >= count)
    })
    .await;
    agree_after_loss(&Vec::from_iter(nodes)).await;
}

fn reports_loss(node: &Groups) -> bool {
    node.problems()
        .iter()
        .any(|it| it.message.contains("may be lost"))
}

#[tokio::test(start_paused = true)]
async fn a_restored_node_and_an_outdated_one_wait_for_the_intact_one() {
    let mut machines = machines(&MemoryNetwork::default(), 3);
    let mut nodes = start_with(&machines, settings).await;
    let restored = snapshot(&machines[1]);
    write_many(&nodes[0], 0..3).await;
    let incarnation = nodes[1].incarnation();
    machines[2].crash(nodes.remove(2), 1);
    let acknowledged = write_many(&nodes[0], 3..40).await;
    machines[1].crash(nodes.remove(1), 1);
    machines[0].crash(nodes.remove(0), 1);

    let mut pair = std::pin::pin!(join_all([start(&restored), start(&machines[2])]));
    assert!(tokio::time::timeout(TIMEOUT, pair.as_mut()).await.is_err());
    let (mut nodes, intact) = tokio::join!(pair, start(&machines[0]));
    nodes.push(intact);
    await_entries(&nodes, acknowledged).await;
    assert!(nodes[0].incarnation() > incarnation);
    assert!(!nodes.iter().any(reports_loss));
}

#[tokio::test(start_paused = true)]
async fn of_three_restored_nodes_the_most_advanced_leads_and_the_loss_is_reported() {
    let mut machines = machines(&MemoryNetwork::default(), 3);
    let mut nodes = start_with(&machines, settings).await;
    let mut restored = vec![snapshot(&machines[0]), snapshot(&machines[1])];
    let kept = write_many(&nodes[2], 0..30).await;
    restored.push(snapshot(&machines[2]));
    write_many(&nodes[2], 30..40).await;
    for machine in &mut machines {
        machine.crash(nodes.remove(0), 1);
    }

    let nodes = join_all(restored.iter().map(start)).await;
    await_entries(&nodes, kept).await;
    eventually("a node reports the loss", || async {
        nodes.iter().any(reports_loss)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_founder_that_returns_to_the_time_when_it_was_alone_does_not_lead_alone() {
    let mut machines = machines(&MemoryNetwork::default(), 3);
    let first = |label| config(label, Discovery::Expect(1), 1);
    let mut nodes = start_with(&machines[..1], first).await;
    let restored = snapshot(&machines[0]);
    nodes.extend(start_with(&machines[1..], first).await);
    eventually("the cluster has grown", || async {
        nodes
            .iter()
            .all(|node| node.holds(SHARD) && node.missing_redundancy().is_none())
    })
    .await;
    let acknowledged = write_many(&nodes[1], 0..20).await;
    machines[2].crash(nodes.remove(2), 1);
    machines[0].crash(nodes.remove(0), 1);

    let mut founder = std::pin::pin!(start(&restored));
    assert!(
        tokio::time::timeout(TIMEOUT, founder.as_mut())
            .await
            .is_err()
    );
    let (founder, third) = tokio::join!(founder, start(&machines[2]));
    nodes.extend([founder, third]);
    await_entries(&nodes, acknowledged).await;
}

#[tokio::test(start_paused = true)]
async fn a_witness_that_returns_after_a_further_restart_keeps_its_writes_and_reveals_the_loss() {
    let mut machines = machines(&MemoryNetwork::default(), 3);
    let mut nodes = start_with(&machines, settings).await;
    write_many(&nodes[0], 0..3).await;
    machines[2].crash(nodes.remove(2), 1);
    write_many(&nodes[0], 3..4).await;
    let mut restored = snapshot(&machines[1]);
    write_many(&nodes[0], 4..24).await;
    machines[1].crash(nodes.remove(1), 1);
    machines[0].crash(nodes.remove(0), 1);

    let mut nodes = join_all([start(&restored), start(&machines[2])]).await;
    write_many(&nodes[0], 100..200).await;
    restored.crash(nodes.remove(0), 1);
    let second = start(&restored).await;
    write_many(&second, 200..201).await;
    // The witness cannot follow its leaders, so it may never become ready.
    let witness = async {
        let _running = start(&machines[0]).await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = witness => {}
        () = eventually("the loss is reported", || async { reports_loss(&second) }) => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_witness_that_has_crashed_before_storing_its_marks_reports_its_overwritten_entries() {
    let mut machines = machines(&MemoryNetwork::default(), 3);
    let mut nodes = start_with(&machines, settings).await;
    write_many(&nodes[0], 0..3).await;
    machines[2].crash(nodes.remove(2), 1);
    write_many(&nodes[0], 3..4).await;
    let restored = snapshot(&machines[1]);
    write(&nodes[0], 0, 4).await;
    machines[0].crash(nodes.remove(0), 1);
    machines[1].crash(nodes.remove(0), 1);

    let nodes = join_all([start(&restored), start(&machines[2])]).await;
    write_many(&nodes[0], 100..110).await;
    let witness = start(&machines[0]).await;
    assert!(!nodes.iter().any(reports_loss));
    eventually("the witness reports its doubt", || async {
        let problems = witness.problems();
        let mut messages = problems.iter().map(|it| &it.message);
        messages.any(|it| it.contains("never acknowledged, unless"))
    })
    .await;
}

//! Tests of fatal errors and rejected starts: failed flushes, duplicate nodes, and wrong cluster names or versions. The
//! other nodes continue without losing acknowledged writes.

use std::time::Duration;

use crate::common::{Machine, TIMEOUT, agree, config, eventually, machines, start_all, write};
use bytes::Bytes;
use cluster::system::SemanticsRange;
use cluster::{SystemCommand, SystemOutcome};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::{Config, Groups, StartError};
use tokio::time::timeout;
use transport::{Bus, ClusterName, Headers, NodeId, Subjects};
use transport_memory::MemoryNetwork;
use vm::Semantics;

const SHARDS: u32 = 3;

async fn fatal_error(node: &Groups) -> String {
    timeout(TIMEOUT, node.failed()).await.unwrap()
}

fn refused(started: Result<Groups, StartError>, code: &str) {
    let error = started.err().expect("it is refused").to_string();
    assert!(error.starts_with(code), "{error}");
    println!("{error}");
}

#[tokio::test(start_paused = true)]
async fn a_failed_flush_ends_the_node_and_loses_nothing() {
    let network = MemoryNetwork::default();
    let mut machines = machines(&network, 3);
    let mut nodes = start_all(&machines, SHARDS).await;
    for number in 0..30 {
        write(&nodes[0], number as u32 % SHARDS, number).await;
    }
    machines[1].fail_log_flush_after(2);
    // Write through a healthy node, so that every write is acknowledged.
    for number in 0..60 {
        write(&nodes[0], number as u32 % SHARDS, 100 + number).await;
    }
    let reason = fatal_error(&nodes[1]).await;
    assert!(reason.starts_with("E-log-poisoned"), "{reason}");
    machines[1].crash(nodes.remove(1), 5);
    for number in 0..30 {
        write(&nodes[1], number as u32 % SHARDS, 200 + number).await;
    }
    machines[1].reconnect();
    let back = machines[1].start(config(2, Discovery::Expect(3), SHARDS));
    let back = back.await.unwrap();
    write(&back, 1, 300).await;
    agree(&[&nodes[0], &nodes[1], &back]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_of_the_state_ends_the_node_and_loses_nothing() {
    let network = MemoryNetwork::default();
    let mut machines = machines(&network, 3);
    let mut nodes = start_all(&machines, SHARDS).await;
    for number in 0..30 {
        write(&nodes[0], number as u32 % SHARDS, number).await;
    }
    machines[2].stores().poison("this write was made to fail");
    for number in 0..60 {
        write(&nodes[0], number as u32 % SHARDS, 100 + number).await;
    }
    let reason = fatal_error(&nodes[2]).await;
    assert!(reason.starts_with("E-store-stopped"), "{reason}");
    machines[2].crash(nodes.remove(2), 6);
    machines[2].reconnect();
    let back = machines[2].start(config(3, Discovery::Expect(3), SHARDS));
    let back = back.await.unwrap();
    write(&back, 1, 300).await;
    agree(&[&nodes[0], &nodes[1], &back]).await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_node_that_runs_does_not_start() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start_all(&machines, SHARDS).await;
    let copy = machines[1].copy(9);
    refused(
        copy.start(config(2, Discovery::Expect(3), SHARDS)).await,
        "E-node-twice",
    );
    let alone = machines[1].copy(10);
    refused(
        alone.start(config(2, Discovery::Alone, SHARDS)).await,
        "E-node-twice",
    );
    write(&nodes[1], 0, 1).await;
    let failure = timeout(Duration::from_millis(600), nodes[1].failed());
    assert!(failure.await.is_err(), "the node itself is not disturbed");
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_copy_began_while_it_was_cut_off_ends() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start_all(&machines, SHARDS).await;
    write(&nodes[0], 0, 1).await;
    // Cut the original off first, so that the copy has everything that it acknowledged.
    network.cut(NodeId(2));
    let copy = machines[1].copy(9);
    let second = copy.start(config(2, Discovery::Expect(3), SHARDS));
    let second = second.await.unwrap();
    write(&second, 0, 2).await;
    network.heal(NodeId(2));
    let reason = fatal_error(&nodes[1]).await;
    assert!(reason.starts_with("E-node-twice"), "{reason}");
    assert!(reason.contains("node-2"), "{reason}");
    nodes[1].abort();
    let failure = timeout(Duration::from_millis(600), second.failed());
    assert!(failure.await.is_err(), "one of the two keeps running");
    for number in 3..20 {
        write(&second, number as u32 % SHARDS, number).await;
    }
    crate::common::agree_after_loss(&[&nodes[0], &nodes[2], &second]).await;
}

#[tokio::test(start_paused = true)]
async fn the_data_of_another_clusters_name_is_refused() {
    let network = MemoryNetwork::default();
    let machine = Machine::new(&network, 1);
    let node = machine.start(config(1, Discovery::Expect(1), 1)).await;
    let node = node.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    write(&node, 0, 1).await;
    node.shutdown().await;
    drop(node);
    let mut other = config(1, Discovery::Expect(1), 1);
    other.cluster = ClusterName::new("elsewhere").unwrap();
    refused(machine.start(other).await, "E-cluster-name");
    let back = machine.start(config(1, Discovery::Expect(1), 1)).await;
    assert!(back.unwrap().wait_ready(TIMEOUT).await);
}

/// Returns the configuration of a node that supports the given semantics versions.
fn with_semantics(label: u64, oldest: u32, latest: u32) -> Config {
    let mut config = config(label, Discovery::Expect(3), SHARDS);
    config.founding.semantics = SemanticsRange {
        oldest: Semantics::new(oldest),
        latest: Semantics::new(latest),
    };
    config
}

async fn raise(node: &Groups, to: u32) -> SystemOutcome {
    let raised = node.propose_system(
        vec![SystemCommand::RaiseSemantics {
            to: Semantics::new(to),
        }],
        TIMEOUT,
    );
    raised.await.unwrap().remove(0)
}

#[tokio::test(start_paused = true)]
async fn the_semantics_version_rises_once_all_nodes_are_upgraded() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 4);
    let starts = (0..3).map(|at| machines[at].start(with_semantics(at as u64 + 1, 1, 1)));
    let started = futures::future::join_all(starts).await;
    let mut nodes: Vec<Groups> = started.into_iter().map(Result::unwrap).collect();
    refused(
        machines[3].start(with_semantics(4, 2, 2)).await,
        "E-semantics",
    );
    for at in 0..3 {
        assert!(nodes[at].wait_ready(TIMEOUT).await);
        let refused = raise(&nodes[at], 2).await;
        assert!(matches!(refused, SystemOutcome::Rejected(_)), "{refused:?}");
        nodes[at].shutdown().await;
        nodes[at] = machines[at]
            .start(with_semantics(at as u64 + 1, 1, 2))
            .await
            .unwrap();
        write(&nodes[at], 0, at as u64).await;
    }
    eventually("all member records are updated", || async {
        let state = nodes[0].system().borrow().clone();
        state
            .members
            .values()
            .all(|one| one.semantics.latest == Semantics::new(2))
    })
    .await;
    let done = raise(&nodes[1], 2).await;
    assert!(matches!(done, SystemOutcome::Done { .. }), "{done:?}");
    nodes[2].shutdown().await;
    drop(nodes.pop());
    // Each failed start must close its stores, or the next would find them in use.
    for _ in 0..10 {
        refused(
            machines[2].start(with_semantics(3, 1, 1)).await,
            "E-semantics",
        );
    }
    let back = machines[2].start(with_semantics(3, 1, 2)).await.unwrap();
    write(&back, 1, 9).await;
    agree(&[&nodes[0], &nodes[1], &back]).await;
}

#[tokio::test(start_paused = true)]
async fn a_held_upgrade_outlasts_the_setting_and_admits_the_earlier_release() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let starts = (0..3).map(|at| machines[at].start(with_semantics(at as u64 + 1, 1, 4)));
    let started = futures::future::join_all(starts).await;
    let mut nodes: Vec<Groups> = started.into_iter().map(Result::unwrap).collect();
    // Only one start has the setting. Its node then returns to the earlier release, and is upgraded again.
    let restarts = [
        (0, 5, false),
        (1, 5, true),
        (2, 5, false),
        (1, 4, false),
        (1, 5, false),
        (0, 5, false),
    ];
    for (step, (at, latest, hold_upgrade)) in restarts.into_iter().enumerate() {
        assert!(nodes[at].wait_ready(TIMEOUT).await);
        nodes[at].shutdown().await;
        let mut config = with_semantics(at as u64 + 1, 1, latest);
        config.hold_upgrade = hold_upgrade;
        nodes[at] = machines[at].start(config).await.unwrap();
        write(&nodes[at], 0, step as u64).await;
        eventually("every upgraded member holds the upgrade", || async {
            let state = nodes[at].system_state();
            let holding = state.members.values().filter(|one| state.is_holding(one));
            holding.count() == [0, 2, 3, 2, 3, 3][step]
        })
        .await;
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(nodes[0].system_state().semantics, Semantics::new(4));
}

/// Broadcasts heartbeats with an unknown protocol version.
fn broadcast_unknown_version(network: &MemoryNetwork) -> tokio::task::JoinHandle<()> {
    let bus = network.bus(NodeId(99));
    let subject = Subjects::new(&ClusterName::new("test").unwrap()).hello();
    tokio::spawn(async move {
        loop {
            let heartbeat = Bytes::from_static(&[201, 1, 2, 3]);
            let sent = bus.publish(subject.clone(), Headers::default(), heartbeat);
            sent.await.unwrap();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
}

#[tokio::test(start_paused = true)]
async fn a_node_beside_nodes_of_another_version_does_not_start() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 2);
    let node = machines[0].start(config(1, Discovery::Expect(1), 1)).await;
    let node = node.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    let stranger = broadcast_unknown_version(&network);
    refused(
        machines[1].start(config(2, Discovery::Expect(1), 1)).await,
        "E-other-version",
    );
    // A node that is already serving continues.
    for number in 0..10 {
        write(&node, 0, number).await;
    }
    stranger.abort();
    let second = machines[1].start(config(2, Discovery::Expect(1), 1)).await;
    let second = second.unwrap();
    eventually("the other joins once they are gone", || async {
        second.is_ready()
    })
    .await;
}

//! Tests of groups that split: under load, past absent replicas, with restarts, recoveries and backups.

use std::sync::Arc;
use std::time::Duration;

use cluster::SystemCommand;
use cluster::placement::{Placement, PlacementReason};
use cluster::store::StoreProvider;
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::types::group_of;
use futures::future::join_all;
use tokio::time::Instant;
use transport::{NodeId, ShardId};
use transport_memory::MemoryNetwork;

use crate::backup::{read, restore_into};
use crate::common::links::Fate;
use crate::common::work::{SHARDS, Work};
use crate::common::workers::deploy;
use crate::common::{Machine, TIMEOUT, agree, config, eventually, machines, start_with, write};
use crate::recovery::propose;

const UPPER: ShardId = ShardId(SHARDS / 2);

fn settings(label: u64, groups: u32) -> cluster_raft::Config {
    let mut config = config(label, Discovery::Expect(3), SHARDS);
    config.founding.groups = Some(groups);
    config.cluster_limits.split_after_ms = Some(0);
    config
}

/// Starts three nodes with one group, and runs some work. They cannot send snapshots, which a split must not need.
async fn one_group(network: &MemoryNetwork) -> (Vec<Machine>, Vec<Groups>, Work) {
    let mut machines = machines(network, 3);
    for machine in &mut machines {
        machine.set_request_rule(Arc::new(|subject, _| {
            if subject.as_str().ends_with(".snapshot") {
                Fate::IsLost
            } else {
                Fate::Passes
            }
        }));
    }
    with_work(machines).await
}

async fn with_work(machines: Vec<Machine>) -> (Vec<Machine>, Vec<Groups>, Work) {
    let nodes = start_with(&machines, |label| settings(label, 1)).await;
    deploy(&nodes[0], SHARDS).await;
    let mut work = Work::new();
    work.send_many(&nodes[0], 60).await;
    work.await_all(&nodes[0]).await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    (machines, nodes, work)
}

fn groups(node: &Groups) -> Vec<u32> {
    let system = node.system();
    let system = system.borrow();
    system.groups.keys().map(|first| first.0).collect()
}

async fn holds_all(node: &Groups, count: usize) {
    eventually("the node has every group", || async {
        let stands = |shard| node.holds(shard) && node.leader_of(shard).is_some();
        groups(node).len() == count && (0..SHARDS).map(ShardId).all(stands)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn groups_split_under_load_without_a_snapshot_and_reopen() {
    let network = MemoryNetwork::default();
    let (mut machines, nodes, mut work) = one_group(&network).await;
    let splits = async {
        for at in [2, 3, 2, 1] {
            nodes[1].split(ShardId(at)).await.unwrap();
        }
    };
    tokio::join!(splits, work.send_many(&nodes[0], 1_500));
    assert!(nodes[1].split(ShardId(SHARDS)).await.is_err());
    for node in &nodes {
        holds_all(node, 4).await;
        work.await_all(node).await;
    }
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    for (at, node) in nodes.into_iter().enumerate() {
        machines[at].crash(node, at as u64);
    }
    machines.iter().for_each(Machine::reconnect);
    let nodes = start_with(&machines, |label| settings(label, 1)).await;
    holds_all(&nodes[2], 4).await;
    work.await_all(&nodes[2]).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_absent_makes_the_splits_from_its_log() {
    let network = MemoryNetwork::default();
    let (mut machines, mut nodes, mut work) = one_group(&network).await;
    machines[2].crash(nodes.remove(2), 1);
    for at in [2, 3] {
        nodes[0].split(ShardId(at)).await.unwrap();
        work.send_many(&nodes[0], 60).await;
    }
    machines[2].reconnect();
    let returned = machines[2].start(settings(3, 1)).await.unwrap();
    holds_all(&returned, 3).await;
    work.await_all(&returned).await;
    agree(&[&nodes[0], &nodes[1], &returned]).await;
}

#[tokio::test(start_paused = true)]
async fn new_nodes_make_groups_split_and_spread() {
    let network = MemoryNetwork::default();
    let (mut machines, mut nodes, mut work) = with_work(machines(&network, 3)).await;
    for label in 4..=6 {
        let machine = Machine::new(&network, label);
        nodes.push(machine.start(settings(label, 1)).await.unwrap());
        machines.push(machine);
    }
    let held = |node: &Groups| (0..SHARDS).filter(|it| node.holds(ShardId(*it))).count();
    while groups(&nodes[0]).len() < 4 || nodes.iter().any(|node| held(node) != 2) {
        assert!(work.sequence < 200_000, "the groups never spread");
        work.send_many(&nodes[0], 12).await;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    for (node, machine) in nodes.iter().zip(&machines) {
        eventually("a node keeps only the stores of its groups", || async {
            let stored = machine.stores().groups().unwrap();
            let others = (0..SHARDS).map(ShardId).filter(|it| !node.holds(*it));
            others.map(group_of).all(|it| !stored.contains(&it))
        })
        .await;
    }
    let file = read(&nodes[5]).await;
    restores_exactly(&file, 3, &work).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_moves_away_while_its_node_is_down_is_deleted() {
    let network = MemoryNetwork::default();
    let (mut machines, mut nodes, work) = with_work(machines(&network, 3)).await;
    nodes[0].split(UPPER).await.unwrap();
    holds_all(&nodes[2], 2).await;
    let spare = Machine::new(&network, 4);
    let absent = nodes.remove(2);
    nodes.push(spare.start(settings(4, 1)).await.unwrap());
    let absent_id = NodeId(absent.local());
    machines[2].crash(absent, 1);
    let mut replicas: Vec<NodeId> = nodes.iter().map(|node| NodeId(node.local())).collect();
    replicas.sort_unstable();
    let placement = Placement {
        replicas,
        leader: None,
        reason: PlacementReason::Transfer,
    };
    // Both groups move, so that the spare node can read the whole workload.
    let placements = [ShardId(0), UPPER].map(|group| (group, Some(placement.clone())));
    let moved = SystemCommand::SetPlacements(placements.into());
    propose(&nodes[0], moved).await.unwrap();
    eventually("the replica has moved", || async {
        let state = nodes[0].system().borrow().clone();
        !state.groups[&UPPER].replicas.contains(&absent_id)
    })
    .await;
    let is_stored = || {
        machines[2]
            .stores()
            .groups()
            .unwrap()
            .contains(&group_of(UPPER))
    };
    assert!(is_stored());

    machines[2].reconnect();
    let _returned = machines[2].start(settings(3, 1)).await.unwrap();
    eventually("the node deletes it", || async { !is_stored() }).await;
    work.await_all(&nodes[2]).await;
}

#[tokio::test(start_paused = true)]
async fn a_busy_group_splits_as_far_as_the_cores_allow() {
    let mut config = config(1, Discovery::Alone, SHARDS);
    let limits = &mut config.driver_limits;
    (limits.split_cores, limits.split_sample_ms) = (5, 50);
    limits.split_busy_percent = 0;
    let machine = Machine::new(&MemoryNetwork::default(), 1);
    let node = machine.start(config).await.unwrap();
    assert!(node.wait_ready(TIMEOUT).await);
    let mut rounds = 0;
    let mut load = async || {
        rounds += 1;
        join_all((0..SHARDS).map(|shard| write(&node, shard, rounds))).await;
    };
    let started_at = Instant::now();
    while groups(&node).len() < 2 {
        assert!(started_at.elapsed() < TIMEOUT, "the group never split");
        load().await;
    }
    let split_at = Instant::now();
    while split_at.elapsed() < Duration::from_secs(1) {
        load().await;
    }
    assert_eq!(groups(&node), [0, UPPER.0]);
}

/// Restores a backup of a cluster in which all of `work` was acknowledged.
async fn restores_exactly(file: &[u8], count: u32, work: &Work) {
    let machine = Machine::new(&MemoryNetwork::default(), 9);
    restore_into(&machine, file, Some(count)).await;
    let started = machine.start(config(9, Discovery::Alone, SHARDS)).await;
    let node = started.unwrap();
    holds_all(&node, count as usize).await;
    let mut work = Work {
        sequence: work.sequence,
        sent: work.sent.clone(),
    };
    work.await_all(&node).await;
    work.send_many(&node, 60).await;
    work.await_all(&node).await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_regroups_the_shards() {
    for (before, after) in [(SHARDS, 1), (1, SHARDS), (3, 2)] {
        let machines = machines(&MemoryNetwork::default(), 3);
        let nodes = start_with(&machines, |label| settings(label, before)).await;
        deploy(&nodes[0], SHARDS).await;
        let mut work = Work::new();
        work.send_many(&nodes[0], 100).await;
        restores_exactly(&read(&nodes[1]).await, after, &work).await;
    }
}

/// The survivor knows of the split from the shard map, but its log lacks it.
#[tokio::test(start_paused = true)]
async fn a_recovery_repeats_a_split_that_the_survivor_lacks() {
    let network = MemoryNetwork::default();
    let (mut machines, mut nodes, mut work) = one_group(&network).await;
    let replica = |node: &Groups| (NodeId(node.local()), 0);
    let group = cluster::system::NewGroup {
        first: UPPER,
        incarnation: transport::Incarnation(1),
        replicas: nodes.iter().map(replica).collect(),
    };
    let split = SystemCommand::RecordSplit(group);
    propose(&nodes[0], split).await.unwrap();
    let left = nodes.remove(0);
    eventually("the map has the split", || async {
        groups(&left).len() == 2
    })
    .await;
    for (at, node) in nodes.into_iter().enumerate() {
        machines[at + 1].crash(node, 1);
    }
    left.recover_system().await.unwrap();
    let recover = |shard| SystemCommand::Recover {
        shard,
        incarnation: transport::Incarnation(1),
        from: NodeId(left.local()),
    };
    propose(&left, recover(ShardId(0))).await.unwrap();
    eventually("the parent gives up the upper shards", || async {
        let stored = machines[0].stores().groups().unwrap();
        stored.contains(&group_of(UPPER))
    })
    .await;
    left.submit(ShardId(0), Vec::new(), TIMEOUT).await.unwrap();
    assert!(
        !left.holds(UPPER),
        "the upper shards wait for their recovery"
    );
    propose(&left, recover(UPPER)).await.unwrap();
    holds_all(&left, 2).await;
    work.await_all(&left).await;
    work.send_many(&left, 60).await;
    work.await_all(&left).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_missed_a_split_keeps_the_upper_half_when_another_recovers_the_lower() {
    let network = MemoryNetwork::default();
    let (machines, nodes, mut work) = one_group(&network).await;
    let group = cluster::system::NewGroup {
        first: UPPER,
        incarnation: transport::Incarnation(1),
        replicas: nodes.iter().map(|node| (NodeId(node.local()), 0)).collect(),
    };
    propose(&nodes[0], SystemCommand::RecordSplit(group))
        .await
        .unwrap();
    let recover = |shard, from: &Groups| SystemCommand::Recover {
        shard,
        incarnation: transport::Incarnation(1),
        from: NodeId(from.local()),
    };
    propose(&nodes[0], recover(ShardId(0), &nodes[1]))
        .await
        .unwrap();
    eventually("the others have set the lower half aside", || async {
        machines[2]
            .stores()
            .groups()
            .unwrap()
            .contains(&group_of(ShardId(0)).aside())
    })
    .await;
    propose(&nodes[0], recover(UPPER, &nodes[2])).await.unwrap();
    work.await_all(&nodes[2]).await;
    work.send_many(&nodes[2], 60).await;
    work.await_all(&nodes[2]).await;
}

#[tokio::test(start_paused = true)]
async fn the_upper_half_that_a_crashed_node_keeps_has_the_entries_of_its_log() {
    let mut machines = machines(&MemoryNetwork::default(), 3);
    machines[2].never_flush();
    let (mut machines, mut nodes, mut work) = with_work(machines).await;
    let group = nodes[2].group(ShardId(0)).unwrap();
    let flushed = group.host().with(|machine| machine.store().flush());
    flushed.await.unwrap().unwrap();
    drop(group);
    work.send_many(&nodes[0], 60).await;
    work.await_all(&nodes[2]).await;
    let applied = nodes[2].group(ShardId(0)).unwrap().applied();
    let group = cluster::system::NewGroup {
        first: UPPER,
        incarnation: transport::Incarnation(1),
        replicas: nodes.iter().map(|node| (NodeId(node.local()), 0)).collect(),
    };
    machines[2].crash(nodes.remove(2), 0);
    let stored = machines[2].stores().open(group_of(ShardId(0)));
    assert!(stored.unwrap().committed() < applied);
    propose(&nodes[0], SystemCommand::RecordSplit(group))
        .await
        .unwrap();
    let recover = |shard, from: &Groups| SystemCommand::Recover {
        shard,
        incarnation: transport::Incarnation(1),
        from: NodeId(from.local()),
    };
    propose(&nodes[0], recover(ShardId(0), &nodes[1]))
        .await
        .unwrap();
    machines[2].reconnect();
    let returned = machines[2].start(settings(3, 1)).await.unwrap();
    eventually("the lower half is set aside", || async {
        let stored = machines[2].stores().groups().unwrap();
        stored.contains(&group_of(ShardId(0)).aside())
    })
    .await;
    propose(&nodes[0], recover(UPPER, &returned)).await.unwrap();
    work.await_all(&returned).await;
}

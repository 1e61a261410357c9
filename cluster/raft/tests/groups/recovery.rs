//! Tests of recovery from a single surviving node after a permanent loss of quorum.
//!
//! That node's data is kept, messages between shards are neither lost nor duplicated, new nodes receive replicas, and
//! the lost nodes may return with their old data.

use crate::common::work::{SHARDS, Work};
use crate::common::workers::deploy;
use crate::common::{Machine, TIMEOUT, agree, config, eventually, start_all, start_apart};
use cluster::outcome::Rejection;
use cluster::{SystemCommand, SystemOutcome};
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::node::recovery::RecoveryError;
use transport::{Incarnation, NodeId, ShardId};
use transport_memory::MemoryNetwork;

pub(crate) async fn propose(node: &Groups, command: SystemCommand) -> Result<(), Rejection> {
    let done = node.propose_system(vec![command], TIMEOUT).await.unwrap();
    match done.into_iter().next() {
        Some(SystemOutcome::Done { .. }) => Ok(()),
        Some(SystemOutcome::Rejected(refusal)) => Err(refusal),
        None => panic!("no outcome"),
    }
}

/// Proposes a `Recover` command. If an election interrupts the proposal, its retry finds the group already recovered.
async fn propose_recovery(node: &Groups, command: SystemCommand) {
    if let Err(rejection) = propose(node, command).await {
        assert!(
            rejection.message.contains("already recovered"),
            "{rejection:?}"
        );
    }
}

/// Recovers every shard from `node`.
async fn recover_shards(node: &Groups) {
    let system = node.system().borrow().clone();
    for (shard, assignment) in &system.groups {
        let recover = |from: u64| SystemCommand::Recover {
            shard: *shard,
            incarnation: assignment.incarnation,
            from: NodeId(from),
        };
        let stranger = propose(node, recover(77)).await.unwrap_err();
        assert_eq!(stranger.code, "E-move-impossible");
        propose_recovery(node, recover(node.local())).await;
        let twice = propose(node, recover(node.local())).await.unwrap_err();
        assert_eq!(twice.code, "E-wrong-incarnation");
    }
    eventually("every shard is led again", || async {
        let status = node.status().await;
        status
            .shards
            .iter()
            .all(|one| one.leader == Some(node.local()))
    })
    .await;
}

/// Runs a workload on three nodes and crashes two. Returns the survivor and the machines of the other two.
async fn two_of_three_lost(network: &MemoryNetwork, work: &mut Work) -> (Groups, Vec<Machine>) {
    let mut machines: Vec<Machine> = (1..=3).map(|label| Machine::new(network, label)).collect();
    let mut nodes = start_all(&machines, SHARDS).await;
    deploy(&nodes[0], SHARDS).await;
    work.send_many(&nodes[0], 60).await;
    work.await_all(&nodes[0]).await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    for at in [2, 1] {
        let lost = nodes.remove(at);
        machines[at].crash(lost, at as u64);
    }
    let left = nodes.remove(0);
    machines.remove(0);
    eventually("the loss is noticed", || async {
        left.system_has_no_quorum()
    })
    .await;
    (left, machines)
}

async fn all_whole(node: &Groups) {
    eventually("every shard has three replicas again", || async {
        let status = node.status().await;
        let whole = |one: &cluster_raft::status::ShardStatus| {
            one.replicas.len() == 3 && one.moving.is_none() && one.leader.is_some()
        };
        status.shards.iter().all(whole)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_cluster_recovers_from_one_node_and_new_nodes_join() {
    let network = MemoryNetwork::default();
    let mut work = Work::new();
    let (left, _lost) = two_of_three_lost(&network, &mut work).await;
    left.recover_system().await.unwrap();
    recover_shards(&left).await;
    work.await_all(&left).await;
    work.send_many(&left, 60).await;
    work.await_all(&left).await;
    let members = left.system().borrow().members.clone();
    for member in members.into_keys() {
        if member.0 != left.local() {
            propose(&left, SystemCommand::Remove { node: member })
                .await
                .unwrap();
        }
    }
    let mut joined = Vec::new();
    for label in [4, 5] {
        let machine = Machine::new(&network, label);
        let started = machine.start(config(label, Discovery::Expect(3), SHARDS));
        joined.push(started.await.unwrap());
    }
    all_whole(&left).await;
    work.send_many(&joined[0], 0).await;
    work.send_many(&left, 60).await;
    work.await_all(&left).await;
    agree(&[&left, &joined[0], &joined[1]]).await;
    let status = joined[1].status().await;
    let incarnations = status.shards.iter().map(|one| one.incarnation);
    assert!(
        incarnations
            .into_iter()
            .all(|incarnation| incarnation == Incarnation(2))
    );
}

#[tokio::test(start_paused = true)]
async fn lost_nodes_that_return_are_rebuilt() {
    let network = MemoryNetwork::default();
    let mut work = Work::new();
    let (left, lost) = two_of_three_lost(&network, &mut work).await;
    left.recover_system().await.unwrap();
    recover_shards(&left).await;
    work.send_many(&left, 60).await;
    let starts = lost.iter().map(|machine| {
        machine.reconnect();
        machine.start(config(machine.label.0, Discovery::Expect(3), SHARDS))
    });
    let back = futures::future::join_all(starts).await;
    let back: Vec<Groups> = back.into_iter().map(Result::unwrap).collect();
    all_whole(&left).await;
    work.send_many(&left, 60).await;
    work.await_all(&left).await;
    agree(&[&left, &back[0], &back[1]]).await;
    assert!(!left.system_has_no_quorum());
    // The returned nodes become leaders like any other node.
    let transferred = || async { left.transfer(ShardId(0), back[0].local()).await.is_ok() };
    eventually("a returned node takes the leadership", transferred).await;
    work.send_many(&left, 60).await;
    work.await_all(&back[0]).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_recovers_the_system_group_at_startup() {
    let network = MemoryNetwork::default();
    let mut work = Work::new();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    let nodes = start_all(&machines, SHARDS).await;
    deploy(&nodes[0], SHARDS).await;
    work.send_many(&nodes[0], 30).await;
    work.await_all(&nodes[0]).await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    for node in &nodes {
        node.shutdown().await;
    }
    drop(nodes);
    let mut config = config(1, Discovery::Expect(3), SHARDS);
    config.recover_system = true;
    let started = tokio::time::timeout(TIMEOUT, machines[0].start(config)).await;
    let left = started.expect("it does not wait for the others").unwrap();
    recover_shards(&left).await;
    work.sequence += 1000;
    work.send_many(&left, 30).await;
    work.await_all(&left).await;
}

/// Two of five nodes are lost: some shards lose their quorum, and the system group keeps its own.
#[tokio::test(start_paused = true)]
async fn shards_recover_while_the_system_group_has_its_quorum() {
    let network = MemoryNetwork::default();
    let mut machines: Vec<Machine> = (1..=5).map(|label| Machine::new(&network, label)).collect();
    let mut nodes = start_apart(&machines, 10).await;
    eventually("the five vote in the system group", || async {
        nodes[0].system().borrow().members.len() == 5
    })
    .await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    for at in [4, 3] {
        let lost = nodes.remove(at);
        machines[at].crash(lost, at as u64);
    }
    let gone: Vec<u64> = {
        let here: Vec<u64> = nodes.iter().map(Groups::local).collect();
        let members = nodes[0].system().borrow().members.clone();
        let ids = members.keys().map(|node| node.0);
        ids.filter(|id| !here.contains(id)).collect()
    };
    let mut recovered = Vec::new();
    let system = nodes[0].system().borrow().clone();
    for (shard, assignment) in &system.groups {
        let left = assignment
            .replicas
            .iter()
            .filter(|node| !gone.contains(&node.0));
        let left: Vec<&NodeId> = left.collect();
        if left.len() == 1 {
            let recover = SystemCommand::Recover {
                shard: *shard,
                incarnation: assignment.incarnation,
                from: *left[0],
            };
            propose_recovery(&nodes[0], recover).await;
            recovered.push(*shard);
        }
    }
    println!("recovered {recovered:?}");
    assert!(!recovered.is_empty(), "no shard had two replicas on them");
    for shard in (0..10).map(ShardId) {
        crate::common::write(&nodes[0], shard.0, 7).await;
    }
    all_whole(&nodes[0]).await;
    agree(&nodes.iter().collect::<Vec<_>>()).await;
    assert!(nodes[0].wait_ready(TIMEOUT).await);
}

#[tokio::test(start_paused = true)]
async fn restarted_survivors_recover_only_from_the_newest_copy() {
    let network = MemoryNetwork::default();
    let mut machines = crate::common::machines(&network, 5);
    let mut nodes = start_all(&machines, 1).await;
    machines[4].crash(nodes.remove(4), 1);
    let mut settings = nodes[3].system_state().settings.clone();
    settings.replace_after_ms += 1;
    let change = SystemCommand::Configure(settings.clone());
    propose(&nodes[3], change).await.unwrap();
    eventually("the fourth node has the change", || async {
        nodes[3].system_state().settings == settings
    })
    .await;
    for at in (0..4).rev() {
        machines[at].crash(nodes.remove(at), 1);
    }

    let [newest, mut outdated] = [4, 5].map(|label| config(label, Discovery::Expect(5), 1));
    outdated.recover_system = true;
    let startups = [newest.startup.clone(), outdated.startup.clone()];
    let operator = async {
        eventually("--recover-system has been refused", || async {
            startups[1].system_recovery().is_some()
        })
        .await;
        let refusal = startups[1].system_recovery().unwrap().run().await;
        let names_newest =
            matches!(&refusal, Err(RecoveryError::Outdated(node)) if node.name == "node-4");
        assert!(names_newest, "{refusal:?}");
        let recovery = startups[0].system_recovery().unwrap();
        assert!(recovery.preview().unwrap().is_none());
        recovery.run().await.unwrap();
    };
    machines[3..].iter().for_each(Machine::reconnect);
    let all = futures::future::join3(
        machines[3].start(newest),
        machines[4].start(outdated),
        operator,
    );
    let (newest, outdated, ()) = tokio::time::timeout(TIMEOUT, all).await.unwrap();
    for node in [newest.unwrap(), outdated.unwrap()] {
        assert_eq!(node.system_state().settings, settings);
    }
}

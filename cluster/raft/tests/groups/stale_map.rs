//! Tests a shard map that disagrees with a group's raft membership, as after a recovery of the system group from a node
//! that had missed moves.

use std::time::Duration;

use cluster::SystemCommand;
use cluster::placement::{Move, MoveReason};
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use transport::{NodeId, ShardId};
use transport_memory::MemoryNetwork;

use crate::common::{Machine, TIMEOUT, agree, config, eventually, machines, start_with, write};

const SHARD: ShardId = ShardId(0);
/// Longer than a node waits before it deletes an unassigned replica.
const REMOVAL_PERIOD: Duration = Duration::from_secs(14);

fn listed(nodes: &[Groups]) -> Vec<NodeId> {
    nodes[0].system().borrow().groups[&SHARD].replicas.clone()
}

/// Starts three nodes with one shard, and then moves one replica in the map only. Returns the node that it came from.
async fn with_stale_map(machines: &[Machine], replicas: u32) -> (Vec<Groups>, usize) {
    let nodes = start_with(machines, |label| {
        let mut config = config(label, Discovery::Expect(3), 1);
        config.founding.settings.replicas = replicas;
        config
    })
    .await;
    write(&nodes[0], SHARD.0, 1).await;
    eventually("the group is created", || async {
        nodes[0].system().borrow().groups[&SHARD].created
    })
    .await;
    let before = listed(&nodes);
    let id = |node: &Groups| NodeId(node.local());
    let from = nodes.iter().position(|node| id(node) == before[0]).unwrap();
    let to = nodes.iter().map(id).find(|node| !before.contains(node));
    let (shard, node, reason) = (SHARD, to.unwrap(), MoveReason::Rebalance);
    let steps = [
        Move::AddReplica { shard, node },
        Move::RemoveReplica {
            shard,
            node: before[0],
        },
    ];
    let commands = steps.into_iter().flat_map(|step| {
        [
            SystemCommand::BeginMove { step, reason },
            SystemCommand::EndMove { step, done: true },
        ]
    });
    let results = nodes[0].propose_system(commands.collect(), TIMEOUT).await;
    results.unwrap();
    eventually("the map has changed", || async { listed(&nodes) != before }).await;
    (nodes, from)
}

#[tokio::test(start_paused = true)]
async fn a_listed_replica_that_is_not_in_its_group_is_replaced() {
    let machines = machines(&MemoryNetwork::default(), 3);
    let (nodes, _) = with_stale_map(&machines, 2).await;
    let holders = || {
        let listed = listed(&nodes);
        let is_listed = move |node: &&Groups| listed.contains(&NodeId(node.local()));
        nodes.iter().filter(is_listed).collect::<Vec<_>>()
    };
    eventually("two listed replicas have state", || async {
        let mut filled = 0;
        for node in holders() {
            let applied = node.status().await.shards[0].applied;
            filled += usize::from(node.holds(SHARD) && applied > 0);
        }
        filled == 2
    })
    .await;
    write(&nodes[0], SHARD.0, 2).await;
    agree(&holders()).await;
}

#[tokio::test(start_paused = true)]
async fn the_last_copy_of_a_group_is_kept_although_the_map_does_not_list_it() {
    let machines = machines(&MemoryNetwork::default(), 3);
    let (nodes, from) = with_stale_map(&machines, 1).await;
    tokio::time::sleep(REMOVAL_PERIOD).await;
    assert!(nodes[from].holds(SHARD));
    write(&nodes[from], SHARD.0, 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_recovered_map_adopts_the_voters_of_a_group() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 5);
    let nodes = start_with(&machines, |label| config(label, Discovery::Expect(5), 1)).await;
    write(&nodes[0], SHARD.0, 1).await;
    let map_of = |at: usize| nodes[at].system_state().groups[&SHARD].clone();
    let id = |at: usize| NodeId(nodes[at].local());
    let (holders, others): (Vec<usize>, Vec<usize>) =
        (0..5).partition(|at| map_of(0).replicas.contains(&id(*at)));
    let [leaving, lost, staying]: [usize; 3] = holders.try_into().unwrap();
    let [outdated, replacement]: [usize; 2] = others.try_into().unwrap();
    eventually("the group is created", || async {
        map_of(outdated).created
    })
    .await;

    network.cut(machines[outdated].label);
    tokio::time::sleep(REMOVAL_PERIOD).await;
    let drained = nodes[staying].set_draining(id(leaving).0, true);
    drained.await.unwrap();
    eventually("the replica has moved", || async {
        !map_of(staying).replicas.contains(&id(leaving))
    })
    .await;
    let voters = map_of(staying).replicas;
    assert!(voters.contains(&id(replacement)));
    tokio::time::sleep(REMOVAL_PERIOD).await;

    // Of the replicas in the outdated map, only one remains.
    network.cut(machines[lost].label);
    nodes[outdated].recover_system().await.unwrap();
    assert_ne!(map_of(outdated).replicas, voters);
    machines[outdated].reconnect();
    eventually("the map lists the voters", || async {
        map_of(outdated).replicas == voters
    })
    .await;
    write(&nodes[outdated], SHARD.0, 2).await;
    agree(&[&nodes[staying], &nodes[replacement]]).await;
}

//! Tests that a group keeps its quorum if a zone is lost while a replica moves within it.

use cluster::SystemCommand;
use cluster_raft::membership::discovery::Discovery;
use transport::{NodeId, ShardId};
use transport_memory::MemoryNetwork;

use crate::common::{agree, config, eventually, machines, start_all, write};
use crate::recovery::propose;

#[tokio::test(start_paused = true)]
async fn a_group_survives_the_loss_of_the_zone_in_which_a_replica_moves() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 4);
    let mut nodes = start_all(&machines[..3], 1).await;
    let fourth = machines[3].start(config(4, Discovery::Expect(3), 1));
    nodes.push(fourth.await.unwrap());
    for (node, zone) in nodes.iter().zip(["a", "b", "c", "a"]) {
        let (node, zone) = (NodeId(node.local()), Some(zone.to_owned()));
        let set = SystemCommand::SetZone { node, zone };
        propose(&nodes[1], set).await.unwrap();
    }
    write(&nodes[1], 0, 1).await;
    let listed = || nodes[1].system_state().groups[&ShardId(0)].replicas.len();
    nodes[1].set_draining(nodes[0].local(), true).await.unwrap();
    eventually("both nodes of the zone have a replica", || async {
        listed() == 4
    })
    .await;

    network.cut(machines[0].label);
    network.cut(machines[3].label);
    write(&nodes[1], 0, 2).await;
    eventually("the move ends", || async { listed() == 3 }).await;
    write(&nodes[1], 0, 3).await;

    // The new replica votes: the group survives the loss of another zone.
    machines[3].reconnect();
    agree(&[&nodes[1], &nodes[2], &nodes[3]]).await;
    network.cut(machines[2].label);
    write(&nodes[1], 0, 4).await;
}

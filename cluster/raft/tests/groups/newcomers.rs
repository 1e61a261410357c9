//! An empty node that starts during an outage never displaces the nodes that hold the data.

use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use transport::ClusterId;
use transport_memory::MemoryNetwork;

use crate::common::{Machine, TIMEOUT, config, eventually, start_all};

/// Returns the three machines of a cluster, all of them down.
async fn outage(network: &MemoryNetwork) -> (Vec<Machine>, Option<ClusterId>) {
    let mut machines: Vec<_> = (1..=3).map(|label| Machine::new(network, label)).collect();
    let nodes = start_all(&machines, 1).await;
    let cluster = nodes[0].cluster();
    for (machine, node) in machines.iter_mut().zip(nodes) {
        machine.crash(node, 1);
    }
    machines.iter().for_each(Machine::reconnect);
    (machines, cluster)
}

async fn start_empty(machine: &Machine) -> Groups {
    let started = machine.start(config(4, Discovery::Expect(1), 1)).await;
    started.unwrap()
}

#[tokio::test(start_paused = true)]
async fn an_empty_cluster_dissolves_and_joins_the_nodes_that_return() {
    let network = MemoryNetwork::default();
    let (machines, cluster) = outage(&network).await;
    let mut machine = Machine::new(&network, 4);
    let newcomer = start_empty(&machine).await;
    assert!(newcomer.wait_ready(TIMEOUT).await);
    assert_ne!(newcomer.cluster(), cluster);
    let rejoin = async {
        let reason = newcomer.failed().await;
        assert!(reason.starts_with("E-cluster-dissolved"), "{reason}");
        machine.crash(newcomer, 1);
        machine.reconnect();
        start_empty(&machine).await
    };
    let both = async { tokio::join!(start_all(&machines, 1), rejoin) };
    let (nodes, newcomer) = tokio::time::timeout(TIMEOUT, both).await.unwrap();
    assert_eq!((nodes[0].cluster(), newcomer.cluster()), (cluster, cluster));
    eventually("the members know the newcomer", || async {
        nodes[0].system().borrow().members.len() == 4
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn an_empty_node_founds_nothing_beside_a_member_that_waits_for_its_quorum() {
    let network = MemoryNetwork::default();
    let (machines, cluster) = outage(&network).await;
    let (first, fourth) = (
        config(1, Discovery::Expect(3), 1),
        config(4, Discovery::Expect(1), 1),
    );
    let (member, empty) = (first.startup.clone(), fourth.startup.clone());
    let machine = Machine::new(&network, 4);
    let newcomer = async {
        eventually("the member waits", || async {
            member.waiting_for().contains("no quorum")
        })
        .await;
        machine.start(fourth).await.unwrap()
    };
    let others = async {
        eventually("the newcomer waits", || async {
            empty.waiting_for().contains("waiting to join")
        })
        .await;
        crate::common::start_with(&machines[1..], |label| {
            config(label, Discovery::Expect(3), 1)
        })
        .await
    };
    let (first, newcomer, _others) = tokio::join!(machines[0].start(first), newcomer, others);
    assert_eq!(
        (first.unwrap().cluster(), newcomer.cluster()),
        (cluster, cluster)
    );
}

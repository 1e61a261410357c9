//! Tests of when followers replace a leader. The long lease is an hour here, so only a probe can cause an election.

use std::time::Duration;

use crate::common::{
    Machine, TIMEOUT, await_leader, config, eventually, machines, start_with, write,
};
use crate::restarts::would_vote;
use cluster::{SystemCommand, SystemOutcome};
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use transport::ShardId;
use transport_memory::MemoryNetwork;
use vm::Semantics;

const HOUR_MS: u64 = 3_600_000;
/// Much longer than the silence before a probe, so that an election right after the probe would overlap with the lease.
const SHORT_LEASE_MS: u64 = 600;
const SHARD: ShardId = ShardId(0);

async fn start(machines: &[Machine], semantics: Semantics) -> Vec<Groups> {
    let nodes = start_with(machines, |label| {
        let mut config = config(label, Discovery::Expect(3), 1);
        config.founding.semantics.latest = semantics;
        config.timing.election_timeout_max_ms = HOUR_MS;
        config.timing.short_lease_ms = SHORT_LEASE_MS;
        config.timing.read_lease = Duration::from_millis(SHORT_LEASE_MS - 30);
        config.timing.network.release_after = Duration::from_millis(2 * HOUR_MS);
        config
    })
    .await;
    write(&nodes[0], 0, 1).await;
    nodes
}

fn leaders(nodes: &[Groups]) -> Vec<usize> {
    let all = 0..nodes.len();
    all.filter(|at| nodes[*at].leads(SHARD)).collect()
}

async fn outlast_the_short_lease() {
    tokio::time::sleep(Duration::from_millis(2 * SHORT_LEASE_MS)).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_left_the_bus_is_replaced_after_its_read_lease() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start(&machines, Semantics::new(4)).await;
    let old = await_leader(&nodes, SHARD).await;
    eventually("the leader has a lease", || async {
        nodes[old].lease(SHARD).await.is_some()
    })
    .await;
    network.cut(machines[old].label);
    eventually("there is a successor", || async {
        leaders(&nodes).iter().any(|at| *at != old)
    })
    .await;
    assert_eq!(nodes[old].lease(SHARD).await, None, "reads would be stale");
    write(&nodes[(old + 1) % 3], 0, 2).await;
}

#[tokio::test(start_paused = true)]
async fn silence_alone_leaves_the_long_lease_in_force() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start(&machines, Semantics::new(4)).await;
    // Every follower of the system group has heard from its leader once it knows the new version.
    let noop = vec![SystemCommand::SetPlacements(Vec::new())];
    let outcomes = nodes[0].propose_system(noop, TIMEOUT).await.unwrap();
    let SystemOutcome::Done { version } = outcomes[0] else {
        panic!("{outcomes:?}");
    };
    eventually("all nodes follow", || async {
        let mut states = nodes.iter().map(Groups::system);
        states.all(|state| state.borrow().version >= version)
    })
    .await;
    let before = leaders(&nodes);
    let labels = || machines.iter().map(|machine| machine.label);
    let links = labels().flat_map(|from| labels().map(move |to| (from, to)));
    network.block(&links.filter(|(from, to)| from != to).collect::<Vec<_>>());
    outlast_the_short_lease().await;
    for node in &nodes {
        assert!(!would_vote(&network, node.local()).await);
    }
    network.block(&[]);
    write(&nodes[0], 0, 2).await;
    assert_eq!(leaders(&nodes), before);
}

#[tokio::test(start_paused = true)]
async fn probes_do_not_count_while_an_old_binary_may_lead() {
    let network = MemoryNetwork::default();
    let machines = machines(&network, 3);
    let nodes = start(&machines, Semantics::new(3)).await;
    let before = leaders(&nodes);
    network.cut(machines[before[0]].label);
    outlast_the_short_lease().await;
    assert_eq!(leaders(&nodes), before);
}

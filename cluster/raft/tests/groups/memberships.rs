//! Tests of the states between two memberships of a group.

use std::time::Duration;

use cluster_raft::Groups;
use cluster_raft::errors::GroupError;
use cluster_raft::group::Group;
use transport::ShardId;
use transport_memory::MemoryNetwork;

use crate::common::{Machine, await_leader, eventually, machines, start_all, write};

const SHARD: ShardId = ShardId(0);

/// Returns three nodes, the group on its leader, and a follower.
async fn started(machines: &[Machine]) -> (Vec<Groups>, Group, u64) {
    let nodes = start_all(machines, 1).await;
    write(&nodes[0], 0, 1).await;
    let leader = await_leader(&nodes, SHARD).await;
    let (group, follower) = (
        nodes[leader].group(SHARD).unwrap(),
        nodes[(leader + 1) % 3].local(),
    );
    (nodes, group, follower)
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_change_of_voters_is_completed() {
    let machines = machines(&MemoryNetwork::default(), 3);
    let (_nodes, group, follower) = started(&machines).await;
    let mut voters = group.replicas().0;
    voters.retain(|voter| voter.node() != follower);
    let mut change = Box::pin(group.change_voters(voters, true));
    assert!(futures::poll!(change.as_mut()).is_pending());
    drop(change);
    while group.voter_sets().len() < 2 {
        tokio::task::yield_now().await;
    }
    eventually("one set of voters remains", || async {
        group.voter_sets().len() == 1
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn leadership_is_not_offered_to_a_learner() {
    let machines = machines(&MemoryNetwork::default(), 3);
    let (_nodes, group, follower) = started(&machines).await;
    let mut voters = group.replicas().0;
    voters.retain(|voter| voter.node() != follower);
    group.change_voters(voters, true).await.unwrap();
    let error = group
        .transfer(follower, Duration::from_secs(1))
        .await
        .unwrap_err();
    assert!(
        matches!(error, GroupError::Refused { .. })
            && error.to_string().contains("no voting replica"),
        "{error}"
    );
}

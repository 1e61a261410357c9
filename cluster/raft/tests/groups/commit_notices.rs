//! Tests that the delayed commit index of a busy shard is sent immediately if a request on a follower waits for it.
//!
//! The delay and the heartbeat interval are an hour here, so nothing else sends it.

use std::time::Duration;

use crate::common::{Machine, config, eventually, hashes, start_with, write};
use cluster_raft::Groups;
use cluster_raft::membership::discovery::Discovery;
use transport::ShardId;
use transport_memory::MemoryNetwork;

const HOUR_MS: u64 = 3_600_000;
const SHARD: ShardId = ShardId(0);

async fn start() -> Vec<Groups> {
    let network = MemoryNetwork::default();
    let machines: Vec<Machine> = (1..=3).map(|label| Machine::new(&network, label)).collect();
    start_with(&machines, |label| {
        let mut config = config(label, Discovery::Expect(3), 1);
        config.timing.heartbeat_ms = HOUR_MS;
        config.timing.election_timeout_min_ms = 10 * HOUR_MS;
        config.timing.election_timeout_max_ms = 12 * HOUR_MS;
        config.timing.short_lease_ms = 10 * HOUR_MS;
        config.timing.network.release_after = Duration::from_millis(13 * HOUR_MS);
        config.timing.network.commit_linger = Duration::from_millis(HOUR_MS);
        config
    })
    .await
}

/// Returns the shard's leader and a follower.
fn leader_and_follower(nodes: &[Groups]) -> (&Groups, &Groups) {
    let leader = nodes.iter().find(|node| node.leads(SHARD)).unwrap();
    let follower = nodes.iter().find(|node| !node.leads(SHARD)).unwrap();
    (leader, follower)
}

async fn applied(node: &Groups) -> u64 {
    let (_, units, _) = hashes(node).await[0];
    units
}

/// Writes until the follower has not applied the last write, and returns the leader's applied count. Several attempts
/// may be needed, because a resent append carries the commit index.
async fn write_until_follower_lags(leader: &Groups, follower: &Groups) -> u64 {
    for number in 0..200 {
        write(leader, 0, number).await;
        let units = applied(leader).await;
        if number >= 20 && applied(follower).await < units {
            return units;
        }
    }
    panic!("the follower learns of each commit immediately");
}

#[tokio::test(start_paused = true)]
async fn a_follower_read_sees_delayed_commits() {
    let nodes = start().await;
    let (leader, follower) = leader_and_follower(&nodes);
    let units = write_until_follower_lags(leader, follower).await;
    assert!(follower.read(SHARD, true).await.is_ok());
    assert!(applied(follower).await >= units);
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_on_a_follower_gets_commits_immediately() {
    let nodes = start().await;
    let (leader, follower) = leader_and_follower(&nodes);
    write_until_follower_lags(leader, follower).await;
    let listening = follower.subscribe(SHARD);
    write(leader, 0, 200).await;
    let units = applied(leader).await;
    eventually("the follower learns of the commit", || async {
        applied(follower).await >= units
    })
    .await;
    drop(listening);
}

//! Waits until a change of the system state has reached the nodes that hold shards.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use transport::{NodeId, ShardId};

use super::Gateway;
use super::queries::SystemVersion;
use super::queries::wire::{AnyQuery, Consistency, Pending};

const WAIT_MAX: Duration = Duration::from_secs(2);
/// The time after which a node that does not answer is left out.
const ANSWER_WITHIN: Duration = Duration::from_millis(250);
const POLL_EVERY: Duration = Duration::from_millis(10);

impl Gateway {
    /// Waits briefly until the reachable nodes have applied a version. Only latency may depend on this.
    pub(crate) async fn await_replicas(&self, version: u64) {
        let system = self.system();
        let mut nodes = BTreeMap::<NodeId, ShardId>::new();
        for (first, group) in &system.groups {
            nodes.extend(group.replicas.iter().map(|node| (*node, *first)));
        }
        let waits = nodes.into_iter().map(|(node, shard)| async move {
            while self
                .system_version_of(node, shard)
                .await
                .is_some_and(|applied| applied < version)
            {
                tokio::time::sleep(POLL_EVERY).await;
            }
        });
        if tokio::time::timeout(WAIT_MAX, join_all(waits))
            .await
            .is_err()
        {
            tracing::debug!(version, "a node is behind the system group");
        }
    }

    async fn system_version_of(&self, node: NodeId, shard: ShardId) -> Option<u64> {
        if node.0 == self.groups.local() {
            return Some(self.system().version);
        }
        let mut query = Pending::new(SystemVersion);
        let call = query.call(shard, Consistency::Local).ok()?;
        let reply = self.groups.call(node.0, call, ANSWER_WITHIN).await.ok()?;
        query.decode_response(&reply).ok()?;
        Some(query.response())
    }
}

//! Tells sockets and streams when they should move to another node.

use std::time::Duration;

use transport::ShardId;

use super::Gateway;

/// The shortest life of a connection. Without it, a client would reconnect in a busy loop while a shard has no leader.
const CONNECTION_TIME_MIN: Duration = Duration::from_secs(1);

impl Gateway {
    /// Returns a future that resolves once this node should no longer hold a lasting connection for `shard`.
    pub(crate) fn unfit_for(&self, shard: ShardId) -> impl Future<Output = ()> + use<> {
        let mut changes = self.groups.fitness();
        let earliest = tokio::time::Instant::now() + CONNECTION_TIME_MIN;
        async move {
            loop {
                // An error means that the node has stopped.
                let is_open = changes.wait_for(|it| !it.serves(shard)).await.is_ok();
                tokio::time::sleep_until(earliest).await;
                if !is_open || !changes.borrow().serves(shard) {
                    return;
                }
            }
        }
    }
}

//! Takes a diverged replica out of service and later resets it.
//!
//! From the moment it applies the verdict, the replica neither votes nor serves, even after a restart. Once placement
//! has removed it from its group, its state is set aside so that it can rejoin as a learner.

use std::sync::Arc;
use std::time::Duration;

use transport::ShardId;

use super::Replicas;
use crate::group::replica::LocalShard;
use crate::types::{Divergence, group_of};

/// The polling interval for replicas whose alarm was missed because they were not open yet.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Quarantines diverged replicas until the node stops.
pub(crate) async fn run(replicas: Arc<Replicas>) {
    loop {
        // Check after a timeout too.
        let _ = tokio::time::timeout(POLL_INTERVAL, replicas.opener.alarm.notified()).await;
        for local in replicas.open.shards() {
            if let Some(divergence) = local.agreement_status.divergence() {
                replicas.isolate(&local, &divergence).await;
            }
        }
    }
}

impl Replicas {
    /// Fences and closes a replica whose state machine has already stopped.
    async fn isolate(&self, local: &Arc<LocalShard>, divergence: &Divergence) {
        let shard = local.id;
        let flushed = local.group.host().with(|machine| machine.store().flush());
        if !matches!(flushed.await, Ok(Ok(()))) {
            tracing::warn!(%shard, "failed to flush a diverged replica; the evidence lacks its latest state");
        }
        if let Err(error) = self.quarantine.set(divergence) {
            // The replica stays stopped, and the next check retries.
            tracing::error!(%shard, %error, "failed to fence a diverged replica; will retry");
            return;
        }
        self.open.remove(shard);
        local.group.shutdown().await;
        self.report.trigger();
    }

    /// Resets the quarantined replicas that are no longer in the shard map.
    pub(super) async fn release(&self, is_unassigned: impl Fn(ShardId) -> bool) {
        for shard in self.quarantine.shards() {
            if is_unassigned(shard) && self.quarantine.is_backoff_over(shard) {
                self.reset(shard).await;
            }
        }
    }

    /// Sets the state aside and removes the log. Every step can be repeated after a crash, and the fence is lifted
    /// last.
    async fn reset(&self, shard: ShardId) {
        let group = group_of(shard);
        match self.stores.set_aside(group) {
            Ok(true) => {
                tracing::warn!(%shard, aside = %group.aside(), "the diverged state was set aside for inspection");
            }
            Ok(false) => {}
            Err(error) => {
                tracing::error!(%shard, %error, "failed to reset a diverged replica; will retry");
                return;
            }
        }
        if let Err(error) = self.groups.remove(group).await {
            tracing::error!(%shard, %error, "failed to reset a diverged replica; will retry");
            return;
        }
        if let Err(error) = self.quarantine.lift(shard) {
            tracing::error!(%shard, %error, "failed to reset a diverged replica; will retry");
            return;
        }
        self.report.trigger();
    }
}

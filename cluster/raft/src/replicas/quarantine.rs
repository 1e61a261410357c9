//! Takes a diverged replica out of service and later resets it.
//!
//! Once a replica learns that its state hash differs from the majority's, it neither votes nor serves, even after a
//! restart. After it is removed from its group, its state is set aside so that it can rejoin as a learner.

use std::sync::Arc;
use std::time::Duration;

use transport::ShardId;

use super::{ReplicaError, Replicas};
use crate::errors::MachineError;
use crate::group::replica::LocalGroup;
use crate::types::{Divergence, group_of};

/// How often to check for replicas that diverged while opening, whose notification is missed.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Quarantines diverged replicas until the node stops.
pub(crate) async fn run(replicas: Arc<Replicas>) {
    loop {
        let _ = tokio::time::timeout(POLL_INTERVAL, replicas.opener.alarm.notified()).await;
        for local in replicas.open.groups() {
            if let Some(divergence) = local.agreement_status.divergence() {
                replicas.isolate(&local, &divergence).await;
            }
        }
    }
}

impl Replicas {
    /// Quarantines and closes a diverged replica, whose state machine has already stopped.
    async fn isolate(&self, local: &Arc<LocalGroup>, divergence: &Divergence) {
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
                match self.reset(shard).await {
                    Ok(()) => self.report.trigger(),
                    Err(error) => {
                        tracing::error!(%shard, %error, "failed to reset a diverged replica; will retry");
                    }
                }
            }
        }
    }

    /// Moves a diverged state aside, removes the log, and ends the quarantine last, so it can be repeated after a
    /// crash.
    async fn reset(&self, shard: ShardId) -> Result<(), ReplicaError> {
        let group = group_of(shard);
        if self.stores.set_aside(group).map_err(MachineError::from)? {
            tracing::warn!(%shard, aside = %group.aside(), "the diverged state was set aside for inspection");
        }
        self.groups.remove(group).await?;
        Ok(self.quarantine.lift(shard).map_err(MachineError::broken)?)
    }
}

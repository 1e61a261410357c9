//! Keeps each shard's history within its share of the node's size limit.
//!
//! The leader prunes the oldest history through log commands, one at a time, so that all replicas retain the same
//! records. If nothing more can be pruned, it warns and backs off.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::command::{Prune, PruneFrom};
use cluster::outcome::Pruned;
use cluster::{Command, Outcome, query};
use tokio::time::Instant;
use transport::ShardId;

use super::{DriverParts, settings};

/// The percentage of the limit to prune down to, so that not every new step triggers pruning.
const KEPT_PERCENT: u64 = 90;

/// The backoff after history could not be pruned below the limit.
const BACKOFF: Duration = Duration::from_secs(60);

/// Prunes history while this node is the leader. Returns immediately if there is no limit.
pub(crate) async fn run(parts: Arc<DriverParts>) {
    if parts.limits.history_bytes_max == 0 {
        return;
    }
    let check_interval = Duration::from_millis(parts.limits.history_check_ms);
    let mut backoffs: BTreeMap<ShardId, Instant> = BTreeMap::new();
    loop {
        tokio::time::sleep(check_interval).await;
        backoffs.retain(|_, until| Instant::now() < *until);
        for shard in parts.extent.shards().map(ShardId) {
            if parts.group.leads()
                && !backoffs.contains_key(&shard)
                && !limit(&parts.of_shard(shard)).await
            {
                backoffs.insert(shard, Instant::now() + BACKOFF);
            }
        }
    }
}

/// Prunes a shard whose history exceeds its share of the limit. Returns false if that is impossible.
async fn limit(parts: &DriverParts) -> bool {
    let locals = parts.router.locals();
    let shards = locals.iter().flat_map(|local| local.shards()).count();
    let part = parts.limits.history_bytes_max / shards.max(1) as u64;
    drop(locals);
    match query::history_size(&*parts.reader) {
        Ok(size) if size.bytes > part && !prune(parts, part).await => {
            tracing::warn!(
                shard = %parts.shard, bytes = size.bytes, part,
                "history exceeds the shard's share of the size limit, and nothing more can be pruned"
            );
            return false;
        }
        Ok(_) => {}
        Err(error) => {
            tracing::debug!(shard = %parts.shard, %error, "failed to measure the history size");
        }
    }
    true
}

/// Prunes until the history is small enough. Returns false if nothing more can be pruned.
async fn prune(parts: &DriverParts, part: u64) -> bool {
    let keep_bytes = part / 100 * KEPT_PERCENT;
    let (mut steps, mut pruned_in_pass) = (0, 0);
    let mut from: Option<PruneFrom> = None;
    loop {
        let command = Command::Prune(Prune {
            keep_bytes,
            floor_steps: parts.limits.history_floor_steps,
            from: from.take(),
        });
        let command = settings::background(parts, command);
        let pruned = match parts.try_propose(command).await {
            Ok(outcomes) => match outcomes.into_iter().next() {
                Some(Outcome::Pruned(pruned)) => pruned,
                // The shard has stopped.
                _ => return true,
            },
            // Leadership was lost or the shard is overloaded. The next check continues.
            Err(_) => return true,
        };
        steps += pruned.steps;
        pruned_in_pass += pruned.steps;
        match pruned {
            Pruned { history_bytes, .. } if history_bytes <= keep_bytes => {
                tracing::info!(shard = %parts.shard, steps, history_bytes, "old history pruned");
                return true;
            }
            Pruned {
                next: Some(next), ..
            } => from = Some(next),
            // The scan reached the end and pruned something, so scan again.
            Pruned { next: None, .. } if pruned_in_pass > 0 => pruned_in_pass = 0,
            Pruned { next: None, .. } => return false,
        }
    }
}

//! Counts the requests that a paused cluster holds, and ends the pause.

use std::collections::BTreeMap;

use api::RequestCount;
use cluster::system::SystemCommand;
use futures::future::try_join_all;
use transport::Address;
use vm::Semantics;

use super::Administration;
use crate::gateway::GatewayError;
use crate::gateway::queries::RequestCounts;

/// The time that a silent service is given anyway.
const GRACE_MS: u64 = 30_000;
/// A grace period cannot be shortened once it has begun, so a mistyped one must not stop the timers for long.
const GRACE_MS_MAX: u64 = 600_000;

impl Administration {
    /// Returns the services of all namespaces that have open requests.
    ///
    /// # Errors
    /// If a shard cannot be read or an upgrade is in progress.
    pub async fn request_counts(&self) -> Result<Vec<RequestCount>, GatewayError> {
        if !self.gateway.supports(Semantics::pauses_restores) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let reads = self
            .gateway
            .shards()
            .into_iter()
            .map(|shard| self.gateway.read(shard, RequestCounts));
        let mut sums = BTreeMap::<Address, u64>::new();
        for (service, count) in try_join_all(reads).await?.into_iter().flatten() {
            *sums.entry(service).or_default() += count;
        }
        let counts = sums.into_iter().map(|(service, requests)| RequestCount {
            namespace: service.namespace().to_string(),
            service: service.name().to_owned(),
            requests,
        });
        Ok(counts.collect())
    }

    /// Ends the pause of a restored cluster. Returns whether it was paused.
    ///
    /// # Errors
    /// If the grace period is too long, or the system group has no leader in time.
    pub async fn end_pause(&self, grace_ms: Option<u64>) -> Result<bool, GatewayError> {
        let grace_ms = grace_ms.unwrap_or(GRACE_MS);
        if grace_ms > GRACE_MS_MAX {
            return Err(GatewayError::BadRequest(format!(
                "the grace period of {grace_ms} ms is too long; expected at most 10 minutes"
            )));
        }
        // Earlier releases cannot decode the command, and only a paused cluster is known to exclude them.
        let is_paused = self.gateway.system().is_paused();
        if is_paused {
            self.change(SystemCommand::EndPause { grace_ms }).await?;
        }
        Ok(is_paused)
    }
}

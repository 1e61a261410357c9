//! Guards features that require all nodes to run the current release.
//!
//! This node's compiler may produce programs that an earlier release cannot read, which would make replicas diverge. A
//! deploy therefore waits until the latest semantics version is active.

use std::time::Duration;

use cluster::codes;
use cluster::outcome::Rejection;

use super::{Gateway, GatewayError};

/// How long a deploy waits for an upgrade to finish.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(5);

impl Gateway {
    /// Returns whether the active semantics version, and therefore every member, supports `feature`.
    pub(crate) fn supports(&self, feature: fn(u32) -> bool) -> bool {
        feature(self.system().semantics)
    }

    /// Waits until the cluster uses the semantics version that this node's compiler targets. A single-node cluster
    /// activates that version automatically, shortly after an upgrade.
    ///
    /// # Errors
    /// `E-semantics` if nodes of an earlier release are still serving after the timeout.
    pub(crate) async fn await_upgrade(&self) -> Result<(), GatewayError> {
        let mut states = self.groups.system();
        let upgraded = states.wait_for(|state| state.semantics >= vm::semantics::LATEST);
        let result = tokio::time::timeout(UPGRADE_TIMEOUT, upgraded).await;
        match result {
            Ok(Ok(_)) => Ok(()),
            _ => Err(self.upgrade_in_progress()),
        }
    }

    /// Returns the error for a request that nodes of an earlier release cannot process.
    pub(crate) fn upgrade_in_progress(&self) -> GatewayError {
        GatewayError::Refused(Rejection::new(
            codes::SEMANTICS,
            "nodes of an earlier release are still serving and cannot process this request; send it to one of \
             them, or wait for the upgrade to finish",
        ))
    }
}

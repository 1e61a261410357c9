//! Loads newer time zone rules into the cluster.

use cluster::system::SystemCommand;
use vm::Semantics;
use vm::time_zones::Release;

use super::Administration;
use crate::gateway::GatewayError;

impl Administration {
    /// Makes a release the active one. The leaders of the shards then take it from the system group.
    ///
    /// # Errors
    /// If the cluster has newer rules, an upgrade is in progress, or the system group has no leader in time.
    pub async fn load_time_zones(&self, release: Release) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::replicates_time_zones) {
            return Err(self.gateway.needs_upgrade("loading time zone rules"));
        }
        self.change(SystemCommand::SetTimeZones(release))
            .await
            .map(drop)
    }
}

//! Loads newer time zone rules into the cluster.

use cluster::system::SystemCommand;
use vm::Semantics;
use vm::time_zones::Release;

use super::Administration;
use crate::gateway::GatewayError;

const YEAR_MS: u64 = 31_556_952_000;

impl Administration {
    /// Makes a release the active one. The leaders of the shards then take it from the system group.
    ///
    /// # Errors
    /// If the cluster has newer rules, an upgrade is in progress, or the system group has no leader in time.
    pub async fn load_time_zones(&self, release: Release) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::replicates_time_zones) {
            return Err(self.gateway.needs_upgrade("loading time zone rules"));
        }
        // Only a later release can replace it, so a mistyped year would block all real ones.
        let next_year = 1971 + self.gateway.groups().wall_ms() / YEAR_MS;
        if release
            .version()
            .get(..4)
            .and_then(|year| year.parse().ok())
            > Some(next_year)
        {
            let version = release.version();
            return Err(GatewayError::BadRequest(format!(
                "the time zone rules {version} have a year later than {next_year}; check the first line of tzdata.zi"
            )));
        }
        self.change(SystemCommand::SetTimeZones(release))
            .await
            .map(drop)
    }
}

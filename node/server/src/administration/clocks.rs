//! Confirms a jump of the nodes' clocks, which the cluster otherwise ignores.

use cluster::system::SystemCommand;
use vm::Semantics;

use super::Administration;
use crate::gateway::GatewayError;

impl Administration {
    /// Makes the cluster follow the clocks of most nodes, as it does when it starts.
    ///
    /// # Errors
    /// If an upgrade is in progress, or the system group has no leader in time.
    pub async fn confirm_clocks(&self) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::records_starts) {
            return Err(self.gateway.needs_upgrade("confirming the clocks"));
        }
        let after = self.gateway.system().clock_confirmations;
        self.change(SystemCommand::ConfirmClocks { after })
            .await
            .map(drop)
    }
}

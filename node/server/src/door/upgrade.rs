//! Waits until all nodes run one release. Deploys come before it, since what this node's compiler makes may have
//! something that an earlier program cannot read: replicas would differ. Guarantees: nothing is installed that a member
//! refuses. Left to others: putting the newer version in force (`cluster_raft::placement`).

use std::time::Duration;

use cluster::codes;
use cluster::outcome::Refusal;

use super::{Door, DoorError};

/// How long a deploy waits for an upgrade that is about to end.
const PATIENCE: Duration = Duration::from_secs(5);

impl Door {
    /// Whether the cluster follows this version of what scripts mean, so that every member knows what came with it.
    pub(super) fn supports(&self, feature: fn(u32) -> bool) -> bool {
        feature(self.system().semantics)
    }

    /// Returns once the cluster follows the version of what scripts mean that this node's compiler writes for. A single
    /// node puts it in force a moment after its upgrade.
    ///
    /// # Errors
    /// `E-semantics` where nodes of an earlier release still serve after some seconds.
    pub(super) async fn await_one_release(&self) -> Result<(), DoorError> {
        let mut states = self.groups.system();
        let is_one = states.wait_for(|state| state.semantics >= vm::semantics::LATEST);
        let told = tokio::time::timeout(PATIENCE, is_one).await;
        match told {
            Ok(Ok(_)) => Ok(()),
            _ => Err(self.not_one_release()),
        }
    }

    /// Why something is refused that nodes of an earlier release could not read.
    pub(super) fn not_one_release(&self) -> DoorError {
        DoorError::Refused(Refusal::new(
            codes::SEMANTICS,
            "nodes of an earlier release still serve, and could not read this: ask one of them, or wait for the end of \
             the upgrade",
        ))
    }
}

//! The checks that precede a forced recovery, for a node that serves and for one that still waits for a quorum.
//!
//! The system group is never recovered while it has a quorum, or while a reachable node has a newer copy.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use transport::ShardId;

use super::Groups;
use crate::replicas::system_group::SystemGroup;
use crate::replicas::{Replicas, system_recovery};
use crate::status::{GroupCopy, copies};
use crate::types::{NodeId, NodeInfo};

/// The time allowed for a recovered system group to elect its only member.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the system group was not recovered.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// No recovery is needed.
    #[error("a majority of the system group's voters is reachable, so it recovers automatically")]
    HasQuorum,
    /// This node has nothing to recover from.
    #[error("this node has no copy of the system group; choose another node, or restore a backup")]
    NoCopy,
    /// The recovery would discard the newer copy on this node.
    #[error(
        "{name} has a newer copy of the system group, which this recovery would discard; run `troupe cluster \
         recover --system --url {http}`",
        name = .0.name,
        http = .0.http
    )]
    Outdated(NodeInfo),
    /// The recovery has started, but did not finish.
    #[error("{0}")]
    Failed(String),
}

/// Recovers the system group from this node.
pub struct SystemRecovery {
    pub(super) system: Arc<SystemGroup>,
    pub(super) replicas: Arc<Replicas>,
}

impl SystemRecovery {
    /// Returns the node that has the newest reachable copy, or `None` if that is this node.
    ///
    /// # Errors
    /// `HasQuorum` or `NoCopy`.
    pub fn preview(&self) -> Result<Option<NodeInfo>, RecoveryError> {
        let router = &self.replicas.router;
        let own = router.system().ok_or(RecoveryError::NoCopy)?;
        if !router.system_has_no_quorum() {
            return Err(RecoveryError::HasQuorum);
        }
        match copies::newer_system_copy(router) {
            None if !own.group.is_initialised() => Err(RecoveryError::NoCopy),
            newer => Ok(newer.map(|copy| copy.info)),
        }
    }

    /// Makes this node the only voter of the system group, and waits until it leads.
    ///
    /// # Errors
    /// See [`RecoveryError`].
    pub fn run(&self) -> BoxFuture<'_, Result<(), RecoveryError>> {
        Box::pin(async move {
            match self.preview()? {
                Some(newer) => Err(RecoveryError::Outdated(newer)),
                None => self.force().await,
            }
        })
    }

    /// Like [`SystemRecovery::run`], without any check.
    pub(super) async fn force(&self) -> Result<(), RecoveryError> {
        let recovered = self.system.recover(&self.replicas.info).await;
        recovered.map_err(|error| RecoveryError::Failed(error.to_string()))?;
        let led =
            system_recovery::await_leadership(&self.replicas.router, LEADERSHIP_TIMEOUT).await;
        self.replicas.report.trigger();
        led.map_err(|error| RecoveryError::Failed(error.to_string()))
    }
}

impl Groups {
    /// Returns the reachable copies of the group that starts at `first`, including those that the shard map lacks.
    #[must_use]
    pub fn copies(&self, first: ShardId) -> Vec<GroupCopy> {
        copies::of_group(self.router(), first)
    }

    /// Returns the ids and names of the reachable nodes that have not opened their replicas yet.
    #[must_use]
    pub fn starting_nodes(&self) -> Vec<(NodeId, String)> {
        let reports = self.router().board.cluster_reports().into_iter();
        let starting = reports.filter(|report| !report.serving);
        starting
            .map(|report| (report.node, report.info.name))
            .collect()
    }
}

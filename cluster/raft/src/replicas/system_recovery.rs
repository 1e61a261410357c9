//! Recovers the system group after it has permanently lost its quorum.
//!
//! An operator makes one node the only member of a new incarnation. The surviving nodes see that in its reports and
//! rejoin as learners, keeping their ids and shard replicas. Votes never count across incarnations.

use std::sync::Arc;
use std::time::Duration;

use transport::Incarnation;

use super::ReplicaError;
use super::system_group::SystemGroup;
use crate::errors::GroupError;
use crate::routing::Router;
use crate::types::{NodeInfo, SYSTEM};

/// How often to check whether another node has recovered the system group, if no heartbeat arrives sooner.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl SystemGroup {
    /// Starts a new incarnation from the local replica, with this node as its only member.
    pub(crate) async fn recover(&self, info: &NodeInfo) -> Result<(), ReplicaError> {
        let incarnation = Incarnation(self.incarnations.of(SYSTEM).0 + 1);
        tracing::warn!(%incarnation, "recovering the system group with this node as its only member");
        if let Some(system) = self.replicas.system() {
            system.group.close().await;
        }
        // Record the incarnation first, so that this node ignores the old one from here on.
        self.incarnations.record(SYSTEM, incarnation)?;
        let own = self.local().into();
        self.groups.claim(SYSTEM, own, info.clone()).await?;
        self.open().await
    }

    /// Discards the local replica and reopens it empty, to join the recovered system group. `incarnation` is recorded
    /// last, so every step can be repeated after a crash.
    async fn rejoin(&self, incarnation: Incarnation) -> Result<(), ReplicaError> {
        if let Some(system) = self.replicas.system() {
            system.group.close().await;
        }
        let kept = self.stores.set_aside(SYSTEM);
        kept.map_err(|error| ReplicaError::State(error.to_string()))?;
        self.groups.remove(SYSTEM).await?;
        self.incarnations.record(SYSTEM, incarnation)?;
        self.open().await
    }
}

/// Runs until the node stops: rejoins the system group after another node recovers it, and repairs a damaged replica.
pub(crate) async fn follow(system: Arc<SystemGroup>, router: Arc<Router>) {
    let board = &router.board;
    loop {
        board.changed(POLL_INTERVAL).await;
        let incarnation = board.system_incarnation();
        if incarnation <= system.incarnations.of(SYSTEM) {
            if let Err(error) = system.rebuild_if_damaged(&router).await {
                tracing::error!(%error, "cannot rebuild the damaged replica of the system group");
            }
            continue;
        }
        tracing::warn!(%incarnation, "the system group was recovered in a new incarnation; this node is rejoining it");
        if let Err(error) = system.rejoin(incarnation).await {
            tracing::error!(%error, "failed to join the new incarnation of the system group; will retry");
        }
    }
}

/// Waits until this node leads the recovered system group.
pub(crate) async fn await_leadership(router: &Router, at_most: Duration) -> Result<(), GroupError> {
    let leads = async {
        loop {
            if router.system().is_some_and(|one| one.group.leads()) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let led = tokio::time::timeout(at_most, leads).await;
    led.map_err(|_| GroupError::Deadline {
        group: SYSTEM,
        after: at_most,
    })
}

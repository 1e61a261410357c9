//! The incarnation of the system group. It begins a new one when an operator lets one node go on alone, after
//! most of the nodes that voted are gone for good; the other nodes that are left hear of it and begin
//! anew as its learners. The reports of nodes come before it, the system group after it. Guarantees:
//! nodes of two incarnations never count each other's votes; a node keeps its own id and its replicas. Left to
//! others: whether it is right to do so (the operator), the shards' own lives (`reconcile`).

use std::sync::Arc;
use std::time::Duration;

use transport::Incarnation;

use super::ReplicaError;
use super::system_group::SystemGroup;
use crate::errors::GroupError;
use crate::routing::Router;
use crate::types::{NodeInfo, SYSTEM};

/// How often to look for a newer incarnation, where nothing is heard.
const LOOK: Duration = Duration::from_millis(500);

impl SystemGroup {
    /// This node goes on alone as the system group, from what it holds.
    pub(crate) async fn go_on_alone(&self, info: &NodeInfo) -> Result<(), ReplicaError> {
        let incarnation = Incarnation(self.incarnations.of(SYSTEM).0 + 1);
        tracing::warn!(%incarnation, "this node goes on alone as the system group");
        if let Some(system) = self.replicas.system() {
            system.group.close().await;
        }
        // First the incarnation: from here on this node hears no node of the old one.
        self.incarnations.note(SYSTEM, incarnation)?;
        let own = self.local().into();
        self.groups.claim(SYSTEM, own, info.clone()).await?;
        self.open().await
    }

    /// Every step may be done again after a crash; the incarnation is noted last.
    async fn begin_anew(&self, incarnation: Incarnation) -> Result<(), ReplicaError> {
        if let Some(system) = self.replicas.system() {
            system.group.close().await;
        }
        let kept = self.stores.set_aside(SYSTEM);
        kept.map_err(|error| ReplicaError::State(error.to_string()))?;
        self.groups.remove(SYSTEM).await?;
        self.incarnations.note(SYSTEM, incarnation)?;
        self.open().await
    }
}

/// Restarts as a learner when a newer incarnation is reported, and rebuilds a damaged replica, for as long as
/// this node runs.
pub(crate) async fn follow(system: Arc<SystemGroup>, router: Arc<Router>) {
    let board = &router.board;
    loop {
        board.changed(LOOK).await;
        let incarnation = board.system_incarnation();
        if incarnation <= system.incarnations.of(SYSTEM) {
            if let Err(error) = system.rebuild_if_damaged(&router).await {
                tracing::error!(%error, "cannot rebuild the damaged replica of the system group");
            }
            continue;
        }
        tracing::warn!(%incarnation, "the system group goes on in a new incarnation; this node joins it");
        if let Err(error) = system.begin_anew(incarnation).await {
            tracing::error!(%error, "this node does not join the new incarnation of the system group yet");
        }
    }
}

/// Whether too few of the voters of the system group are heard for it to go on by itself.
pub(crate) fn has_no_quorum(router: &Router) -> bool {
    let Some(system) = router.system() else {
        return false;
    };
    let (voters, _) = system.group.members();
    let heard = voters.iter().filter(|node| router.is_heard(**node));
    heard.count() * 2 <= voters.len()
}

/// Waits until the node that went on alone leads.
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

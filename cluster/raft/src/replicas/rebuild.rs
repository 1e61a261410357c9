//! Replaces a replica whose state is damaged with a copy from its leader.
//!
//! A replica discards its data only while another node leads the group and reports no damage. The last
//! usable copy therefore stays in service, and only the reads that touch its damaged part fail. `replication::repairs`
//! keeps raft safe while the replica catches up.

use std::sync::Arc;
use std::time::Duration;

use cluster::store::GroupId;
use cluster::system::ShardAssignment;
use tokio::time::Instant;
use transport::ShardId;

use super::system_group::SystemGroup;
use super::{ReplicaError, Replicas};
use crate::group::Group;
use crate::leadership::transfer::TIMEOUT;
use crate::replication::messages::ReplicaAddress;
use crate::routing::Router;
use crate::types::{NodeId, SYSTEM, group_of};

/// How long a starting node whose system state is damaged waits for a leader that can replace it.
const LEADER_WAIT: Duration = Duration::from_secs(15);

impl Replicas {
    /// Closes the replica of a shard if it is damaged and can be rebuilt. It is empty when it opens again.
    pub(super) async fn close_if_damaged(&self, shard: ShardId, assignment: &ShardAssignment) {
        let (id, repairs) = (group_of(shard), &self.groups.network.repairs);
        let Some(cause) = repairs.damage(id) else {
            return;
        };
        let incarnation = self.incarnations.of(id);
        let is_replaced = incarnation != assignment.incarnation || self.quarantine.holds(shard);
        if is_replaced || repairs.is_backing_off(id) {
            return;
        }
        let open = self.open.group(shard).map(|local| local.group.clone());
        if let Some(group) = &open {
            // Only a leader can send the copy, so a damaged leader must first make way for another.
            step_down(&self.router, group).await;
        }
        if !is_intact_peer(&self.router, id, self.router.leader_of(shard)) {
            return;
        }
        if let Some(group) = open {
            self.open.remove(shard);
            group.close().await;
        }
        let address = ReplicaAddress::new(id, incarnation).numbered(self.incarnations.number(id));
        if let Err(error) = self.groups.begin_rebuild(address, cause).await {
            tracing::error!(%shard, %error, "cannot start to rebuild a damaged replica");
        }
        self.report.trigger();
    }
}

impl SystemGroup {
    /// Rebuilds this node's replica of the system group if it is damaged and can be rebuilt.
    pub(super) async fn rebuild_if_damaged(&self, router: &Router) -> Result<(), ReplicaError> {
        let repairs = &self.groups.network.repairs;
        let Some(cause) = repairs.damage(SYSTEM) else {
            return Ok(());
        };
        if repairs.is_backing_off(SYSTEM) {
            return Ok(());
        }
        let open = self.replicas.system().map(|system| system.group);
        if let Some(group) = &open {
            step_down(router, group).await;
        }
        if !is_intact_peer(router, SYSTEM, router.system_leader()) {
            return Ok(());
        }
        if let Some(group) = open {
            group.close().await;
        }
        let address = ReplicaAddress::new(SYSTEM, self.incarnations.of(SYSTEM));
        self.groups.begin_rebuild(address, cause).await?;
        self.open().await
    }

    /// Opens the replica when the node starts. If damage prevents that, waits for a leader and rebuilds the replica.
    pub(crate) async fn open_or_rebuild(&self, router: &Arc<Router>) -> Result<(), ReplicaError> {
        let Err(error) = self.open().await else {
            return Ok(());
        };
        let deadline = Instant::now() + LEADER_WAIT;
        while self.groups.network.repairs.damage(SYSTEM).is_some() && Instant::now() < deadline {
            self.rebuild_if_damaged(router).await?;
            if self.replicas.system().is_some() {
                return Ok(());
            }
            router
                .board
                .changed(Duration::from_millis(router.limits.report_ms))
                .await;
        }
        Err(error)
    }
}

/// Returns whether `node` is another node, is alive, and reports no damage in its replica of the group.
fn is_intact_peer(router: &Router, group: GroupId, node: Option<NodeId>) -> bool {
    let recently = 2 * Duration::from_millis(router.limits.report_ms);
    node.is_some_and(|node| {
        node != router.endpoint.local
            && router.board.silence(node) < recently
            && !router
                .board
                .health(node)
                .is_some_and(|health| health.is_damaged(group))
    })
}

/// Transfers leadership, if this node has it, to a voter whose replica is intact.
async fn step_down(router: &Router, group: &Group) {
    let (voters, _) = group.members();
    for node in voters {
        if group.leads()
            && is_intact_peer(router, group.id(), Some(node))
            && let Err(error) = group.transfer(node, TIMEOUT).await
        {
            tracing::debug!(group = %group.id(), node, %error, "a damaged leader did not step down");
        }
    }
}

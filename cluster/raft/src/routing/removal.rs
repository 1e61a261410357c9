//! Notifies and detects nodes that were removed from the cluster and return with their data.
//!
//! A node that is joining, or has rejoined, does not count as removed.

use cluster::SystemState;
use transport::NodeId;

use super::Router;
use crate::heartbeat::{self, Heartbeat, Removal};

/// The message for a node that is not a member. It cannot tell a removal from a recovery that has lost its admission.
pub const REMOVED: &str = "this node was removed from the cluster, or the system group was recovered from a node \
     that did not know it; after a recovery, keep its data directory, which may have the newest data, and see \
     `troupe cluster recover --help`";

impl Router {
    /// Sends a removal notice to each node that sends member heartbeats but is not a member. Only the system group's
    /// leader may call this, because its member list is the newest.
    pub(crate) async fn notify_removed(&self, state: &SystemState) {
        let (Some(cluster), Some(system)) = (state.cluster, self.system()) else {
            return;
        };
        let reporting = self.board.reporting_nodes().into_iter();
        let removed = reporting.filter(|node| !state.members.contains_key(&NodeId(*node)));
        for node in removed {
            let removal = Removal {
                node,
                cluster,
                incarnation: system.incarnation,
                version: state.version,
            };
            heartbeat::broadcast(&self.endpoint, &Heartbeat::Removal(removal)).await;
        }
    }

    /// Returns whether the shard map may have missed changes in a recovery or restore, so that groups must correct it.
    pub(crate) fn may_have_outdated_map(&self, state: &SystemState) -> bool {
        state.semantics.adopts_voters()
            && self
                .system()
                .is_some_and(|system| system.group.is_recovered())
    }

    /// Returns whether a removal notice is newer than this node's own member list.
    pub(crate) fn is_removed(&self) -> bool {
        let (Some(removal), Some(system)) = (self.board.removal(), self.system()) else {
            return false;
        };
        let state = self.states.borrow();
        if state.members.contains_key(&NodeId(self.endpoint.local)) {
            (removal.incarnation, removal.version) > (system.incarnation, state.version)
        } else {
            // After a recovery of the system group, the local state may still be empty.
            removal.incarnation >= system.incarnation
        }
    }
}

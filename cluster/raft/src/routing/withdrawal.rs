//! Routes around the local replicas while this node is withdrawn.
//!
//! A replica with a hung disk cannot store the vote that deposes it, so its raft still claims to lead. The node therefore
//! acts as if it had no replica, as soon as the reports name another leader.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use transport::ShardId;

use super::Router;
use crate::errors::ProposeError;
use crate::group::replica::{LocalGroup, LocalSystem};
use crate::heartbeat::Progress;
use crate::types::{Condition, NodeId};

/// How often a request on a withdrawn node checks whether another node leads.
const SUCCESSOR_POLL: Duration = Duration::from_millis(20);

impl Router {
    /// Returns the condition of this node.
    pub(crate) fn condition(&self) -> Condition {
        self.fitness.borrow().condition
    }

    /// Returns whether a node leaves its work to the others.
    pub(crate) fn is_withdrawn(&self, node: NodeId) -> bool {
        if node == self.endpoint.local {
            self.condition().is_withdrawn()
        } else {
            self.board.progress(node).is_withdrawn
        }
    }

    /// Returns what this node reports of its progress.
    pub(crate) fn progress(&self) -> Progress {
        let state = Arc::clone(&self.states.borrow());
        let members = state.members.keys().map(|node| node.0);
        Progress {
            stall_ms: self.stall_ms.load(Ordering::Relaxed),
            is_withdrawn: self.condition().is_withdrawn(),
            unheard: members.filter(|node| !self.is_reachable(*node)).collect(),
        }
    }

    /// Returns the local replica of `shard`, if requests may use it.
    pub(crate) fn usable(&self, shard: ShardId) -> Option<Arc<LocalGroup>> {
        let is_leader = || self.leader_of(shard) == Some(self.endpoint.local);
        self.local(shard)
            .filter(|_| !self.condition().is_withdrawn() || is_leader())
    }

    /// Like [`Router::usable`], for the system group.
    pub(crate) fn usable_system(&self) -> Option<LocalSystem> {
        let is_leader = || self.system_leader() == Some(self.endpoint.local);
        self.system()
            .filter(|_| !self.condition().is_withdrawn() || is_leader())
    }

    /// Waits for a proposal to the local replica, but only for as long as that is usable.
    pub(super) async fn while_usable<T>(
        &self,
        shard: ShardId,
        proposal: impl Future<Output = Result<T, ProposeError>>,
    ) -> Result<T, ProposeError> {
        let abandoned = async {
            let mut changes = self.fitness.subscribe();
            while changes
                .wait_for(|fitness| fitness.condition.is_withdrawn())
                .await
                .is_ok()
                && self.usable(shard).is_some()
            {
                tokio::time::sleep(SUCCESSOR_POLL).await;
            }
        };
        tokio::select! {
            biased;
            result = proposal => result,
            () = abandoned => Err(ProposeError::Unknown {
                reason: format!("the leader of shard {shard} has stalled"),
            }),
        }
    }
}

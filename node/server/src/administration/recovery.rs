//! Recovers a group of shards or the system group from a single replica after a permanent loss of quorum.
//!
//! A healthy group with a quorum is never recovered, and possible data loss is reported before anything changes.

use api::ShardRange;
use cluster::codes;
use cluster::outcome::Rejection;
use cluster::system::SystemCommand;
use cluster_raft::status::ReplicaStatus;
use transport::{Incarnation, NodeId, ShardId};

use super::Administration;
use crate::gateway::{GatewayError, group_range};

/// The plan for recovering a shard's group.
#[derive(Clone, Debug)]
pub struct Recovery {
    /// The shard that the request named.
    pub shard: ShardId,
    /// The shards of its group.
    pub group: ShardRange,
    /// The group's current incarnation, a number that each recovery increases.
    pub incarnation: Incarnation,
    /// The surviving replica.
    pub from: ReplicaStatus,
    /// The last known status of the other replicas.
    pub others: Vec<ReplicaStatus>,
    /// Whether the group has stopped because its replicas diverged.
    pub stopped: bool,
}

impl Administration {
    /// Plans the recovery of a shard's group from the replica on `from`.
    ///
    /// # Errors
    /// `E-has-quorum`, `E-shard-unknown`, or `E-recover-source` if that replica is unusable.
    pub async fn recovery(&self, shard: ShardId, from: NodeId) -> Result<Recovery, GatewayError> {
        let system = self.gateway.system();
        let group = group_range(&system, shard)?;
        let assignment = system.assignment_of(shard).ok_or(GatewayError::NotReady)?;
        let status = self.gateway.groups().status().await;
        let stopped = status
            .shards
            .iter()
            .any(|one| one.shard == shard && matches!(one.agreed, Some((_, None))));
        let mut replicas = self.gateway.groups().replicas(shard);
        let reachable = replicas.iter().filter(|one| !one.is_silent).count();
        if !stopped && reachable * 2 > replicas.len() {
            return Err(refused(
                codes::HAS_QUORUM,
                format!(
                    "{reachable} of {} replicas of {} are reachable, so the group recovers automatically",
                    replicas.len(),
                    group.label()
                ),
            ));
        }
        let at = replicas.iter().position(|one| one.node == from.0);
        let Some(at) = at.filter(|at| !replicas[*at].is_silent && !replicas[*at].is_fenced) else {
            return Err(refused(
                codes::RECOVER_SOURCE,
                format!(
                    "cannot recover {} from node {from}: the node is unreachable or holds no active replica",
                    group.label()
                ),
            ));
        };
        // Only a snapshot gives shards to a replica that missed the split, so the group would stay unavailable.
        let is_child = system
            .layout()
            .founding_shards(ShardId(group.first))
            .is_empty();
        if is_child && replicas[at].applied == Some(0) {
            return Err(refused(
                codes::RECOVER_SOURCE,
                format!(
                    "cannot recover {} from node {from}: the node never received the group's state; choose another \
                     node, or restore a backup",
                    group.label()
                ),
            ));
        }
        Ok(Recovery {
            shard,
            group,
            incarnation: assignment.incarnation,
            from: replicas.swap_remove(at),
            others: replicas,
            stopped,
        })
    }

    /// Executes a recovery plan.
    ///
    /// # Errors
    /// If the group was recovered in the meantime or the system group has no leader in time.
    pub async fn recover(&self, recovery: &Recovery) -> Result<(), GatewayError> {
        self.change(SystemCommand::Recover {
            shard: ShardId(recovery.group.first),
            incarnation: recovery.incarnation,
            from: NodeId(recovery.from.node),
        })
        .await
    }

    /// Makes this node the only voter of the system group. With `dry`, only checks the preconditions.
    ///
    /// # Errors
    /// `E-has-quorum`, or `E-recover-source` if `from` is not this node.
    pub async fn recover_system(&self, from: NodeId, dry: bool) -> Result<(), GatewayError> {
        let groups = self.gateway.groups();
        if from.0 != groups.local() {
            return Err(refused(
                codes::RECOVER_SOURCE,
                format!(
                    "the system group must be recovered on node {from} itself; send the request there with --url"
                ),
            ));
        }
        if !groups.system_has_no_quorum() {
            return Err(refused(
                codes::HAS_QUORUM,
                "a majority of the system group's voters is reachable, so it recovers automatically".to_owned(),
            ));
        }
        if dry {
            return Ok(());
        }
        let done = groups.recover_system().await;
        done.map_err(|error| GatewayError::Unavailable {
            detail: error.to_string(),
            unknown: true,
        })
    }
}

fn refused(code: &str, message: String) -> GatewayError {
    GatewayError::Refused(Rejection::new(code, message))
}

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
        let layout = system.layout();
        let is_child = layout.founding_shards(ShardId(group.first)).is_empty();
        let at = find_source(&replicas, from, is_child).map_err(|reason| {
            refused(
                codes::RECOVER_SOURCE,
                format!(
                    "cannot recover {} from node {from}: {reason}",
                    group.label()
                ),
            )
        })?;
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

/// Returns the position of the replica on `from`, or the reason why the group cannot be recovered from it.
fn find_source(
    replicas: &[ReplicaStatus],
    from: NodeId,
    is_child: bool,
) -> Result<usize, &'static str> {
    let is_active = |one: &ReplicaStatus| one.node == from.0 && !one.is_silent && !one.is_fenced;
    let at = replicas.iter().position(is_active);
    let at = at.ok_or("the node is unreachable or holds no active replica")?;
    // Only a snapshot gives shards to a child replica that opened empty, so the group would stay unavailable. One that
    // has not opened yet is usable: its shards are still in the parent's replica.
    if is_child && replicas[at].applied == Some(0) {
        return Err(
            "the node never received the group's state; choose another node, or restore a backup",
        );
    }
    Ok(at)
}

fn refused(code: &str, message: String) -> GatewayError {
    GatewayError::Refused(Rejection::new(code, message))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn replica(node: u64, applied: Option<u64>) -> ReplicaStatus {
        ReplicaStatus {
            node,
            silence: Duration::ZERO,
            is_silent: false,
            is_fenced: false,
            applied,
            held: applied,
        }
    }

    #[test]
    fn only_the_empty_replica_of_a_child_is_refused() {
        let replicas = [replica(1, Some(0)), replica(2, None), replica(3, Some(9))];
        let reason = find_source(&replicas, NodeId(1), true).unwrap_err();
        assert!(reason.contains("never received"), "{reason}");
        assert_eq!(find_source(&replicas, NodeId(1), false), Ok(0));
        assert_eq!(find_source(&replicas, NodeId(2), true), Ok(1));
        assert_eq!(find_source(&replicas, NodeId(3), true), Ok(2));
    }

    #[test]
    fn silent_fenced_and_missing_replicas_are_refused() {
        let mut replicas = [replica(1, Some(9)), replica(2, Some(9))];
        replicas[0].is_silent = true;
        replicas[1].is_fenced = true;
        for node in 1..=3 {
            let reason = find_source(&replicas, NodeId(node), false).unwrap_err();
            assert!(reason.contains("no active replica"), "{reason}");
        }
    }
}

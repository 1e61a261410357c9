//! Recovers a group of shards from a single replica after a permanent loss of quorum.
//!
//! A healthy group with a quorum is never recovered, possible data loss is reported before anything changes, and a
//! newer copy on a reachable node is never discarded.

use std::time::Duration;

use api::ShardRange;
use cluster::outcome::Rejection;
use cluster::system::{Adoption, ShardAssignment, SystemCommand};
use cluster::{SystemState, codes};
use cluster_raft::status::{GroupCopy, ReplicaStatus};
use tokio::time::Instant;
use transport::{Address, Incarnation, Namespace, NodeId, ShardId};

use super::Administration;
use crate::gateway::queries::Serving;
use crate::gateway::{GatewayError, group_range};

/// How long a recovery waits for reachable nodes to open their replicas.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long it then waits for the ends of their logs, which they send twice a second.
const LOG_END_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long it waits for the recovered shards. With one more attempt, that is within the timeout of the CLI.
const SERVING_TIMEOUT: Duration = Duration::from_secs(45);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const DIVERGED: &str = ": its replicas have diverged; choose one with --from";
const NO_COPY: &str = ": no reachable node has a copy; start one, or restore a backup";
const LAGGING: &str =
    "the node is still catching up with the split that created the group; try again";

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
    /// The name of a reachable node that has a newer copy, which prevents the recovery.
    newer: Option<String>,
    /// The correction that the shard map needs first, if it lacks the surviving replica.
    adoption: Option<SystemCommand>,
}

impl Administration {
    /// Plans the recovery of a shard's group from the replica on `from`, or else from the newest reachable one.
    ///
    /// # Errors
    /// `E-has-quorum`, `E-shard-unknown`, or `E-recover-source` if that replica is unusable.
    pub async fn recovery(
        &self,
        shard: ShardId,
        from: Option<NodeId>,
    ) -> Result<Recovery, GatewayError> {
        let group = group_range(&self.gateway.system(), shard)?;
        let first = ShardId(group.first);
        let cannot = |reason: String| {
            let message = format!("cannot recover {}{reason}", group.label());
            refused(codes::RECOVER_SOURCE, message)
        };
        let mut lagging = Vec::new();
        if !self.require_lost_quorum(group).await? {
            self.await_copies(first, from).await.map_err(cannot)?;
            lagging = self.lagging_behind_split(first);
        }
        // The nodes that were starting may have restored the quorum.
        let stopped = self.require_lost_quorum(group).await?;
        let system = self.gateway.system();
        let assignment = system.assignment_of(shard).ok_or(GatewayError::NotReady)?;
        let mut copies = self.gateway.groups().copies(first);
        copies.retain(|copy| copy.incarnation >= assignment.incarnation);
        let mut replicas = self.gateway.groups().replicas(shard);
        let is_unlisted = |copy: &&GroupCopy| !assignment.replicas.contains(&NodeId(copy.node));
        replicas.extend(copies.iter().filter(is_unlisted).map(status_of));
        let from = match from {
            Some(from) => from,
            None if stopped => return Err(cannot(DIVERGED.to_owned())),
            None => choose_source(&system, first, &replicas, &copies)
                .ok_or_else(|| cannot(NO_COPY.to_owned()))?,
        };
        let unusable = |reason: &str| cannot(format!(" from node {from}: {reason}"));
        if lagging.contains(&from.0) {
            return Err(unusable(LAGGING));
        }
        let is_child = system.layout().founding_shards(first).is_empty();
        let at = find_source(&replicas, from, is_child).map_err(unusable)?;
        let own = copies.iter().find(|copy| copy.node == from.0);
        let is_newer = |copy: &&GroupCopy| {
            !stopped && own.map_or(copy.held > 0, |own| copy.is_newer_than(own))
        };
        let newer = GroupCopy::newest(&copies).filter(is_newer);
        let adoption = match own {
            Some(own) => adoption(&system, first, own).map_err(unusable)?,
            None => None,
        };
        Ok(Recovery {
            shard,
            group,
            incarnation: own.map_or(assignment.incarnation, |own| own.incarnation),
            from: replicas.swap_remove(at),
            others: replicas,
            stopped,
            newer: newer.map(|copy| copy.info.name.clone()),
            adoption,
        })
    }

    /// Fails unless the group needs a recovery. Returns whether that is because its replicas have diverged.
    async fn require_lost_quorum(&self, group: ShardRange) -> Result<bool, GatewayError> {
        let (groups, first) = (self.gateway.groups(), ShardId(group.first));
        let status = groups.status().await;
        let stopped = status
            .shards
            .iter()
            .any(|one| one.shard == first && matches!(one.agreed, Some((_, None))));
        let replicas = groups.replicas(first);
        // An outdated shard map can list nodes that have deleted their replicas.
        let is_led = groups.leader_of(first).is_some();
        // A replica that has lost entries waits for the absent ones.
        let is_complete = replicas.iter().all(|one| !one.is_silent);
        let shard = status.shards.iter().find(|one| one.shard == first);
        let waits = |one: &ReplicaStatus| {
            !is_complete && shard.is_some_and(|it| it.damaged.contains(&one.node))
        };
        let counts =
            |one: &&ReplicaStatus| !one.is_silent && (is_led || one.held != Some(0) && !waits(one));
        let reachable = replicas.iter().filter(counts).count();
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
        Ok(stopped)
    }

    /// Waits until the reachable nodes have reported their copies of a group. An error continues a sentence.
    async fn await_copies(&self, first: ShardId, from: Option<NodeId>) -> Result<(), String> {
        let groups = self.gateway.groups();
        wait_until(STARTUP_TIMEOUT, || groups.starting_nodes().is_empty()).await;
        let mut starting = groups.starting_nodes().into_iter();
        if let Some((_, name)) = starting.find(|(node, _)| Some(NodeId(*node)) != from) {
            return Err(format!(
                ": {name} is running but has not joined, and may have a newer copy; restart it so that it joins, \
                 or stop it to recover without its data"
            ));
        }
        wait_until(STARTUP_TIMEOUT, || {
            self.lagging_behind_split(first).is_empty()
        })
        .await;
        wait_until(LOG_END_TIMEOUT, || {
            let copies = groups.copies(first);
            copies
                .iter()
                .all(|copy| copy.held == 0 || copy.end.is_some())
        })
        .await;
        Ok(())
    }

    /// Returns the reachable nodes that have missed the split that created the group, and are catching up with its
    /// parent. Whether they get the group's state is still unknown, because a snapshot of the parent would omit it.
    fn lagging_behind_split(&self, first: ShardId) -> Vec<u64> {
        let (groups, system) = (self.gateway.groups(), self.gateway.system());
        let ancestor = system.layout().founding_groups().filter(|it| *it <= first);
        let (Some(ancestor), Some(child)) = (ancestor.last(), system.groups.get(&first)) else {
            return Vec::new();
        };
        // A group that has lost its quorum, or was recovered since the split, leaves the shards where they are.
        let is_running = |(shard, lower): (&ShardId, &ShardAssignment)| {
            let replicas = groups.replicas(*shard);
            let reachable = replicas.iter().filter(|one| !one.is_silent).count();
            lower.incarnation <= child.incarnation && reachable * 2 > replicas.len()
        };
        if ancestor == first || !system.groups.range(ancestor..first).all(is_running) {
            return Vec::new();
        }
        let (copies, below) = (groups.copies(first), groups.copies(ShardId(first.0 - 1)));
        let replicas = groups.replicas(first).into_iter();
        let reachable = replicas.filter(|one| !one.is_silent && !one.is_fenced);
        let nodes = reachable.map(|one| one.node);
        nodes
            .filter(|node| !has_opened_child(*node, &copies, &below))
            .collect()
    }

    /// Executes a recovery plan.
    ///
    /// # Errors
    /// If a reachable node has a newer copy, the group was recovered in the meantime, or the system group has no leader
    /// in time. `E-unavailable` if a shard cannot be read afterwards.
    pub async fn recover(&self, recovery: &Recovery) -> Result<(), GatewayError> {
        if let Some(name) = &recovery.newer {
            return Err(refused(
                codes::RECOVER_SOURCE,
                format!(
                    "{name} has a newer copy of {}, which this recovery would discard; omit --from to use it",
                    recovery.group.label()
                ),
            ));
        }
        if let Some(adoption) = &recovery.adoption {
            self.change(adoption.clone())
                .await
                .map_err(suggest_system)?;
        }
        self.change(SystemCommand::Recover {
            shard: ShardId(recovery.group.first),
            incarnation: recovery.incarnation,
            from: NodeId(recovery.from.node),
        })
        .await
        .map_err(suggest_system)?;
        self.read_recovered(recovery).await
    }

    /// Waits until every shard of a recovered group has accepted an entry and answered a read.
    async fn read_recovered(&self, Recovery { group, .. }: &Recovery) -> Result<(), GatewayError> {
        let deadline = Instant::now() + SERVING_TIMEOUT;
        for shard in (group.first..=group.last).map(ShardId) {
            while let Err(error) = self.probe(shard).await {
                if Instant::now() >= deadline {
                    let detail = format!(
                        "the recovery of {} has begun, but shard {shard} cannot be read: {error}; if the source has missed a split, recover the lower group too, and otherwise see its log",
                        group.label()
                    );
                    return Err(GatewayError::Unavailable {
                        detail,
                        unknown: true,
                    });
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    async fn probe(&self, shard: ShardId) -> Result<(), GatewayError> {
        let submitted = self
            .gateway
            .groups()
            .submit(shard, Vec::new(), STARTUP_TIMEOUT)
            .await;
        submitted.map_err(|error| GatewayError::Unavailable {
            detail: error.to_string(),
            unknown: false,
        })?;
        let name = Address::bare(Namespace::default(), "Recovery")?;
        self.gateway.read(shard, Serving(name)).await.map(drop)
    }
}

/// Explains that the system group, which records a recovery, may have lost its quorum too.
fn suggest_system(mut error: GatewayError) -> GatewayError {
    if let GatewayError::Unavailable { detail, .. } = &mut error {
        detail.push_str(
            "; if it has lost its quorum too, first run `troupe cluster recover --system`",
        );
    }
    error
}

async fn wait_until(timeout: Duration, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + timeout;
    while !condition() && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn status_of(copy: &GroupCopy) -> ReplicaStatus {
    ReplicaStatus {
        node: copy.node,
        silence: Duration::ZERO,
        is_silent: false,
        is_fenced: false,
        applied: Some(copy.applied),
        held: Some(copy.held),
    }
}

/// Returns whether `node` has opened its replica of a child, given the copies of the child and of the shard below it.
fn has_opened_child(node: u64, copies: &[GroupCopy], below: &[GroupCopy]) -> bool {
    // A parent that has yet to apply the split reports the child's shards as its own, but no log end for them.
    let is_parent = |own: &GroupCopy| {
        let is_same =
            |it: &GroupCopy| (it.node, it.applied, it.held) == (node, own.applied, own.held);
        own.held > 0 && own.end.is_none() && below.iter().any(is_same)
    };
    copies.iter().any(|own| own.node == node && !is_parent(own))
}

/// Returns the node with the newest copy. If all survivors have missed the split that created the group, its shards are
/// on the node from which the group below was recovered.
fn choose_source(
    system: &SystemState,
    first: ShardId,
    replicas: &[ReplicaStatus],
    copies: &[GroupCopy],
) -> Option<NodeId> {
    if let Some(newest) = GroupCopy::newest(copies).filter(|copy| copy.held > 0) {
        return Some(NodeId(newest.node));
    }
    let below = system.assignment_of(ShardId(first.0.checked_sub(1)?))?;
    let unopened = replicas
        .iter()
        .filter(|one| !one.is_silent && !one.is_fenced && one.held.is_none());
    let nodes = unopened.map(|one| NodeId(one.node));
    nodes.max_by_key(|node| below.recovered_from == Some(*node))
}

/// Returns the command that enters `copy` into the shard map, if it is missing there, or the reason why it cannot be.
fn adoption(
    system: &SystemState,
    first: ShardId,
    copy: &GroupCopy,
) -> Result<Option<SystemCommand>, &'static str> {
    let node = NodeId(copy.node);
    let assignment = system.groups.get(&first).ok_or("the group is unknown")?;
    if assignment.replicas.contains(&node) && assignment.incarnation == copy.incarnation {
        return Ok(None);
    }
    if !system.members.contains_key(&node) {
        return Err("the node is not a member; restart it so that it joins");
    }
    // The node would discard a replica whose number is below that in the map.
    let end = copy.end.filter(|end| {
        system.semantics.adopts_voters() && end.number >= system.replica_number(first, node)
    });
    let end = end.ok_or(
        "the shard map does not list its replica; stop the node to recover without its data",
    )?;
    Ok(Some(SystemCommand::AdoptVoters(Adoption {
        shard: first,
        listed: assignment.replicas.clone(),
        incarnation: copy.incarnation,
        voters: vec![(node, end.number)],
    })))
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
    fn a_report_of_the_parent_is_not_taken_for_an_open_child() {
        let copy = |node, held| GroupCopy {
            node,
            info: cluster_raft::types::NodeInfo::default(),
            incarnation: Incarnation(1),
            applied: held,
            held,
            end: None,
        };
        let below = [copy(1, 7), copy(2, 12), copy(3, 0), copy(4, 9)];
        let copies = [copy(1, 7), copy(2, 9), copy(3, 0)];
        let opened = [1, 2, 3, 4].map(|node| has_opened_child(node, &copies, &below));
        assert_eq!(opened, [false, true, true, false]);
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

//! Executes the moves of the shards that this node leads: adding a replica, removing one, or transferring leadership.
//!
//! A new replica gets a fresh id and votes only after it has caught up. Membership is never changed based on a stale
//! shard map. The end of a move is recorded after the shard's group has committed it.

mod adoption;

mod standby;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::placement::{Move, MoveReason};
use cluster::system::ShardAssignment;
use cluster::{SystemCommand, SystemState};
use tokio::time::Instant;
use tracing::{Instrument, Span};
use transport::ShardId;

use crate::errors::GroupError;
use crate::group::Group;
use crate::group::replica::LocalGroup;
use crate::leadership::transfer::{self, ClockRequirement};
use crate::operation::{Operation, OperationKind};
use crate::routing::Router;
use crate::types::{NodeId, NodeInfo, ReplicaId, group_of, info_of};

/// Executes the moves that the system state lists for shards led by this node.
pub(crate) async fn run(router: Arc<Router>) {
    let mut states = router.states.clone();
    let mut logged = LoggedFailures::default();
    let mut spans = MoveSpans::default();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        spans.end_stale(&router, &state);
        let mut has_failed = false;
        for (shard, assignment) in &state.groups {
            let Some(local) = router.open.group(*shard) else {
                continue;
            };
            let known = LocalAssignment {
                state: &state,
                shard: *shard,
                assignment,
            };
            if local.group.leads()
                && let Err(error) = local.group.finish_change().await
            {
                tracing::debug!(%shard, %error, "failed to complete a change of voters; will retry");
                continue;
            }
            if local.group.leads() && adoption::correct_map(&router, &local, known).await {
                continue;
            }
            match assignment.step {
                Some(step) if local.group.leads() => {
                    let span = spans.span(router.endpoint.local, step);
                    let executing = execute(&router, &local, (known, step), &mut logged);
                    let result = executing.instrument(span).await;
                    spans.record(step, &result);
                    has_failed |= !matches!(result, Ok(true));
                }
                None if assignment.created && local.group.leads() => {
                    clean_up(&router, &local.group, known).await;
                    standby::promote_unless_surplus(&router, &local.group, known).await;
                    unlist_non_voter(&router, &local, known).await;
                }
                _ => {}
            }
        }
        if has_failed {
            // An attempt changes the system state itself, which would end the wait below at once.
            tokio::time::sleep(SOON).await;
        }
        let moving = state.groups.values().any(|one| one.step.is_some());
        let pause = if moving { SOON } else { LATER };
        if let Ok(Err(_)) = tokio::time::timeout(pause, states.changed()).await {
            return;
        }
    }
}

const SOON: Duration = Duration::from_millis(20);
const LATER: Duration = Duration::from_secs(2);

/// The timeout of one leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The move that this node is executing for each shard, with its span until the move has succeeded. One span covers all
/// attempts of a move.
#[derive(Default)]
struct MoveSpans(BTreeMap<ShardId, (Move, Option<Operation>)>);

impl MoveSpans {
    /// Returns the span of `step`, starting it on the first attempt.
    fn span(&mut self, local: NodeId, step: Move) -> Span {
        let (name, from, to) = match step {
            Move::AddReplica { node, .. } => ("add_replica", local, Some(node.0)),
            Move::RemoveReplica { node, .. } => ("remove_replica", node.0, None),
            // The previous leader has already recorded a span for the transfer to this node.
            Move::TransferLeadership { to, .. } if to.0 == local => return Span::none(),
            Move::TransferLeadership { to, .. } => ("transfer_leadership", local, Some(to.0)),
        };
        let (_, operation) = self.0.entry(step.shard()).or_insert_with(|| {
            let operation = Operation::start(OperationKind::ShardMove)
                .with_group(group_of(step.shard()))
                .with_move_kind(name)
                .with_nodes(Some(from), to);
            (step, Some(operation))
        });
        operation.as_ref().map_or_else(Span::none, Operation::span)
    }

    /// Ends the span of `step` if `result` has ended the move.
    fn record(&mut self, step: Move, result: &Result<bool, GroupError>) {
        let operation = match result {
            // Keep the map entry, or a second span would start while the local shard map still lists the move.
            Ok(true) => self
                .0
                .get_mut(&step.shard())
                .and_then(|(_, operation)| operation.take()),
            Err(_) if matches!(step, Move::TransferLeadership { .. }) => self
                .0
                .remove(&step.shard())
                .and_then(|(_, operation)| operation),
            Ok(false) | Err(_) => None,
        };
        if let Some(operation) = operation {
            operation.finish(result);
        }
    }

    /// Ends the spans of moves that the controller has abandoned, or that the shard's next leader continues.
    fn end_stale(&mut self, router: &Router, state: &SystemState) {
        self.0.retain(|shard, (step, operation)| {
            let is_leader = router
                .open
                .group(*shard)
                .is_some_and(|local| local.group.leads());
            let is_listed = state.groups.get(shard).and_then(|one| one.step) == Some(*step);
            if is_leader && is_listed {
                return true;
            }
            match operation.take() {
                Some(operation) if is_leader => operation.fail(&"the move was abandoned"),
                Some(operation) => operation.succeed(),
                None => {}
            }
            false
        });
    }
}

/// The last logged transfer failure of each shard. The controller retries a transfer repeatedly, and each cause is
/// logged only once.
#[derive(Default)]
struct LoggedFailures(BTreeMap<ShardId, (Move, String)>);

impl LoggedFailures {
    /// Records a failure and returns whether it differs from the shard's previous one.
    fn is_new(&mut self, step: Move, error: &str) -> bool {
        let now = (step, error.to_owned());
        self.0.insert(step.shard(), now.clone()) != Some(now)
    }

    fn clear(&mut self, step: Move) {
        self.0.remove(&step.shard());
    }
}

/// A shard's assignment in this node's copy of the system state.
#[derive(Clone, Copy)]
struct LocalAssignment<'a> {
    state: &'a SystemState,
    shard: ShardId,
    assignment: &'a ShardAssignment,
}

impl LocalAssignment<'_> {
    /// Returns the id of the replica that `node` has or is being given.
    fn replica(self, node: NodeId) -> ReplicaId {
        let number = self
            .state
            .replica_number(self.shard, transport::NodeId(node));
        ReplicaId::new(node, number)
    }

    /// Returns the shard's assigned replicas, including one that is being added.
    fn replicas(self) -> BTreeSet<ReplicaId> {
        let added = match self.assignment.step {
            Some(Move::AddReplica { node, .. }) => Some(node),
            _ => None,
        };
        let nodes = self.assignment.replicas.iter().copied().chain(added);
        nodes.map(|node| self.replica(node.0)).collect()
    }
}

/// Returns whether this node's copy of a shard's assignment is current. The copy may lag behind the system leader's,
/// and repeating an old move would undo later ones.
async fn is_current(router: &Router, known: LocalAssignment<'_>) -> bool {
    let deadline = Duration::from_millis(router.limits.request_ms);
    let version = match router.system_version(deadline).await {
        Ok(version) => version,
        Err(error) => {
            tracing::debug!(shard = %known.shard, %error, "failed to confirm the shard map; will retry the move");
            return false;
        }
    };
    let mut states = router.states.clone();
    let current = states.wait_for(|state| state.version >= version);
    let Ok(Ok(state)) = tokio::time::timeout(deadline, current).await else {
        return false;
    };
    let Some(assignment) = state.groups.get(&known.shard) else {
        return false;
    };
    let now = LocalAssignment {
        state: &state,
        assignment,
        ..known
    };
    assignment.step == known.assignment.step
        && assignment.replicas == known.assignment.replicas
        && now.replicas() == known.replicas()
}

/// Makes one attempt at a move. Returns whether the move is complete.
async fn execute(
    router: &Router,
    local: &LocalGroup,
    (known, step): (LocalAssignment<'_>, Move),
    logged: &mut LoggedFailures,
) -> Result<bool, GroupError> {
    let group = &local.group;
    let done = match step {
        Move::AddReplica { node, .. } => {
            let info = info_of(known.state, node.0);
            add(router, group, known, (known.replica(node.0), info)).await
        }
        Move::RemoveReplica { node, .. } => remove(router, group, known, node.0).await,
        Move::TransferLeadership { to, .. } => transfer(router, group, known, to.0).await,
    };
    match &done {
        Ok(true) => {
            tracing::info!(move_ = %step, "moved");
            logged.clear(step);
            record(router, step, true).await;
        }
        Ok(false) => {}
        Err(error) if matches!(step, Move::TransferLeadership { .. }) => {
            // Ending the move lets the placement controller choose another target.
            if logged.is_new(step, &error.to_string()) {
                tracing::info!(move_ = %step, %error, "leadership transfer failed");
            } else {
                tracing::debug!(move_ = %step, %error, "leadership transfer failed again");
            }
            record(router, step, false).await;
        }
        Err(error) => tracing::debug!(move_ = %step, %error, "shard move failed; will retry"),
    }
    done
}

/// Adds `replica` as a learner and promotes it once it has caught up, unless it must stand by. Returns whether it has.
async fn add(
    router: &Router,
    group: &Group,
    known: LocalAssignment<'_>,
    (replica, info): (ReplicaId, NodeInfo),
) -> Result<bool, GroupError> {
    let (voters, replicas) = group.replicas();
    if voters.contains(&replica) {
        return Ok(true);
    }
    if !is_current(router, known).await {
        return Ok(false);
    }
    if !replicas.is_subset(&known.replicas()) {
        // An abandoned move left a replica that its node no longer has.
        drop_others(router, group, known).await?;
    }
    let (_, replicas) = group.replicas();
    if !replicas.contains(&replica) {
        group.add_learner(replica, info).await?;
    }
    let timeout = Duration::from_millis(router.limits.request_ms);
    let end = Instant::now() + timeout;
    let behind_max = router.limits.caught_up_entries;
    while group
        .lag(replica.node())
        .is_none_or(|behind| behind > behind_max)
    {
        if Instant::now() > end || !group.leads() {
            return Ok(false);
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    if standby::is_needed(group, known, replica) {
        return Ok(true);
    }
    let (mut next, _) = group.replicas();
    next.insert(replica);
    group.change_voters(next, true).await?;
    Ok(true)
}

/// Removes the replicas that an abandoned move left behind.
async fn clean_up(router: &Router, group: &Group, known: LocalAssignment<'_>) {
    let (_, replicas) = group.replicas();
    if replicas.is_subset(&known.replicas()) || !is_current(router, known).await {
        return;
    }
    if let Err(error) = drop_others(router, group, known).await {
        tracing::debug!(group = %group.id(), %error, "failed to remove leftover replicas; will retry");
    }
}

/// Starts to remove a replica that the shard map lists but that has no vote, so that the controller replaces it.
///
/// The map has missed a removal if the move was abandoned at its end, or if the system group was recovered from an
/// earlier state. The replica cannot simply be added again, because its node may have deleted its log and its vote.
async fn unlist_non_voter(router: &Router, local: &LocalGroup, known: LocalAssignment<'_>) {
    let non_voter = || {
        let (voters, _) = local.group.members();
        let mut listed = known.assignment.replicas.iter().copied();
        let standbys = standby::of(&local.group, known);
        listed.find(|node| !voters.contains(&node.0) && !standbys.contains(&known.replica(node.0)))
    };
    if local.incarnation != known.assignment.incarnation || non_voter().is_none() {
        return;
    }
    // A deposed leader may not know of a replica that its successor has added.
    let deadline = Duration::from_millis(router.limits.request_ms);
    if !is_current(router, known).await || local.group.linearise(deadline).await.is_err() {
        return;
    }
    let Some(node) = non_voter() else {
        return;
    };
    let shard = known.shard;
    tracing::warn!(%shard, %node, "the shard map lists a replica that is not in its group; replacing it");
    let command = SystemCommand::BeginMove {
        step: Move::RemoveReplica { shard, node },
        reason: MoveReason::Missing,
    };
    if let Err(error) = router.submit_system(vec![command], deadline).await {
        tracing::debug!(%shard, %error, "failed to start the removal of a replica; will retry");
    }
}

/// Removes the replicas that are not in the shard map, unless the remaining voters would have no quorum.
async fn drop_others(
    router: &Router,
    group: &Group,
    known: LocalAssignment<'_>,
) -> Result<(), GroupError> {
    let (voters, replicas) = group.replicas();
    let assigned = known.replicas();
    if voters.is_subset(&assigned) || has_quorum(router, &(&voters & &assigned)) {
        group.remove(&replicas - &assigned).await?;
    }
    Ok(())
}

/// Returns whether a majority of `voters` is reachable. A change to other voters would stop the group.
fn has_quorum(router: &Router, voters: &BTreeSet<ReplicaId>) -> bool {
    let reachable = voters.iter().filter(|one| router.is_reachable(one.node()));
    reachable.count() * 2 > voters.len()
}

async fn remove(
    router: &Router,
    group: &Group,
    known: LocalAssignment<'_>,
    node: NodeId,
) -> Result<bool, GroupError> {
    let (voters, replicas) = group.replicas();
    let is_there = |replica: &&ReplicaId| replica.node() == node;
    let left: BTreeSet<ReplicaId> = replicas.iter().filter(is_there).copied().collect();
    if !left.is_empty() && !is_current(router, known).await {
        return Ok(false);
    }
    if node == router.endpoint.local && voters.len() > 1 {
        // A leader that removes itself keeps leading until it learns of the commit, possibly alongside a new leader.
        // Let the next leader remove it instead.
        let kept = transfer::one(router, group.clone(), ClockRequirement::Preferred).await;
        if let Some((_, to, error)) = kept {
            tracing::debug!(group = %group.id(), to, %error, "leadership transfer failed; will retry");
        }
        return Ok(false);
    }
    if !voters.is_disjoint(&left) {
        let standbys = standby::of(group, known);
        let kept = &(&voters | &standbys) - &left;
        if !has_quorum(router, &kept) {
            return Ok(false);
        }
        if !standbys.is_empty() {
            group.change_voters(kept, false).await?;
        }
    }
    group.remove(left).await?;
    Ok(true)
}

async fn transfer(
    router: &Router,
    group: &Group,
    known: LocalAssignment<'_>,
    to: NodeId,
) -> Result<bool, GroupError> {
    if to == router.endpoint.local {
        return Ok(true);
    }
    if standby::of(group, known).contains(&known.replica(to)) {
        // The controller found no other successor.
        standby::promote(router, group, known).await?;
    }
    group.transfer(to, TRANSFER_TIMEOUT).await?;
    Ok(group.leader() == Some(to))
}

async fn record(router: &Router, step: Move, done: bool) {
    let deadline = Duration::from_millis(router.limits.request_ms);
    let command = SystemCommand::EndMove { step, done };
    if let Err(error) = router.submit_system(vec![command], deadline).await {
        tracing::debug!(move_ = %step, %error, "failed to record the end of a shard move; will retry");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_logged_once_per_shard_and_node() {
        let step = |shard, to| Move::TransferLeadership {
            shard: ShardId(shard),
            to: transport::NodeId(to),
        };
        let mut logged = LoggedFailures::default();
        assert!(logged.is_new(step(1, 2), "it is silent"));
        assert!(!logged.is_new(step(1, 2), "it is silent"));
        assert!(logged.is_new(step(2, 2), "it is silent"));
        assert!(!logged.is_new(step(1, 2), "it is silent"));
        assert!(logged.is_new(step(1, 3), "it is silent"));
        assert!(logged.is_new(step(1, 3), "it is far behind"));
        logged.clear(step(1, 3));
        assert!(logged.is_new(step(1, 3), "it is far behind"));
    }
}

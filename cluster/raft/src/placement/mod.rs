//! The placement controller, which runs on the system leader: it initialises the cluster, maintains the system group's
//! membership, and starts shard moves.
//!
//! The number of concurrent moves is limited, and a stalled move is abandoned. `cluster::placement` chooses the moves,
//! and `moves` executes them.

pub(crate) mod moves;
pub(crate) mod splits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::placement::{
    self, Health, HealthSignals, Move, Placement, PlacementReason, ShardView, View,
};
use cluster::system::{Initialise, Member, MemberState, SemanticsRange, SystemSettings};
use cluster::{SystemCommand, SystemState};
use tokio::time::Instant;
use transport::{NodeId, ShardId};

use crate::errors::GroupError;
use crate::group::Group;
use crate::limits::install_time;
use crate::records::identity::IdentityStore;
use crate::routing::Router;
use crate::status::Overview;
use crate::types::{NodeInfo, ReplicaId, info_of};

/// The parameters of a new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Founding {
    /// The cluster's name on the bus.
    pub name: String,
    /// The number of shards.
    pub shard_count: u32,
    /// The number of groups; by default it follows the number of founding members.
    pub groups: Option<u32>,
    /// The initial settings.
    pub settings: SystemSettings,
    /// The semantics versions that this build supports.
    pub semantics: SemanticsRange,
}

/// Runs the controller until the node stops. It acts only while this node leads the system group.
pub(crate) async fn run(
    overview: Arc<Overview>,
    identity_store: Arc<IdentityStore>,
    founding: Founding,
) {
    let mut states = overview.router.states.clone();
    let every = Duration::from_millis(overview.router.limits.placement_ms);
    let mut move_starts: BTreeMap<ShardId, MoveProgress> = BTreeMap::new();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        match overview.router.system() {
            Some(system) if system.group.leads() => {
                step(
                    &overview,
                    &identity_store,
                    &founding,
                    &state,
                    &mut move_starts,
                )
                .await;
            }
            _ => move_starts.clear(),
        }
        tokio::time::sleep(every).await;
    }
}

async fn step(
    overview: &Overview,
    identity_store: &IdentityStore,
    founding: &Founding,
    state: &SystemState,
    move_starts: &mut BTreeMap<ShardId, MoveProgress>,
) {
    let Some(system) = overview.router.system() else {
        return;
    };
    if state.cluster.is_none() {
        initialise_cluster(&overview.router, identity_store, founding).await;
        return;
    }
    overview.router.notify_removed(state).await;
    let health = health(overview, state);
    if let Err(error) = maintain_members(&system.group, state, &health).await {
        tracing::debug!(%error, "failed to change the system group's membership; will retry");
    }
    let mut commands = abandoned_moves(overview, state, &health, move_starts);
    let view = view(overview, state, health);
    commands.extend(reached(&view));
    commands.extend(supported_by_all(state));
    commands.extend(next_moves(overview, state, &view));
    if commands.is_empty() {
        return;
    }
    if let Err(error) = overview.router.propose_system(commands).await {
        tracing::debug!(%error, "failed to propose placement changes; will retry");
    }
}

/// Returns the command that raises the semantics version to the newest that all members support.
fn supported_by_all(state: &SystemState) -> Option<SystemCommand> {
    let latest = |member: &Member| member.semantics.latest;
    let to = state.members.values().map(latest).min()?;
    (to > state.semantics).then_some(SystemCommand::RaiseSemantics { to })
}

/// Initialises the cluster's state with the founding members that were agreed during discovery.
pub(crate) async fn initialise_cluster(
    router: &Router,
    identity_store: &IdentityStore,
    founding: &Founding,
) {
    let Some(proposal) = identity_store.get().promise else {
        return;
    };
    let members = proposal.members.iter().map(|(id, info)| Member {
        id: NodeId(*id),
        name: info.name.clone(),
        http: info.http.clone(),
        state: MemberState::Active,
        semantics: founding.semantics,
    });
    let first = Initialise {
        cluster: proposal.cluster,
        name: founding.name.clone(),
        shard_count: founding.shard_count,
        members: members.collect(),
        settings: founding.settings.clone(),
        semantics: founding.semantics.latest,
    };
    let by_size = placement::groups_for(first.members.len(), first.shard_count);
    let groups = founding.groups.unwrap_or(by_size);
    let command = if groups < first.shard_count && first.semantics.groups_shards() {
        SystemCommand::InitialiseGroups(first, groups)
    } else {
        SystemCommand::Initialise(first)
    };
    if let Err(error) = router.propose_system(vec![command]).await {
        tracing::debug!(%error, "failed to initialise the cluster; will retry");
    }
}

fn health(overview: &Overview, state: &SystemState) -> BTreeMap<NodeId, Health> {
    let limits = &overview.router.limits;
    let gone_after = Duration::from_millis(state.settings.replace_after_ms);
    let silent_after = Duration::from_millis(limits.silent_ms);
    let of = |member: &Member| {
        let board = &overview.router.board;
        let (silence, is_full) = if member.id.0 == overview.router.endpoint.local {
            (Duration::ZERO, overview.log.shortage().is_some())
        } else {
            (
                board.silence(member.id.0),
                !board.has_free_space(member.id.0),
            )
        };
        Health::from(HealthSignals {
            // It keeps its replicas, but must not be given leadership or further ones.
            is_unreachable: silence >= silent_after || overview.router.is_withdrawn(member.id.0),
            is_lost: silence >= gone_after,
            is_draining: member.state == MemberState::Draining,
            is_full,
        })
    };
    state
        .members
        .values()
        .map(|member| (member.id, of(member)))
        .collect()
}

/// Adds every member to the system group, and keeps 1, 3 or 5 of them as voters.
async fn maintain_members(
    group: &Group,
    state: &SystemState,
    health: &BTreeMap<NodeId, Health>,
) -> Result<(), GroupError> {
    group.finish_change().await?;
    let (voters, nodes) = group.members();
    for member in state.members.keys() {
        if !nodes.contains(&member.0) {
            let info = info_of(state, member.0);
            return add_member(group, member.0.into(), info).await;
        }
    }
    let current: Vec<NodeId> = voters.iter().map(|id| NodeId(*id)).collect();
    let wanted: BTreeSet<u64> = placement::system_voters(health, &state.zones, &current)
        .into_iter()
        .map(|node| node.0)
        .collect();
    let caught_up =
        |node: &u64| voters.contains(node) || group.lag(*node).is_some_and(|lag| lag < 64);
    if wanted != voters && wanted.iter().all(caught_up) {
        let wanted = wanted.into_iter().map(ReplicaId::from);
        return group.change_voters(wanted.collect(), true).await;
    }
    let removed: BTreeSet<ReplicaId> = nodes
        .into_iter()
        .filter(|id| !voters.contains(id) && !state.members.contains_key(&NodeId(*id)))
        .map(ReplicaId::from)
        .collect();
    if removed.is_empty() {
        return Ok(());
    }
    group.remove(removed).await
}

/// Adds a member to the system group as a learner.
///
/// After a recovery, members return under their old ids with empty logs. The earlier entries are purged first, because
/// a member that replayed them could conclude that it is the only voter.
async fn add_member(group: &Group, member: ReplicaId, info: NodeInfo) -> Result<(), GroupError> {
    let (_, nodes) = group.members();
    if nodes.len() == 1 && group.is_recovered() && !group.purge_earlier_memberships().await? {
        return Ok(());
    }
    group.add_learner(member, info).await
}

/// The last progress that the controller has seen of a move.
struct MoveProgress {
    step: Move,
    since: Instant,
    /// The most bytes of a snapshot that the target has reported.
    received: u64,
    /// The fewest entries by which the target has been behind the leader.
    lag: u64,
}

impl MoveProgress {
    /// Returns whether the target has made no progress for too long, with its snapshot or with the log.
    fn is_stalled(&mut self, received: Option<u64>, lag: Option<u64>, deadline: Duration) -> bool {
        if let Some(lag) = lag.filter(|now| *now < self.lag) {
            (self.since, self.lag) = (Instant::now(), lag);
        }
        if let Some(received) = received.filter(|now| *now > self.received) {
            (self.since, self.received) = (Instant::now(), received);
        }
        self.since.elapsed() > deadline + install_time(self.received)
    }
}

/// Returns commands that end the moves that have stalled or whose target is silent or draining.
fn abandoned_moves(
    overview: &Overview,
    state: &SystemState,
    health: &BTreeMap<NodeId, Health>,
    move_starts: &mut BTreeMap<ShardId, MoveProgress>,
) -> Vec<SystemCommand> {
    let deadline = Duration::from_millis(overview.router.limits.move_deadline_ms);
    let now = Instant::now();
    move_starts.retain(|shard, progress| {
        let in_progress = state.groups.get(shard).and_then(|one| one.step);
        in_progress == Some(progress.step)
    });
    let mut commands = Vec::new();
    for (shard, assignment) in &state.groups {
        let Some(step) = assignment.step else {
            continue;
        };
        let to = match step {
            Move::AddReplica { node, .. } | Move::TransferLeadership { to: node, .. } => Some(node),
            Move::RemoveReplica { .. } => None,
        };
        let is_there = |node: NodeId| {
            let health = health.get(&node);
            health.is_some_and(|health| {
                !matches!(
                    health,
                    Health::Unreachable | Health::Gone | Health::Draining
                )
            })
        };
        let is_silent = to.is_some_and(|node| !is_there(node));
        let received = to.and_then(|node| overview.receiving(node.0, *shard));
        let lag = to.and_then(|node| {
            let ahead = overview.applied(overview.router.leader_of(*shard)?, *shard)?;
            Some(ahead.saturating_sub(overview.applied(node.0, *shard)?))
        });
        let progress = move_starts.entry(*shard).or_insert(MoveProgress {
            step,
            since: now,
            received: 0,
            lag: u64::MAX,
        });
        if is_silent || progress.is_stalled(received, lag, deadline) {
            tracing::warn!(move_ = %step, "shard move abandoned");
            commands.push(SystemCommand::EndMove { step, done: false });
        }
    }
    commands
}

/// Returns the nodes whose clock is skewed, which should not lead any shard.
fn wrong_clocks(overview: &Overview) -> Vec<NodeId> {
    let local = overview.router.endpoint.local;
    let own = overview.time.is_wrong().then_some(local);
    let others = overview.router.board.wrong_clocks();
    others.into_iter().chain(own).map(NodeId).collect()
}

/// Builds the placement algorithm's view of the cluster.
fn view(overview: &Overview, state: &SystemState, nodes: BTreeMap<NodeId, Health>) -> View {
    // Until a listed replica leads a group, an outdated map could add a replica over the group's newest copy.
    let may_be_outdated = overview.router.may_have_outdated_map(state);
    let is_unconfirmed = |shard: ShardId, listed: &[NodeId]| {
        let leader = || overview.router.leader_of(shard);
        may_be_outdated && !leader().is_some_and(|node| listed.contains(&NodeId(node)))
    };
    let shards = state.groups.iter().map(|(shard, assignment)| ShardView {
        shard: *shard,
        replicas: assignment.replicas.clone(),
        leader: overview.router.leader_of(*shard).map(NodeId),
        moving: assignment.step.is_some() || is_unconfirmed(*shard, &assignment.replicas),
        fenced: overview
            .quarantined(*shard)
            .into_iter()
            .map(NodeId)
            .collect(),
        placement: assignment.placement.clone(),
    });
    View {
        nodes,
        shards: shards.collect(),
        replicas: state.settings.replicas as usize,
        wrong_clocks: wrong_clocks(overview),
        zones: state.zones.clone(),
    }
}

/// Computes placements that balance replicas and leaders by count and by load.
pub(crate) fn even_by_load(overview: &Overview) -> Vec<(ShardId, Placement)> {
    let state = Arc::clone(&overview.router.states.borrow());
    let view = view(overview, &state, health(overview, &state));
    let load = |shard| overview.router.load_of(ShardId(shard));
    let loads = state.groups.keys();
    let loads = loads.map(|first| (*first, state.shards_of(*first).map(load).sum()));
    placement::balance_by_load(&view, &loads.collect())
}

/// Returns a command that clears the target placements of a rebalance for the shards that now match them.
fn reached(view: &View) -> Option<SystemCommand> {
    let is_reached = |shard: &&ShardView| {
        let requested = shard.placement.as_ref();
        requested.is_some_and(|requested| {
            requested.reason == PlacementReason::Rebalance && requested.is_reached(shard)
        })
    };
    let reached = view.shards.iter().filter(is_reached);
    let cleared: Vec<_> = reached.map(|shard| (shard.shard, None)).collect();
    (!cleared.is_empty()).then_some(SystemCommand::SetPlacements(cleared))
}

fn next_moves(overview: &Overview, state: &SystemState, view: &View) -> Vec<SystemCommand> {
    let in_progress = state.groups.values().filter(|one| one.step.is_some());
    let free = overview
        .router
        .limits
        .moves_max
        .saturating_sub(in_progress.count());
    let all_created = state.groups.values().all(|one| one.created);
    if free == 0 || !all_created {
        return Vec::new();
    }
    placement::next_moves(view, free)
        .into_iter()
        .map(|(step, reason)| SystemCommand::BeginMove { step, reason })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn new_move() -> MoveProgress {
        let (shard, node) = (ShardId(0), NodeId(1));
        MoveProgress {
            step: Move::AddReplica { shard, node },
            since: Instant::now(),
            received: 0,
            lag: u64::MAX,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_move_lasts_as_long_as_its_snapshot_arrives_and_installs() {
        let mut progress = new_move();
        for gigabytes in 1..=10 {
            tokio::time::advance(MINUTE).await;
            assert!(!progress.is_stalled(Some(gigabytes << 30), None, MINUTE));
        }
        for installed_chunks in 1..=100 {
            tokio::time::advance(MINUTE).await;
            assert!(!progress.is_stalled(Some((10 << 30) + installed_chunks), None, MINUTE));
        }
        // A transfer that starts again is no progress.
        tokio::time::advance(20 * MINUTE).await;
        assert!(progress.is_stalled(Some(1 << 30), None, MINUTE));
    }

    #[tokio::test(start_paused = true)]
    async fn a_move_lasts_as_long_as_its_target_gains_on_the_leader() {
        let mut progress = new_move();
        for lag in (10..100).rev() {
            tokio::time::advance(MINUTE).await;
            assert!(!progress.is_stalled(None, Some(lag), MINUTE));
        }
        tokio::time::advance(2 * MINUTE).await;
        assert!(progress.is_stalled(None, Some(11), MINUTE));
    }
}

//! `/v1/cluster`: cluster status, draining and removing members, leadership transfer, rebalancing and splits.

pub(super) mod backup;
pub(super) mod clock;
pub(super) mod compaction;
pub(super) mod health;
pub(super) mod metrics;
pub(super) mod pause;
pub(super) mod quotas;
pub(super) mod recovery;
pub(super) mod time_zones;

use api::{
    ClusterView, GroupView, LaggingReplicaView, NodeProblem, NodeView, PlacementView,
    RebalanceRequest, RebalanceView, SemanticsRequest, ShardView, SplitRequest, SplitView,
    TransferRequest,
};
use axum::Json;
use axum::extract::{Path, State};
use cluster::SystemState;
use cluster::placement::{Move, Placement, PlacementReason};
use cluster::system::MemberState;
use cluster_raft::routing::REMOVED;
use cluster_raft::status::Status;
use cluster_raft::status::{LaggingReplica, NodeStatus, ShardStatus};
use cluster_raft::types::Problem;
use transport::{NodeId, ShardId};
use vm::Semantics;

use super::Context;
use super::request::Body;
use crate::gateway::{Gateway, GatewayError};

/// `POST /v1/cluster/nodes/{node}/drain`
pub(super) async fn drain(
    State(context): State<Context>,
    Path(node): Path<String>,
) -> Result<Json<ClusterView>, GatewayError> {
    let gateway = context.gateway()?;
    context
        .administration()?
        .set_draining(context.administration()?.member(&node)?, true)
        .await?;
    Ok(Json(view(gateway).await?))
}

/// `POST /v1/cluster/confirm-clocks`
pub(super) async fn confirm_clocks(
    State(context): State<Context>,
) -> Result<Json<ClusterView>, GatewayError> {
    context.administration()?.confirm_clocks().await?;
    Ok(Json(view(context.gateway()?).await?))
}

/// `POST /v1/cluster/nodes/{node}/undrain`
pub(super) async fn undrain(
    State(context): State<Context>,
    Path(node): Path<String>,
) -> Result<Json<ClusterView>, GatewayError> {
    let gateway = context.gateway()?;
    context
        .administration()?
        .set_draining(context.administration()?.member(&node)?, false)
        .await?;
    Ok(Json(view(gateway).await?))
}

/// `DELETE /v1/cluster/nodes/{node}`
pub(super) async fn remove(
    State(context): State<Context>,
    Path(node): Path<String>,
) -> Result<Json<ClusterView>, GatewayError> {
    let gateway = context.gateway()?;
    context
        .administration()?
        .remove_member(context.administration()?.member(&node)?)
        .await?;
    Ok(Json(view(gateway).await?))
}

/// `POST /v1/cluster/shards/{shard}/transfer`
pub(super) async fn transfer(
    State(context): State<Context>,
    Path(shard): Path<String>,
    body: Body,
) -> Result<Json<ClusterView>, GatewayError> {
    let gateway = context.gateway()?;
    let request: TransferRequest = body.json()?;
    let shard = self::shard(&shard)?;
    context
        .administration()?
        .transfer(shard, context.administration()?.member(&request.to)?)
        .await?;
    Ok(Json(view(gateway).await?))
}

/// `POST /v1/cluster/rebalance`
pub(super) async fn rebalance(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<RebalanceView>, GatewayError> {
    let gateway = context.gateway()?;
    let request: RebalanceRequest = if body.is_empty() {
        RebalanceRequest::default()
    } else {
        body.json()?
    };
    let placements = context.administration()?.rebalance_plan();
    let changes = placements.iter().map(|(shard, one)| placement(*shard, one));
    let changes = changes.collect();
    if !request.dry_run {
        context.administration()?.rebalance(placements).await?;
    }
    Ok(Json(RebalanceView {
        changes,
        cluster: view(gateway).await?,
    }))
}

/// `POST /v1/cluster/split`
pub(super) async fn split(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<SplitView>, GatewayError> {
    let request: SplitRequest = if body.is_empty() {
        SplitRequest::default()
    } else {
        body.json()?
    };
    let groups = context.administration()?.split(&request).await?;
    Ok(Json(SplitView { groups }))
}

/// `POST /v1/cluster/semantics`
pub(super) async fn raise_semantics(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<ClusterView>, GatewayError> {
    let gateway = context.gateway()?;
    let request: SemanticsRequest = body.json()?;
    context
        .administration()?
        .raise_semantics(Semantics::new(request.to))
        .await?;
    Ok(Json(view(gateway).await?))
}

pub(super) fn shard(text: &str) -> Result<ShardId, GatewayError> {
    let number = text.parse().map(ShardId);
    number.map_err(|_| GatewayError::BadRequest(format!("invalid shard number `{text}`")))
}

fn placement(shard: ShardId, placement: &Placement) -> PlacementView {
    PlacementView {
        shard: shard.0,
        by: match placement.reason {
            PlacementReason::Transfer => "transfer",
            PlacementReason::Rebalance => "rebalance",
        }
        .to_owned(),
        leader: placement.leader.map(|node| node.0),
        replicas: placement.replicas.iter().map(|node| node.0).collect(),
    }
}

/// `GET /v1/cluster`
pub(super) async fn show(
    State(context): State<Context>,
) -> Result<Json<ClusterView>, GatewayError> {
    let starting = match context.gateway() {
        Ok(gateway) => {
            let backup = context.backups.as_ref().map(|backups| backups.status());
            return Ok(Json(ClusterView {
                backup,
                ..view(gateway).await?
            }));
        }
        Err(starting) => starting,
    };
    let Some((system, status)) = context.startup.status().await else {
        return Err(starting);
    };
    let mut view = view_of(&system, &status);
    view.name.clone_from(&context.cluster);
    view.waits = Some(context.startup.waiting_for());
    Ok(Json(view))
}

/// Returns the cluster status, which most of these routes respond with.
pub(super) async fn view(gateway: &Gateway) -> Result<ClusterView, GatewayError> {
    let status = gateway.groups().status().await;
    match status.cluster {
        Some(_) => Ok(view_of(&gateway.system(), &status)),
        None => Err(GatewayError::NotReady),
    }
}

fn view_of(system: &SystemState, status: &Status) -> ClusterView {
    let supported = |member: &cluster::system::Member| {
        let range = system.supported_by(member);
        [range.oldest, range.latest]
    };
    let nodes = status.nodes.iter().map(|node| NodeView {
        id: node.member.id.0,
        name: node.member.name.clone(),
        http: node.member.http.clone(),
        zone: system.zones.0.get(&node.member.id).cloned(),
        state: state(node).to_owned(),
        semantics: supported(&node.member).map(vm::Semantics::number),
        clock_ahead_ms: node.clock_ahead_ms,
        wrong_clock: node.has_wrong_clock,
        leads: node.leads,
        replicas: node.replicas,
        load: node.load,
        problems: node.problems.iter().map(problem).collect(),
    });
    ClusterView {
        name: system.name.clone(),
        id: status
            .cluster
            .map_or_else(|| "not known yet".to_owned(), |id| id.to_string()),
        answered_by: status.local,
        waits: status.is_removed.then(|| REMOVED.to_owned()),
        removed: status.is_removed,
        off_bus: status.is_off_bus,
        paused: system.is_paused(),
        semantics: system.semantics.number(),
        upgrade_held: system.is_upgrade_held(),
        holds_credentials: system.holds_credentials,
        replicas: system.settings.replicas,
        nodes: nodes.collect(),
        backup: None,
        recover_at: None,
        groups: groups(&status.shards),
        shards: status
            .shards
            .iter()
            .map(|shard| shard_view(shard, system))
            .collect(),
    }
}

fn groups(shards: &[ShardStatus]) -> Vec<GroupView> {
    let view = |shards: &[ShardStatus]| {
        let (first, last) = (shards.first()?, shards.last()?);
        Some(GroupView {
            group: first.group.0,
            first: first.shard.0,
            last: last.shard.0,
            leader: first.leader,
            replicas: first.replicas.clone(),
            load: shards.iter().map(|shard| shard.load).sum(),
        })
    };
    let groups = shards.chunk_by(|one, next| one.group == next.group);
    groups.filter_map(view).collect()
}

/// Describes a replica move or leadership transfer for `troupe cluster status`, such as `add on node-2`.
fn describe_move(step: Move, system: &SystemState) -> String {
    let name = |node: NodeId| {
        let member = system.members.get(&node);
        let same = |name: &str| {
            let members = system.members.values();
            members.filter(|member| member.name == name).count()
        };
        match member {
            Some(member) if same(&member.name) == 1 => member.name.clone(),
            Some(member) => format!("{} ({})", member.name, node.0),
            None => node.0.to_string(),
        }
    };
    match step {
        Move::AddReplica { node, .. } => format!("add on {}", name(node)),
        Move::RemoveReplica { node, .. } => format!("remove from {}", name(node)),
        Move::TransferLeadership { to, .. } => format!("transfer leadership to {}", name(to)),
    }
}

fn shard_view(shard: &ShardStatus, system: &SystemState) -> ShardView {
    let moving = shard.moving.as_ref();
    let hash = |hash: Option<cluster::StateHash>| hash.map(|hash| hash.to_string());
    ShardView {
        id: shard.shard.0,
        group: Some(shard.group.0),
        incarnation: shard.incarnation.0,
        leader: shard.leader,
        replicas: shard.replicas.clone(),
        applied: shard.applied,
        state_hash: hash(shard.state_hash).unwrap_or_default(),
        stopped: matches!(shard.agreed, Some((_, None))),
        agreed: shard.agreed.map(|(unit, _)| unit.saturating_sub(1)),
        agreed_hash: hash(shard.agreed.and_then(|(_, hash)| hash)).unwrap_or_default(),
        fenced: shard.fenced.clone(),
        damaged: shard.damaged.clone(),
        moving: moving.map(|moving| describe_move(moving.step, system)),
        reason: moving.and_then(|moving| Some(moving.reason?.to_string())),
        caught_up_percent: moving.and_then(|moving| moving.percent),
        load: shard.load,
        behind: shard.behind.iter().map(behind).collect(),
        asked: shard.place.as_ref().map(|one| placement(shard.shard, one)),
    }
}

fn problem(problem: &Problem) -> NodeProblem {
    NodeProblem {
        kind: problem.kind.clone(),
        message: problem.message.clone(),
        warning: problem.is_warning,
    }
}

fn behind(one: &LaggingReplica) -> LaggingReplicaView {
    LaggingReplicaView {
        node: one.node,
        entries: one.units,
        snapshot_bytes: one.snapshot_bytes,
    }
}

fn state(node: &NodeStatus) -> &'static str {
    match (node.is_silent, node.member.state) {
        (true, _) => "silent",
        (false, MemberState::Draining) => "draining",
        (false, MemberState::Active) => "live",
    }
}

//! Routes that recover a shard's group or the system group after a loss of quorum. They act only if `confirmed` is set.

use std::sync::Arc;

use api::{ClusterView, NodeView, RecoverRequest, RecoveryView, ReplicaView};
use axum::Json;
use axum::extract::{Path, State};
use cluster::codes;
use cluster::outcome::Rejection;
use cluster_raft::node::recovery::RecoveryError;
use cluster_raft::status::ReplicaStatus;
use transport::NodeId;

use super::{shard, show};
use crate::administration::Recovery;
use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::Body;

/// `POST /v1/cluster/shards/{shard}/recover`
pub(in crate::http) async fn recover_shard(
    State(context): State<Context>,
    Path(number): Path<String>,
    body: Body,
) -> Result<Json<RecoveryView>, GatewayError> {
    let request: RecoverRequest = body.json()?;
    let administration = context.administration()?;
    let from = request
        .from
        .map(|from| administration.member(&from))
        .transpose()?;
    let recovery = administration.recovery(shard(&number)?, from).await?;
    if request.confirmed {
        administration.recover(&recovery).await?;
    }
    Ok(Json(recovery_view(&recovery, request.confirmed)))
}

/// `POST /v1/cluster/system/recover`. It needs no gateway, because a node that starts without a quorum has none.
pub(in crate::http) async fn recover_system(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<ClusterView>, GatewayError> {
    let request: RecoverRequest = body.json()?;
    let starting = || GatewayError::Starting(context.startup.waiting_for());
    let recovery = context.startup.system_recovery().ok_or_else(starting)?;
    let Json(view) = show(State(Arc::clone(&context))).await?;
    if let Some(from) = &request.from {
        require_responder(&view, from)?;
    }
    if request.confirmed {
        recovery.run().await.map_err(gateway_error)?;
        return show(State(context)).await;
    }
    let newer = recovery.preview().map_err(gateway_error)?;
    Ok(Json(ClusterView {
        recover_at: newer.map(|node| node.http),
        ..view
    }))
}

/// Fails unless `from` is the name or id of the responding node.
fn require_responder(view: &ClusterView, from: &str) -> Result<(), GatewayError> {
    let is_named = |node: &&NodeView| {
        node.name == from || node.id.to_string() == from || NodeId(node.id).to_string() == from
    };
    let named: Vec<&NodeView> = view.nodes.iter().filter(is_named).collect();
    if named.iter().any(|node| node.id == view.answered_by) {
        return Ok(());
    }
    Err(GatewayError::Refused(match named.first() {
        Some(node) => Rejection::new(
            codes::RECOVER_SOURCE,
            format!(
                "the system group must be recovered on {from} itself; send the request there with --url {}",
                node.http
            ),
        ),
        None => Rejection::new(
            codes::MEMBER_UNKNOWN,
            format!(
                "this node knows no member `{from}`; omit --from, or send the request to that node with --url"
            ),
        ),
    }))
}

fn gateway_error(error: RecoveryError) -> GatewayError {
    let code = match error {
        RecoveryError::HasQuorum => codes::HAS_QUORUM,
        RecoveryError::NoCopy | RecoveryError::Outdated(_) => codes::RECOVER_SOURCE,
        RecoveryError::Failed(detail) => {
            return GatewayError::Unavailable {
                detail,
                unknown: true,
            };
        }
    };
    GatewayError::Refused(Rejection::new(code, error.to_string()))
}

fn recovery_view(recovery: &Recovery, done: bool) -> RecoveryView {
    let from = recovery.from.held;
    RecoveryView {
        shard: recovery.shard.0,
        group: Some(recovery.group),
        incarnation: recovery.incarnation.0,
        stopped: recovery.stopped,
        from: replica(&recovery.from, from),
        others: recovery
            .others
            .iter()
            .map(|one| replica(one, from))
            .collect(),
        done,
    }
}

/// `held` is the length of the survivor's log. It is unknown if the survivor missed the split that created the group.
fn replica(one: &ReplicaStatus, held: Option<u64>) -> ReplicaView {
    let lost = |(applied, held): (u64, u64)| applied.saturating_sub(held);
    ReplicaView {
        node: one.node,
        silent_ms: one.silence.as_millis() as u64,
        applied: one.applied,
        held: one.held,
        lost: one.applied.zip(held).map(lost),
    }
}

//! Routes that recover a shard's group or the system group after a loss of quorum. They act only if `confirmed` is set.

use api::{ClusterView, RecoverRequest, RecoveryView, ReplicaView};
use axum::Json;
use axum::extract::{Path, State};
use cluster_raft::status::ReplicaStatus;

use super::{shard, view};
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
    let from = context.administration()?.member(&request.from)?;
    let recovery = context
        .administration()?
        .recovery(shard(&number)?, from)
        .await?;
    if request.confirmed {
        context.administration()?.recover(&recovery).await?;
    }
    Ok(Json(recovery_view(&recovery, request.confirmed)))
}

/// `POST /v1/cluster/system/recover`
pub(in crate::http) async fn recover_system(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<ClusterView>, GatewayError> {
    let gateway = context.gateway()?;
    let request: RecoverRequest = body.json()?;
    let from = context.administration()?.member(&request.from)?;
    context
        .administration()?
        .recover_system(from, !request.confirmed)
        .await?;
    Ok(Json(view(gateway).await?))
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

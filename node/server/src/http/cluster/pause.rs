//! `/v1/cluster/requests` and `/v1/cluster/resume`: review and end the pause of a restored cluster.

use api::{RequestCountPage, ResumeCluster, ResumedCluster};
use axum::Json;
use axum::extract::State;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::Body;

/// `GET /v1/cluster/requests`
pub(in crate::http) async fn requests(
    State(context): State<Context>,
) -> Result<Json<RequestCountPage>, GatewayError> {
    let services = context.administration()?.request_counts().await?;
    Ok(Json(RequestCountPage { services }))
}

/// `POST /v1/cluster/resume`
pub(in crate::http) async fn resume(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<ResumedCluster>, GatewayError> {
    let request: ResumeCluster = if body.is_empty() {
        ResumeCluster::default()
    } else {
        body.json()?
    };
    let was_paused = context
        .administration()?
        .end_pause(request.grace_ms)
        .await?;
    Ok(Json(ResumedCluster { was_paused }))
}

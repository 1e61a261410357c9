//! Routes for all instances of a worker: pause, resume, cancel, kill; and the backlogs of all workers.

use std::sync::Arc;

use api::{BacklogPage, WorkerActionView};
use axum::Json;
use axum::extract::State;
use serde::Deserialize;

use crate::administration::WorkerAction;
use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::{Parameters, PathParameters};

type ActionResult = Result<Json<WorkerActionView>, GatewayError>;

/// The query string of a cancel.
#[derive(Deserialize, utoipa::IntoParams)]
pub(in crate::http) struct CancelParameters {
    /// The time that each run has for its undos, in milliseconds.
    within_ms: Option<u64>,
}

/// `POST /v1/workers/{name}/pause`
pub(in crate::http) async fn pause(
    State(context): State<Context>,
    path: PathParameters,
) -> ActionResult {
    act(&context, &path, WorkerAction::Pause).await
}

/// `POST /v1/workers/{name}/resume`
pub(in crate::http) async fn resume(
    State(context): State<Context>,
    path: PathParameters,
) -> ActionResult {
    act(&context, &path, WorkerAction::Resume).await
}

/// `POST /v1/workers/{name}/cancel`
pub(in crate::http) async fn cancel(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(CancelParameters { within_ms }): Parameters<CancelParameters>,
) -> ActionResult {
    act(&context, &path, WorkerAction::Cancel { within_ms }).await
}

/// `POST /v1/workers/{name}/kill`
pub(in crate::http) async fn kill(
    State(context): State<Context>,
    path: PathParameters,
) -> ActionResult {
    act(&context, &path, WorkerAction::Kill).await
}

async fn act(context: &Context, path: &PathParameters, action: WorkerAction) -> ActionResult {
    let administration = Arc::clone(context.administration()?);
    let name = context
        .gateway()?
        .address(path.namespace(), path.get("name"), None)?;
    // Run in a separate task, so that a client disconnect does not interrupt the operation.
    let task = tokio::spawn(async move { administration.act_on_worker(&name, action).await });
    let finished = task.await.map_err(|error| GatewayError::Unavailable {
        detail: format!("the operation was interrupted: {error}"),
        unknown: true,
    })?;
    finished.map(Json)
}

/// `GET /v1/cluster/backlog`
pub(in crate::http) async fn backlog(
    State(context): State<Context>,
) -> Result<Json<BacklogPage>, GatewayError> {
    let backlogs = context.administration()?.backlogs().await?;
    Ok(Json(BacklogPage { backlogs }))
}

//! Routes for all instances of a worker: pause, resume, cancel, kill; and the backlogs of all workers.

use std::sync::Arc;

use api::{BacklogPage, WorkerActionView};
use axum::Json;
use axum::extract::State;
use serde::Deserialize;

use super::Context;
use super::request::{Parameters, Place};
use crate::door::{DoorError, WorkerAction};

type Answer = Result<Json<WorkerActionView>, DoorError>;

/// The query string of a cancel.
#[derive(Deserialize, utoipa::IntoParams)]
pub(super) struct CancelParameters {
    /// The time that each run has for its undos, in milliseconds.
    within_ms: Option<u64>,
}

/// `POST /v1/workers/{name}/pause`
pub(super) async fn pause(State(context): State<Context>, place: Place) -> Answer {
    act(&context, &place, WorkerAction::Pause).await
}

/// `POST /v1/workers/{name}/resume`
pub(super) async fn resume(State(context): State<Context>, place: Place) -> Answer {
    act(&context, &place, WorkerAction::Resume).await
}

/// `POST /v1/workers/{name}/cancel`
pub(super) async fn cancel(
    State(context): State<Context>,
    place: Place,
    Parameters(CancelParameters { within_ms }): Parameters<CancelParameters>,
) -> Answer {
    act(&context, &place, WorkerAction::Cancel { within_ms }).await
}

/// `POST /v1/workers/{name}/kill`
pub(super) async fn kill(State(context): State<Context>, place: Place) -> Answer {
    act(&context, &place, WorkerAction::Kill).await
}

async fn act(context: &Context, place: &Place, action: WorkerAction) -> Answer {
    let door = Arc::clone(context.door()?);
    let name = door.address(place.namespace(), place.get("name"), None)?;
    // Run in a separate task, so that a client disconnect does not interrupt the operation.
    let task = tokio::spawn(async move { door.act_on_worker(&name, action).await });
    let finished = task.await.map_err(|error| DoorError::Unavailable {
        detail: format!("the operation was interrupted: {error}"),
        unknown: true,
    })?;
    finished.map(Json)
}

/// `GET /v1/cluster/backlog`
pub(super) async fn backlog(
    State(context): State<Context>,
) -> Result<Json<BacklogPage>, DoorError> {
    let backlogs = context.door()?.backlogs().await?;
    Ok(Json(BacklogPage { backlogs }))
}

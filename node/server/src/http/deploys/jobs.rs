//! `/v1/migrations` and `/v1/batches`: starts, reports and cancels background jobs.

use api::{
    BatchAction, BatchPage, BatchView, MigrationPage, MigrationView, SelectedRunPage, StartBatch,
};
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::Deserialize;
use transport::Namespace;

use crate::gateway::GatewayError;
use crate::http::authorization::Caller;
use crate::http::request::{Body, PAGE_MAX, Parameters, PathParameters, page_default};
use crate::http::{Context, problems};

/// `?limit=&cursor=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SelectedParameters {
    /// The maximum number of runs on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// `next` of the previous page.
    cursor: Option<String>,
}

pub(in crate::http) async fn start_migration(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    body: Body,
) -> Result<(StatusCode, Json<MigrationView>), GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let started = context
        .jobs()?
        .start_migration(&namespace, body.json()?, caller.name());
    Ok((StatusCode::ACCEPTED, Json(started.await?)))
}

pub(in crate::http) async fn list_migrations(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<MigrationPage>, GatewayError> {
    let migrations = context
        .jobs()?
        .migrations(&Namespace::new(path.namespace())?);
    Ok(Json(MigrationPage { migrations }))
}

pub(in crate::http) async fn show_migration(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<MigrationView>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    Ok(Json(
        context
            .jobs()?
            .migration(&namespace, path.get("job"))
            .await?,
    ))
}

pub(in crate::http) async fn cancel_migration(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<MigrationView>, GatewayError> {
    let (jobs, namespace, id) = (
        context.jobs()?,
        Namespace::new(path.namespace())?,
        path.get("job"),
    );
    jobs.migration(&namespace, id).await?;
    jobs.cancel(&namespace, id).await?;
    Ok(Json(jobs.migration(&namespace, id).await?))
}

pub(in crate::http) async fn start_batch(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    body: Body,
) -> axum::response::Result<(StatusCode, Json<BatchView>)> {
    let namespace = Namespace::new(path.namespace()).map_err(GatewayError::from)?;
    let start: StartBatch = body.json()?;
    if start.action == BatchAction::Erase
        && let Err(problem) = caller.require_erase(&namespace, None)
    {
        return Err(problems::response(&problem).into());
    }
    let jobs = context.jobs()?;
    let started = jobs.start_batch(&namespace, start, caller.name()).await?;
    Ok((StatusCode::ACCEPTED, Json(started)))
}

pub(in crate::http) async fn list_batches(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<BatchPage>, GatewayError> {
    let batches = context.jobs()?.batches(&Namespace::new(path.namespace())?);
    Ok(Json(BatchPage { batches }))
}

pub(in crate::http) async fn show_batch(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<BatchView>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    Ok(Json(
        context.jobs()?.batch(&namespace, path.get("job")).await?,
    ))
}

pub(in crate::http) async fn list_selected_runs(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<SelectedParameters>,
) -> Result<Json<SelectedRunPage>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let cursor = parameters.cursor.as_deref();
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let page = context
        .jobs()?
        .selected_runs(&namespace, path.get("job"), cursor, limit);
    Ok(Json(page.await?))
}

pub(in crate::http) async fn cancel_batch(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<BatchView>, GatewayError> {
    let (jobs, namespace, id) = (
        context.jobs()?,
        Namespace::new(path.namespace())?,
        path.get("job"),
    );
    // The permission for batches does not cover migrations, so check the kind of job first.
    jobs.batch(&namespace, id).await?;
    jobs.cancel(&namespace, id).await?;
    Ok(Json(jobs.batch(&namespace, id).await?))
}

//! `/v1/releases`: lists the releases of projects, and rolls a project back.

use api::{DeployResponse, ReleasePage, RollbackRequest};
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use serde::Deserialize;
use transport::Namespace;

use super::programs::apply;
use crate::deployment::{Request, Source};
use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::authorization::Caller;
use crate::http::request::{Body, Parameters, PathParameters, WaitName, delivery};

/// `?project=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ReleaseParameters {
    /// The project whose releases to list (default: all projects).
    project: Option<String>,
}

pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ReleaseParameters>,
) -> Result<Json<ReleasePage>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let project = parameters.project.as_deref();
    let page = context.deployment()?.releases(&namespace, project).await?;
    Ok(Json(page))
}

pub(in crate::http) async fn rollback(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<DeployResponse>, GatewayError> {
    let RollbackRequest {
        project,
        to,
        migrate,
    } = if body.is_empty() {
        RollbackRequest::default()
    } else {
        body.json()?
    };
    let request = Request {
        namespace: Namespace::new(path.namespace())?,
        source: Source::Release { project, to },
        migrate,
        client: caller.name().map(str::to_owned),
        key: delivery(&headers, WaitName::Commit)?.idempotency_key,
    };
    apply(context, request).await.map(Json)
}

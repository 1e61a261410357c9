//! `/v1/problems` and `/v1/activity`: the failures and the activity of a namespace.

use api::{ActivityPage, ProblemPage};
use axum::Json;
use axum::extract::State;
use serde::Deserialize;
use transport::Namespace;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::{Parameters, PathParameters};

/// `?worker=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ProblemParameters {
    /// Lists only the problems of this worker.
    worker: Option<String>,
}

/// `GET /v1/problems`
pub(in crate::http) async fn problems(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ProblemParameters>,
) -> Result<Json<ProblemPage>, GatewayError> {
    let (gateway, namespace) = (context.gateway()?, Namespace::new(path.namespace())?);
    gateway
        .problems(&namespace, parameters.worker.as_deref())
        .await
        .map(Json)
}

/// `?worker=&from_ms=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ActivityParameters {
    /// Counts only the turns of this worker.
    worker: Option<String>,
    /// Starts at the minute that contains this time, in Unix milliseconds (default: a day ago).
    from_ms: Option<u64>,
}

/// `GET /v1/activity`
pub(in crate::http) async fn activity(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ActivityParameters>,
) -> Result<Json<ActivityPage>, GatewayError> {
    let (gateway, namespace) = (context.gateway()?, Namespace::new(path.namespace())?);
    let (worker, from_ms) = (
        parameters.worker.as_deref(),
        parameters.from_ms.unwrap_or(0),
    );
    gateway
        .activity(&namespace, worker, from_ms)
        .await
        .map(Json)
}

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
    let page = gateway.problems(&namespace, parameters.worker.as_deref());
    let mut page = page.await?;
    let inspection = context.inspection()?;
    let hide_tokens = async |group: &mut api::ProblemGroup| {
        let key = group.examples.first().map(String::as_str);
        // A group can outlive its worker, and has no key if it concerns a service.
        if let Ok(latest) = gateway.address(namespace.as_str(), &group.worker, key) {
            let tokens = inspection.issued_tokens(&latest).await?;
            group.message = tokens.hide(std::mem::take(&mut group.message))?;
        }
        Ok::<_, GatewayError>(())
    };
    let groups = Vec::from_iter(page.problems.iter_mut().map(hide_tokens));
    futures::future::try_join_all(groups).await?;
    Ok(Json(page))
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

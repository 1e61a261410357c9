//! `POST …/{key}/erase`: removes an instance and its data.

use api::Erasure;
use axum::Json;
use axum::extract::State;
use serde::Deserialize;

use super::instance_address;
use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::{Parameters, PathParameters};

/// `?force=true`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct EraseParameters {
    /// Whether to kill the instance if it is running. Its sagas are not undone.
    #[serde(default)]
    force: bool,
}

pub(in crate::http) async fn erase(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<EraseParameters>,
) -> Result<Json<Erasure>, GatewayError> {
    let target = instance_address(&context, &path).await?;
    let (administration, jobs) = (context.administration()?, context.jobs()?);
    match administration.erase(&target, parameters.force).await {
        Ok(erasure) => jobs.erase(&target).await.map(|_| Json(erasure)),
        // A report outlives an instance that has expired, or whose erasure was interrupted.
        Err(unknown) if unknown.problem().status == 404 => {
            let erasure = Erasure {
                instance: target.to_string(),
                ..Erasure::default()
            };
            let found = jobs.erase(&target).await?;
            found.then_some(Json(erasure)).ok_or(unknown)
        }
        Err(error) => Err(error),
    }
}

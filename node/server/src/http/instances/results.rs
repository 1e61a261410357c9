//! `GET …/{key}/result`: the result of a run, as a long poll.

use std::time::Duration;

use api::RunResult;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::Deserialize;

use super::instance_address;
use crate::gateway::{GatewayError, WAIT_MAX};
use crate::http::Context;
use crate::http::request::{Parameters, PathParameters, run_id};

/// `?run=&wait=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ResultParameters {
    /// The id of the run (default: the current or last one).
    run: Option<String>,
    /// How long to wait for the end of the run, in milliseconds (default 0, at most 60,000).
    #[serde(default)]
    wait: u64,
}

pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ResultParameters>,
) -> Result<(StatusCode, Json<RunResult>), GatewayError> {
    let address = instance_address(&context, &path).await?;
    let run = parameters.run.as_deref().map(run_id).transpose()?;
    let wait = Duration::from_millis(parameters.wait).min(WAIT_MAX);
    let result = context
        .inspection()?
        .run_result(&address, run, wait)
        .await?;
    let status = if result.has_ended() {
        StatusCode::OK
    } else {
        StatusCode::ACCEPTED
    };
    Ok((status, Json(result)))
}

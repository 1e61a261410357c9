//! `POST /v1/services/{service}/requests/{request}/answer` and `…/fail`: end a request that a handler has deferred.

use api::{JsonText, ServiceFailure};
use axum::Json;
use axum::extract::State;
use cluster::dispatch::ServiceError;

use super::service_address;
use crate::gateway::GatewayError;
use crate::hosts::service_error;
use crate::http::Context;
use crate::http::request::{Body, PathParameters};

pub(in crate::http) async fn answer(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Json<JsonText>, GatewayError> {
    finish(&context, &path, Ok(&body.json()?)).await
}

pub(in crate::http) async fn fail(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Json<JsonText>, GatewayError> {
    let failure: ServiceFailure = body.json()?;
    let error = service_error(
        failure.status.unwrap_or(400),
        &failure.message,
        failure.body.as_ref(),
    );
    finish(&context, &path, Err(error)).await
}

async fn finish(
    context: &Context,
    path: &PathParameters,
    result: Result<&JsonText, ServiceError>,
) -> Result<Json<JsonText>, GatewayError> {
    let request = path.get("request").parse();
    let request = request
        .map_err(|error| GatewayError::BadRequest(format!("invalid request id: {error}")))?;
    context
        .components()?
        .hosts
        .finish(service_address(path)?, request, result)
        .await?;
    Ok(Json(JsonText::of("{}".to_owned())))
}

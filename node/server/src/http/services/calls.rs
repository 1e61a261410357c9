//! `…/instances/{key}/calls/{call}/…`: an operator retries, answers or fails an open call of a service.

use api::{FailCallRequest, InstanceView};
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use cluster::dispatch::CallAction;

use crate::gateway::{Consistency, GatewayError};
use crate::http::Context;
use crate::http::instances::{instance_address, show};
use crate::http::request::{Body, PathParameters, WaitName, delivery};

/// The maximum size in bytes of a failure message, which is stored in history.
const MESSAGE_BYTES_MAX: usize = 1000;

pub(in crate::http) async fn retry(
    State(context): State<Context>,
    path: PathParameters,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, GatewayError> {
    resolve(&context, &path, &headers, CallAction::Retry).await
}

pub(in crate::http) async fn answer(
    State(context): State<Context>,
    path: PathParameters,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<InstanceView>, GatewayError> {
    let reply = context.gateway()?.reply_body(body.message(&context)?)?;
    resolve(&context, &path, &headers, CallAction::Answer(reply)).await
}

pub(in crate::http) async fn fail(
    State(context): State<Context>,
    path: PathParameters,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<InstanceView>, GatewayError> {
    let request: FailCallRequest = if body.is_empty() {
        FailCallRequest::default()
    } else {
        body.json()?
    };
    let message = request.message;
    let message = message.unwrap_or_else(|| "an operator ended the call".to_owned());
    if message.len() > MESSAGE_BYTES_MAX {
        let why = format!("`message` exceeds the limit of {MESSAGE_BYTES_MAX} bytes");
        return Err(GatewayError::BadRequest(why));
    }
    resolve(&context, &path, &headers, CallAction::Fail(message)).await
}

async fn resolve(
    context: &Context,
    path: &PathParameters,
    headers: &HeaderMap,
    order: CallAction,
) -> Result<Json<InstanceView>, GatewayError> {
    let caller = instance_address(context, path).await?;
    let delivery = delivery(headers, WaitName::Commit)?;
    let call = (&caller, path.get("call"));
    context
        .inspection()?
        .resolve_call(call, order, &delivery)
        .await?;
    show(context, &caller, Consistency::Linearisable).await
}

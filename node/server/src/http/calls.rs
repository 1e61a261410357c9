//! `…/instances/{key}/calls/{call}/…`: an operator retries, answers or fails an open call of a service.

use api::{FailCallRequest, InstanceView};
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use cluster::dispatch::CallOrder;

use super::Context;
use super::instances::{instance_address, show};
use super::request::{Body, Place, WaitName, delivery};
use crate::door::{Consistency, DoorError};

/// The maximum size in bytes of a failure message, which is stored in history.
const MESSAGE_BYTES_MAX: usize = 1000;

pub(super) async fn retry(
    State(context): State<Context>,
    place: Place,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, DoorError> {
    carry_out(&context, &place, &headers, CallOrder::Retry).await
}

pub(super) async fn answer(
    State(context): State<Context>,
    place: Place,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<InstanceView>, DoorError> {
    let reply = context.door()?.answer_body(body.message(&context)?)?;
    carry_out(&context, &place, &headers, CallOrder::Answer(reply)).await
}

pub(super) async fn fail(
    State(context): State<Context>,
    place: Place,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<InstanceView>, DoorError> {
    let request: FailCallRequest = match body.is_empty() {
        true => FailCallRequest::default(),
        false => body.json()?,
    };
    let message = request.message;
    let message = message.unwrap_or_else(|| "an operator ended the call".to_owned());
    if message.len() > MESSAGE_BYTES_MAX {
        let why = format!("`message` exceeds the limit of {MESSAGE_BYTES_MAX} bytes");
        return Err(DoorError::BadRequest(why));
    }
    carry_out(&context, &place, &headers, CallOrder::Fail(message)).await
}

async fn carry_out(
    context: &Context,
    place: &Place,
    headers: &HeaderMap,
    order: CallOrder,
) -> Result<Json<InstanceView>, DoorError> {
    let caller = instance_address(context, place).await?;
    let delivery = delivery(headers, WaitName::Commit)?;
    let call = (&caller, place.get("call"));
    context.door()?.order_call(call, order, &delivery).await?;
    show(context, &caller, Consistency::Linearisable).await
}

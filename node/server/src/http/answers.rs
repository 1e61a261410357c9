//! `POST /v1/answers/ADDRESS`: the callback through which an external server replies to a call.

use axum::Json;
use axum::extract::{Path, State};
use serde_json::{Value, json};

use super::Context;
use super::request::Body;
use crate::door::DoorError;

/// Delivers the body to the waiting call: JSON as a value, anything else as a string.
pub(super) async fn post(
    State(context): State<Context>,
    Path(answer): Path<String>,
    body: Body,
) -> Result<Json<Value>, DoorError> {
    let said = body.said(&context)?;
    context.door()?.take_posted(&answer, said).await?;
    Ok(Json(json!({})))
}

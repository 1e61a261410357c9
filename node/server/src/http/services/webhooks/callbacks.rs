//! `POST /v1/answers/ADDRESS`: the callback through which an external server replies to a call.

use axum::Json;
use axum::extract::{Path, State};
use serde_json::{Value, json};

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::Body;

/// Delivers the body to the waiting call: JSON or a form as a value, anything else as a string.
pub(in crate::http) async fn post(
    State(context): State<Context>,
    Path(address): Path<String>,
    body: Body,
) -> Result<Json<Value>, GatewayError> {
    let reply = body.parse_lenient(&context)?;
    context.gateway()?.accept_callback(&address, reply).await?;
    Ok(Json(json!({})))
}

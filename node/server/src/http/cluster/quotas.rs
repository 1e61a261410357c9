//! `/v1/quota`: the limits of a namespace, and its usage.

use api::{QuotaLimits, QuotaView};
use axum::Json;
use axum::extract::State;
use transport::Namespace;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::{Body, PathParameters};

type QuotaResult = Result<Json<QuotaView>, GatewayError>;

/// `GET /v1/quota`
pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
) -> QuotaResult {
    let namespace = Namespace::new(path.namespace())?;
    Ok(Json(context.administration()?.quota(&namespace).await?))
}

/// `POST /v1/quota`: replaces all limits.
pub(in crate::http) async fn set(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> QuotaResult {
    replace(&context, &path, body.json()?).await
}

/// `DELETE /v1/quota`
pub(in crate::http) async fn clear(
    State(context): State<Context>,
    path: PathParameters,
) -> QuotaResult {
    replace(&context, &path, QuotaLimits::default()).await
}

async fn replace(context: &Context, path: &PathParameters, limits: QuotaLimits) -> QuotaResult {
    let namespace = Namespace::new(path.namespace())?;
    context
        .administration()?
        .set_quota(&namespace, limits)
        .await?;
    Ok(Json(context.administration()?.quota(&namespace).await?))
}

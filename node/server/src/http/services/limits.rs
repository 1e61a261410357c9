//! `/v1/limits`: the rate and the concurrency of services and HTTP hosts.

use api::{ServiceLimitPage, ServiceLimits};
use axum::Json;
use axum::extract::State;
use transport::Namespace;

use crate::administration::LimitTarget;
use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::{Body, PathParameters};

type LimitsResult = Result<Json<ServiceLimitPage>, GatewayError>;

/// `GET /v1/limits`
pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
) -> LimitsResult {
    let namespace = Namespace::new(path.namespace())?;
    Ok(Json(
        context.administration()?.service_limits(&namespace).await?,
    ))
}

/// `POST /v1/limits/services/{service}` and `POST /v1/limits/hosts/{host}`: replaces both limits.
pub(in crate::http) async fn set(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> LimitsResult {
    replace(&context, &path, body.json()?).await
}

/// `DELETE /v1/limits/services/{service}` and `DELETE /v1/limits/hosts/{host}`
pub(in crate::http) async fn clear(
    State(context): State<Context>,
    path: PathParameters,
) -> LimitsResult {
    replace(&context, &path, ServiceLimits::default()).await
}

async fn replace(context: &Context, path: &PathParameters, limits: ServiceLimits) -> LimitsResult {
    let namespace = Namespace::new(path.namespace())?;
    let target = match path.get("host") {
        "" => LimitTarget::Service(path.get("service")),
        host => LimitTarget::Host(host),
    };
    let administration = context.administration()?;
    administration
        .set_service_limits(&namespace, target, limits)
        .await?;
    Ok(Json(administration.service_limits(&namespace).await?))
}

//! `/v1/services`: lists the services that scripts use, with their subjects and subscribers.

use api::ServicePage;
use axum::Json;
use axum::extract::State;
use transport::Namespace;

use super::Context;
use super::request::PathParameters;
use crate::gateway::GatewayError;

/// `GET /v1/services`.
pub(super) async fn list(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<ServicePage>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let services = context.gateway()?.services(&namespace).await?;
    Ok(Json(ServicePage { services }))
}

//! `/v1/services`: lists the services that scripts use, with their subjects and subscribers.

use api::ServicePage;
use axum::Json;
use axum::extract::State;
use transport::Namespace;

use super::Context;
use super::request::Place;
use crate::door::DoorError;

/// `GET /v1/services`.
pub(super) async fn list(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<ServicePage>, DoorError> {
    let namespace = Namespace::new(place.namespace())?;
    let services = context.door()?.services(&namespace).await?;
    Ok(Json(ServicePage { services }))
}

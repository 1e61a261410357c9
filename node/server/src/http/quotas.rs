//! `/v1/quota`: the limits of a namespace, and its usage.

use api::{QuotaLimits, QuotaView};
use axum::Json;
use axum::extract::State;
use transport::Namespace;

use super::Context;
use super::request::{Body, Place};
use crate::door::DoorError;

type Answer = Result<Json<QuotaView>, DoorError>;

/// `GET /v1/quota`
pub(super) async fn show(State(context): State<Context>, place: Place) -> Answer {
    let namespace = Namespace::new(place.namespace())?;
    Ok(Json(context.door()?.quota(&namespace).await?))
}

/// `POST /v1/quota`: replaces all limits.
pub(super) async fn set(State(context): State<Context>, place: Place, body: Body) -> Answer {
    replace(&context, &place, body.json()?).await
}

/// `DELETE /v1/quota`
pub(super) async fn clear(State(context): State<Context>, place: Place) -> Answer {
    replace(&context, &place, QuotaLimits::default()).await
}

async fn replace(context: &Context, place: &Place, limits: QuotaLimits) -> Answer {
    let (door, namespace) = (context.door()?, Namespace::new(place.namespace())?);
    door.set_quota(&namespace, limits).await?;
    Ok(Json(door.quota(&namespace).await?))
}

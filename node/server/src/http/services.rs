//! `/v1/services`: lists the services that scripts use, and their open requests.

pub(super) mod calls;
pub(super) mod deferred;
pub(super) mod limits;
pub(super) mod socket;
pub(super) mod webhooks;

use api::{ServicePage, ServiceRequestPage, ServiceRequestView};
use axum::Json;
use axum::extract::State;
use cluster::query::OpenRequest;
use serde::Deserialize;
use transport::{Address, Namespace};

use super::Context;
use super::request::{PAGE_MAX, Parameters, PathParameters, page_default};
use crate::gateway::{GatewayError, outcomes};
use crate::inspection::call_id;

/// `?built_in=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct ListParameters {
    /// Whether to list the built-in services that are in use as well, such as `Http`.
    #[serde(default)]
    built_in: bool,
}

/// `GET /v1/services`.
pub(super) async fn list(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ListParameters>,
) -> Result<Json<ServicePage>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let services = context
        .gateway()?
        .services(&namespace, parameters.built_in)
        .await?;
    Ok(Json(ServicePage { services }))
}

/// `?limit=&cursor=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct RequestParameters {
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// `next` of the previous page.
    cursor: Option<String>,
}

/// `GET /v1/services/{service}/requests`. The parameter is not called `name`, because the requests come from any
/// worker and so need the permission for the whole namespace.
pub(super) async fn requests(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<RequestParameters>,
) -> Result<Json<ServiceRequestPage>, GatewayError> {
    let service = service_address(&path)?;
    let (cursor, limit) = (
        parameters.cursor.as_deref(),
        parameters.limit.clamp(1, PAGE_MAX),
    );
    let (requests, next) = context
        .gateway()?
        .open_requests(&service, cursor, limit)
        .await?;
    let requests = requests.into_iter().map(view).collect::<Result<_, _>>()?;
    Ok(Json(ServiceRequestPage { requests, next }))
}

fn service_address(path: &PathParameters) -> Result<Address, GatewayError> {
    Ok(Address::bare(
        Namespace::new(path.namespace())?,
        path.get("service"),
    )?)
}

fn view(OpenRequest { message, status }: OpenRequest) -> Result<ServiceRequestView, GatewayError> {
    let (name, next_retry_ms) = outcomes::request_state(&status);
    Ok(ServiceRequestView {
        id: message.stamp.id.to_string(),
        from: message.from.as_ref().map(ToString::to_string),
        call: message.intent.call_id().as_ref().map(call_id),
        status: name.to_owned(),
        attempts: status.attempts,
        at_ms: message.stamp.time.millis(),
        last_error: status.last_error.map(outcomes::attempt_error),
        next_retry_ms,
        expires_ms: status.expires_ms,
        message: outcomes::value(&message.body)?,
    })
}

//! `/v1/cluster/time-zones`: shows and replaces the time zone rules.

use std::collections::BTreeMap;

use api::{TimeZonesRequest, TimeZonesView};
use axum::Json;
use axum::extract::State;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster::Command;
use vm::time_zones::Release;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::Body;

/// `GET /v1/cluster/time-zones`
pub(in crate::http) async fn show(
    State(context): State<Context>,
) -> Result<Json<TimeZonesView>, GatewayError> {
    let version = context
        .gateway()?
        .system()
        .active_time_zones()
        .version()
        .to_owned();
    Ok(Json(TimeZonesView { version }))
}

/// `POST /v1/cluster/time-zones`
pub(in crate::http) async fn load(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<TimeZonesView>, GatewayError> {
    let TimeZonesRequest { version, zones } = body.json()?;
    let mut files = BTreeMap::new();
    for (name, file) in zones {
        let invalid = |error| {
            GatewayError::BadRequest(format!("the file of `{name:.80}` is not Base64: {error}"))
        };
        let file = STANDARD.decode(file).map_err(invalid)?;
        files.insert(name, file);
    }
    let release = Release::new(&version, &files)
        .map_err(|error| GatewayError::BadRequest(error.to_string()))?;
    context.administration()?.load_time_zones(release).await?;
    // The leaders would do this by themselves, but a client expects its next request to see the new rules.
    if let Some(release) = context.gateway()?.system().time_zones.clone() {
        context
            .deployment()?
            .propose_everywhere(&Command::SetTimeZones(release))
            .await?;
    }
    // The change has advanced the time of each shard by a millisecond.
    if let Some(stored) = &context.test_clock {
        stored.clock.advance_to(stored.clock.now_ms() + 1);
    }
    Ok(Json(TimeZonesView { version }))
}

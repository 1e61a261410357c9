//! `/v1/dev/clock`: reads and advances the test clock of a development node.

use std::time::Duration;

use api::{AdvanceClock, ClockView, JsonText};
use axum::Json;
use axum::extract::State;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::Body;
use crate::test_clock::{StoredClock, TestClockMode};

/// The default of `timeout_ms`.
const PATIENCE_MS: u64 = 30_000;

pub(in crate::http) async fn show(
    State(context): State<Context>,
) -> Result<Json<ClockView>, GatewayError> {
    Ok(view(test_clock(&context)?))
}

pub(in crate::http) async fn advance(
    State(context): State<Context>,
    body: Body,
) -> Result<Json<ClockView>, GatewayError> {
    let (clock, request): (_, AdvanceClock) = (test_clock(&context)?, body.json()?);
    let by_ms = match (&request.advance, request.to_ms) {
        (Some(duration), None) => duration_ms(duration)?,
        (None, Some(_)) => 0,
        _ => {
            return Err(GatewayError::BadRequest(
                "specify either `advance` or `to_ms`".to_owned(),
            ));
        }
    };
    let target = |now_ms: u64| request.to_ms.unwrap_or(now_ms.saturating_add(by_ms));
    let patience = Duration::from_millis(request.timeout_ms.unwrap_or(PATIENCE_MS));
    let components = context.components()?;
    clock
        .advance((&components.gateway, &components.hosts), target, patience)
        .await?;
    Ok(view(clock))
}

fn duration_ms(duration: &JsonText) -> Result<u64, GatewayError> {
    let text = || vm::duration_ms(&duration.read::<String>().ok()?);
    duration.read().ok().or_else(text).ok_or_else(|| {
        let found = duration.as_str();
        GatewayError::BadRequest(format!(
            "invalid duration {found}; expected a string such as \"2d\", or whole milliseconds"
        ))
    })
}

fn test_clock(context: &Context) -> Result<&StoredClock, GatewayError> {
    let missing = || {
        GatewayError::NotFound(
            "this node has no test clock; start one with `troupe dev --clock manual`".to_owned(),
        )
    };
    context.test_clock.as_deref().ok_or_else(missing)
}

fn view(StoredClock { clock, .. }: &StoredClock) -> Json<ClockView> {
    let mode = match clock.mode() {
        TestClockMode::Manual => "manual",
        TestClockMode::Skipping => "skipping",
    };
    Json(ClockView {
        now_ms: clock.now_ms(),
        mode: mode.to_owned(),
    })
}

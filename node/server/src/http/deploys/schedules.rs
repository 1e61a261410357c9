//! `/v1/schedules`: lists, pauses, resumes, triggers and backfills schedules.

use api::{BackfillRequest, MissedView, SchedulePage, ScheduleView, ScheduledRuns};
use axum::Json;
use axum::extract::State;
use transport::{Address, Namespace};
use vm::schedule::tick_name;

use crate::administration::ScheduleStatus;
use crate::gateway::GatewayError;
use crate::http::request::{Body, PathParameters};
use crate::http::{Context, views};

/// `GET /v1/schedules`
pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<SchedulePage>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let schedules = context.administration()?.schedules(&namespace).await?;
    Ok(Json(SchedulePage {
        schedules: schedules.iter().map(view).collect(),
    }))
}

/// `POST /v1/schedules/{name}/pause`
pub(in crate::http) async fn pause(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<ScheduleView>, GatewayError> {
    pause_or_resume(&context, &path, true).await
}

/// `POST /v1/schedules/{name}/resume`
pub(in crate::http) async fn resume(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<ScheduleView>, GatewayError> {
    pause_or_resume(&context, &path, false).await
}

async fn pause_or_resume(
    context: &Context,
    path: &PathParameters,
    paused: bool,
) -> Result<Json<ScheduleView>, GatewayError> {
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    context
        .administration()?
        .pause_schedule(&name, paused)
        .await?;
    Ok(Json(view(
        &context.administration()?.schedule(&name).await?,
    )))
}

/// `POST /v1/schedules/{name}/trigger`: starts a run now.
pub(in crate::http) async fn trigger(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<ScheduledRuns>, GatewayError> {
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    Ok(runs(
        &context.administration()?.trigger_schedule(&name).await?,
    ))
}

/// `POST /v1/schedules/{name}/backfill`: starts runs for past scheduled times.
pub(in crate::http) async fn backfill(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Json<ScheduledRuns>, GatewayError> {
    let request: BackfillRequest = body.json()?;
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let times = (request.from_ms, request.to_ms);
    Ok(runs(
        &context
            .administration()?
            .backfill_schedule(&name, times)
            .await?,
    ))
}

fn runs(started: &crate::administration::ScheduledRuns) -> Json<ScheduledRuns> {
    Json(ScheduledRuns {
        runs: started.runs.iter().map(Address::to_string).collect(),
        earlier: started.earlier,
    })
}

fn view(scheduled: &ScheduleStatus) -> ScheduleView {
    let last = scheduled.last.as_ref();
    let run = last.and_then(|(_, run)| run.as_ref());
    let missed = scheduled.missed.iter().map(|times| MissedView {
        first: tick_name(times.first_ms),
        last: tick_name(times.last_ms),
        count: times.count,
        reason: times.reason.as_str().to_owned(),
    });
    ScheduleView {
        missed: missed.collect(),
        name: scheduled.name.name().to_owned(),
        schedule: scheduled.schedule.cron(),
        paused: scheduled.is_paused,
        next: scheduled.next_ms.map(tick_name),
        last: last.map(|(last_ms, _)| tick_name(*last_ms)),
        last_status: run.map(|run| views::status(&run.view)),
        left_out_for: scheduled.skipped_for.as_ref().map(Address::to_string),
    }
}

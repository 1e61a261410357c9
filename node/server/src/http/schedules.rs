//! `/v1/schedules`: lists, pauses, resumes, triggers and backfills schedules.

use api::{BackfillRequest, MissedView, SchedulePage, ScheduleView, ScheduledRuns};
use axum::Json;
use axum::extract::State;
use transport::{Address, Namespace};
use vm::schedule::tick_name;

use super::request::{Body, Place};
use super::{Context, views};
use crate::door::{self, DoorError, Scheduled};

/// `GET /v1/schedules`
pub(super) async fn list(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<SchedulePage>, DoorError> {
    let namespace = Namespace::new(place.namespace())?;
    let schedules = context.door()?.schedules(&namespace).await?;
    Ok(Json(SchedulePage {
        schedules: schedules.iter().map(view).collect(),
    }))
}

/// `POST /v1/schedules/{name}/pause`
pub(super) async fn pause(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<ScheduleView>, DoorError> {
    pause_or_resume(&context, &place, true).await
}

/// `POST /v1/schedules/{name}/resume`
pub(super) async fn resume(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<ScheduleView>, DoorError> {
    pause_or_resume(&context, &place, false).await
}

async fn pause_or_resume(
    context: &Context,
    place: &Place,
    paused: bool,
) -> Result<Json<ScheduleView>, DoorError> {
    let door = context.door()?;
    let name = door.address(place.namespace(), place.get("name"), None)?;
    door.pause_schedule(&name, paused).await?;
    Ok(Json(view(&door.schedule(&name).await?)))
}

/// `POST /v1/schedules/{name}/trigger`: starts a run now.
pub(super) async fn trigger(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<ScheduledRuns>, DoorError> {
    let door = context.door()?;
    let name = door.address(place.namespace(), place.get("name"), None)?;
    Ok(runs(&door.trigger_schedule(&name).await?))
}

/// `POST /v1/schedules/{name}/backfill`: starts runs for past scheduled times.
pub(super) async fn backfill(
    State(context): State<Context>,
    place: Place,
    body: Body,
) -> Result<Json<ScheduledRuns>, DoorError> {
    let request: BackfillRequest = body.json()?;
    let door = context.door()?;
    let name = door.address(place.namespace(), place.get("name"), None)?;
    let times = (request.from_ms, request.to_ms);
    Ok(runs(&door.backfill_schedule(&name, times).await?))
}

fn runs(started: &door::ScheduledRuns) -> Json<ScheduledRuns> {
    Json(ScheduledRuns {
        runs: started.runs.iter().map(Address::to_string).collect(),
        earlier: started.earlier,
    })
}

fn view(scheduled: &Scheduled) -> ScheduleView {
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
        left_out_for: scheduled.left_out_for.as_ref().map(Address::to_string),
    }
}

//! `Schedule`: an operator pauses or resumes a schedule, or starts runs for scheduled times that have none yet.

use crate::codes;
use crate::entries::command::{ScheduleAction, ScheduleRequest};
use crate::entries::outcome::{Outcome, Rejection};
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &ScheduleRequest) -> Result<Outcome, ShardError> {
    let name = &request.name;
    shard.request(&request.gateway, name, |workers| {
        let Some((program, schedule)) = workers.routing.schedule_of(name)? else {
            let message = format!("no worker {name} with a `schedule` is deployed");
            return Ok(Some(Rejection::new(codes::UNKNOWN_WORKER, message)));
        };
        match &request.action {
            ScheduleAction::Pause => workers.routing.records.pause_schedule(name),
            ScheduleAction::Resume => workers.routing.records.resume_schedule(name)?,
            ScheduleAction::Run(times) => {
                if let Some(rejection) = workers.routing.busy() {
                    return Ok(Some(rejection));
                }
                for time_ms in times {
                    let routing = &mut workers.routing;
                    if routing.records.claim_time(name, &schedule, *time_ms)? {
                        routing.start_scheduled(name, program, *time_ms)?;
                    }
                }
                if let (Some(first_ms), Some(last_ms)) = (times.first(), times.last()) {
                    workers.routing.records.remove_backfilled(
                        name,
                        &schedule,
                        &(*first_ms..=*last_ms),
                    )?;
                }
            }
        }
        workers.run_queue()?;
        Ok(None)
    })
}

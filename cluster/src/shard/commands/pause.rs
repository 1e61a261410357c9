//! `Pause`: pauses or resumes an instance. The command takes effect ahead of the run queue, and is idempotent.

use super::kill;
use crate::codes;
use crate::entries::command::PauseRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &PauseRequest) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.gateway, target, |workers| {
        if target.key().is_none() {
            let message = workers.routing.records.wording().key_required(target);
            return Ok(Some(Rejection::new(codes::UNKNOWN_INSTANCE, message)));
        }
        if let Some(rejection) = kill::require_running(workers, target)? {
            return Ok(Some(rejection));
        }
        if workers.is_reactive_at(target)? {
            let message = workers.routing.records.wording().pause_reactive(target);
            return Ok(Some(Rejection::new(codes::REACTIVE, message)));
        }
        if let Some(rejection) = workers
            .routing
            .worker_paused(target)
            .filter(|_| !request.paused)
        {
            return Ok(Some(rejection));
        }
        workers.pause(target, request.paused)?;
        workers.run_queue()?;
        Ok(None)
    })
}

//! `Pause`: pauses or resumes an instance. The command takes effect ahead of the run queue, and is idempotent.

use super::kill;
use crate::codes;
use crate::entries::command::PauseRequest;
use crate::entries::outcome::{Outcome, Refusal};
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &PauseRequest) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.door, target, |workers| {
        if target.key().is_none() {
            let message = workers.outbox.records.wording().key_required(target);
            return Ok(Some(Refusal::new(codes::UNKNOWN_INSTANCE, message)));
        }
        if let Some(refusal) = kill::refusal(workers, target)? {
            return Ok(Some(refusal));
        }
        if workers.computes(target)? {
            let message = workers.outbox.records.wording().pause_reactive(target);
            return Ok(Some(Refusal::new(codes::REACTIVE, message)));
        }
        if let Some(refusal) = workers
            .outbox
            .worker_paused(target)
            .filter(|_| !request.paused)
        {
            return Ok(Some(refusal));
        }
        workers.pause(target, request.paused)?;
        workers.run_queue()?;
        Ok(None)
    })
}

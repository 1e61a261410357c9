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
            let message = format!("{target} is no instance: name one, as in {target}/KEY");
            return Ok(Some(Refusal::new(codes::UNKNOWN_INSTANCE, message)));
        }
        if let Some(refusal) = kill::refusal(workers, target)? {
            return Ok(Some(refusal));
        }
        if workers.computes(target)? {
            let message = format!(
                "{target} is computed from what it reads, and takes no messages that could wait"
            );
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

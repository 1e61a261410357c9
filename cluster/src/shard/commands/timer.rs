//! `TimerFired`: fires the timers that are due at the entry's time.
//!
//! A timer fires once, however often the command is proposed. If more timers are due than one command may fire, the
//! leader is asked to propose the command again.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers) -> Result<Outcome, ShardError> {
    let limit = workers.routing.records.limits.timers_per_command;
    let due = workers.timers.take_due(
        &mut *workers.routing.records.store,
        workers.routing.records.now_ms,
        limit,
    )?;
    for timer in due {
        workers.timer_job(timer)?;
    }
    workers.run_queue_pooled()?;
    Ok(Outcome::Done)
}

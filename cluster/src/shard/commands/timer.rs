//! `TimerFired`: everything that is due at the entry's time.
//!
//! Before it: the leader's driver, when shard time reached the earliest timer. After it: the queue.
//! Guarantees: a timer fires once, however often this is proposed; what is too much for one command
//! is announced as due again. Leaves to others: waking up in time.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers) -> Result<Outcome, ShardError> {
    let limit = workers.outbox.records.limits.timers_per_command;
    let due = workers.timers.take_due(
        &mut *workers.outbox.records.store,
        workers.outbox.records.now_ms,
        limit,
    )?;
    for timer in due {
        workers.timer_job(timer)?;
    }
    workers.run_queue_pooled()?;
    Ok(Outcome::Done)
}

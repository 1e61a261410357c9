//! `TimerFired` and `Expire`: fire the timers that are due at the entry's time.
//!
//! A timer fires once, however often the command is proposed. If more timers are due than one command may fire, the
//! leader is asked to propose the command again.

use bytes::Bytes;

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

/// Fires timers of retention. Unlike the others they free space, so they may run on a full disk.
pub(crate) fn expire(workers: &mut Workers, timers: &[Bytes]) -> Result<Outcome, ShardError> {
    for key in timers {
        let records = &mut workers.routing.records;
        let taken = workers
            .timers
            .take_expired(&mut *records.store, records.now_ms, key)?;
        if let Some(timer) = taken {
            workers.timer_job(timer)?;
        }
    }
    workers.run_queue_pooled()?;
    Ok(Outcome::Done)
}

//! `ServiceReport`: applies the result or progress of a service request, and returns whether the request was still
//! open.

use crate::entries::command::{EffectDone, EffectResult};
use crate::entries::dispatch::{Heard, ServiceError, Word};
use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, heard: &Heard) -> Result<Outcome, ShardError> {
    let wanted = workers.hear_of_request(heard)?;
    workers.run_queue()?;
    Ok(Outcome::Wanted(wanted))
}

/// Applies an `EffectDone` from a version 1 leader to a request that a dispatcher now holds.
pub(crate) fn apply_earlier(
    workers: &mut Workers,
    done: &EffectDone,
) -> Result<Outcome, ShardError> {
    let word = match &done.result {
        EffectResult::Acknowledged => Word::Answer(None),
        EffectResult::Answer(body) => Word::Answer(Some(body.clone())),
        EffectResult::Unanswered { .. } => return Ok(Outcome::Done),
        EffectResult::TooLarge { reason } => Word::Error(ServiceError::new(
            crate::codes::TOO_LARGE,
            reason.clone(),
            false,
        )),
    };
    let request = done.message;
    workers.hear_of_request(&Heard { request, word })?;
    workers.run_queue()?;
    Ok(Outcome::Done)
}

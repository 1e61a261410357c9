//! `ServiceReport`, `HostReport`: applies a service request's result or progress, and returns whether it was still open.

use crate::entries::command::{EffectDone, EffectResult};
use crate::entries::dispatch::{HostReport, RequestEvent, ServiceError, ServiceReport};
use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, report: &ServiceReport) -> Result<Outcome, ShardError> {
    let wanted = workers.apply_report(report)?;
    workers.run_queue()?;
    Ok(Outcome::Wanted(wanted))
}

/// Applies the report of a service host.
pub(crate) fn apply_of_host(
    workers: &mut Workers,
    report: &HostReport,
) -> Result<Outcome, ShardError> {
    let outcome = workers.apply_host_report(report)?;
    workers.run_queue()?;
    Ok(outcome)
}

/// Applies a service result in the format of semantics version 1 after the shard has upgraded to a later version.
pub(crate) fn apply_legacy(
    workers: &mut Workers,
    done: &EffectDone,
) -> Result<Outcome, ShardError> {
    let event = match &done.result {
        EffectResult::Acknowledged => RequestEvent::Answer(None),
        EffectResult::Answer(body) => RequestEvent::Answer(Some(body.clone())),
        EffectResult::Unanswered { .. } => return Ok(Outcome::Done),
        EffectResult::TooLarge { reason } => RequestEvent::Error(ServiceError::new(
            crate::codes::TOO_LARGE,
            reason.clone(),
            false,
        )),
    };
    let request = done.message;
    workers.apply_report(&ServiceReport { request, event })?;
    workers.run_queue()?;
    Ok(Outcome::Done)
}

//! `Resume`: migrates a suspended run to the program with the fix, and continues it. If the migration is refused,
//! nothing changes. A failed workflow only becomes a suspended one, because its migration has yet to be checked.

use transport::Address;

use super::kill::require_running;
use crate::codes;
use crate::entries::command::{ResumeRequest, Suspension};
use crate::entries::outcome::{Outcome, Rejection};
use crate::record::DisplayStatus;
use crate::shard::{Shard, ShardError, Workers};

pub(crate) fn apply(
    shard: &mut Shard,
    request: &ResumeRequest,
    decision: Option<&crate::Body>,
) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.target, |workers| {
        resume(workers, request, decision)
    })
}

pub(crate) fn decide_at(
    shard: &mut Shard,
    request: &ResumeRequest,
    decision: &crate::Body,
    expected: Suspension,
) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.gateway, target, |workers| {
        if suspension_of(workers, target)? != Some(expected) {
            let message = format!("{target} has changed since the preview, and gets no decision");
            return Ok(Some(Rejection::new(codes::NOT_RESUMED, message)));
        }
        resume(workers, request, Some(decision))
    })
}

fn suspension_of(
    workers: &mut Workers,
    target: &Address,
) -> Result<Option<Suspension>, ShardError> {
    let Some((handle, instance)) = workers.take(target)? else {
        return Ok(None);
    };
    let record = &instance.record;
    let is_suspended = record.display_status() == DisplayStatus::Suspended;
    let suspension = Suspension {
        run: record.run,
        step: record.step,
    };
    workers.cache.put(handle, instance);
    Ok(is_suspended.then_some(suspension))
}

fn resume(
    workers: &mut Workers,
    request: &ResumeRequest,
    decision: Option<&crate::Body>,
) -> Result<Option<Rejection>, ShardError> {
    let target = &request.target;
    if let Some(revived) = workers.revive(target)? {
        return Ok(revived.err());
    }
    if let Some(rejection) =
        require_running(workers, target)?.or_else(|| workers.routing.worker_paused(target))
    {
        return Ok(Some(rejection));
    }
    if let Some(migration) = &request.migration
        && workers.migrate_checked(migration)?.as_deref() != Ok(&[true])
    {
        let message =
            format!("{target} cannot migrate to the deployed program, and stays suspended");
        return Ok(Some(Rejection::new(codes::NOT_RESUMED, message)));
    }
    // Earlier versions drop such a decision.
    if decision.is_some()
        && workers.routing.records.semantics.reports_resumability()
        && workers.has_lost_deciding_step(target)?
    {
        let message = format!(
            "{target} has migrated to code in which its step tries again instead of waiting for a decision, and stays \
             suspended; resume it without a decision, or settle its request with `troupe calls`"
        );
        return Ok(Some(Rejection::new(codes::NOT_RESUMED, message)));
    }
    workers.pause(target, false)?;
    let decision = decision
        .cloned()
        .unwrap_or_else(|| crate::Body::from_data(vm::Data::Null));
    workers.end_suspension(target, &request.gateway.stamp, decision)?;
    workers.run_queue()?;
    Ok(None)
}

//! `Kill` and `Cancel`: a client ends an instance.
//!
//! Both take effect immediately, ahead of the run queue. Messages that the instance has already sent are still
//! delivered. For `Kill`, an address without a key means the only instance of a worker without a `key` function.

use transport::Address;

use crate::codes;
use crate::entries::command::KillRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::message::Kill;
use crate::shard::{Shard, ShardError, Workers};

pub(crate) fn apply(shard: &mut Shard, request: &KillRequest) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.target, |workers| {
        let Some(target) = workers.routing.resolve_instance(&request.target)? else {
            let message = workers
                .routing
                .records
                .wording()
                .key_required(&request.target);
            return Ok(Some(Rejection::new(codes::UNKNOWN_INSTANCE, message)));
        };
        workers.routing.records.track_instance(&target);
        // A failed instance may still have state, which the kill removes.
        if !workers.keeps_state_of(&target)?
            && let Some(refusal) = require_running(workers, &target)?
        {
            return Ok(Some(refusal));
        }
        workers.kill(Kill {
            stamp: request.gateway.stamp.clone(),
            from: None,
            target: request.target.clone(),
        })?;
        workers.run_queue()?;
        Ok(None)
    })
}

/// Cancels an instance, which undoes its sagas first.
pub(crate) fn cancel(shard: &mut Shard, request: &KillRequest) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.target, |workers| {
        let target = &request.target;
        if let Some(refusal) = require_running(workers, target)? {
            return Ok(Some(refusal));
        }
        if workers.is_reactive_at(target)? {
            let message = workers.routing.records.wording().cancel_reactive(target);
            return Ok(Some(Rejection::new(codes::REACTIVE, message)));
        }
        workers.cancel(target, request.gateway.stamp.clone(), None)?;
        workers.run_queue()?;
        Ok(None)
    })
}

/// Rejects a request for an instance that does not exist or has ended.
pub(super) fn require_running(
    workers: &mut Workers,
    target: &Address,
) -> Result<Option<Rejection>, ShardError> {
    let (code, message) = match workers.is_running(target)? {
        None => (
            codes::UNKNOWN_INSTANCE,
            workers.routing.records.wording().no_instance(target),
        ),
        Some(false) => (codes::ENDED, format!("{target} has ended already")),
        Some(true) => return Ok(None),
    };
    Ok(Some(Rejection::new(code, message)))
}

//! `Restart`: replaces the run of an instance with a new one in the program that now serves its name.
//!
//! One command ends the old run and starts the new one. State, configuration and mailbox carry over.

use crate::codes;
use crate::entries::command::RestartRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::record::InstanceStatus;
use crate::shard::{Shard, ShardError};
use crate::wording::stored;

pub(crate) fn apply(shard: &mut Shard, request: &RestartRequest) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.gateway, target, |workers| {
        let reject = |code: &str, message: String| Ok(Some(Rejection::new(code, message)));
        let wording = workers.routing.records.wording();
        if !workers.routing.records.carries_over() {
            return reject(codes::SEMANTICS, stored::restart_unsupported(target));
        }
        match workers.status_of(target)? {
            None => return reject(codes::UNKNOWN_INSTANCE, wording.no_instance(target)),
            Some(InstanceStatus::Completed) => {
                return reject(codes::ENDED, wording.restart_completed(target));
            }
            Some(_) => {}
        }
        if workers.is_reactive_at(target)? {
            return reject(codes::REACTIVE, wording.restart_reactive(target));
        }
        let stamp = &request.gateway.stamp;
        let span = workers.routing.records.request_span(stamp);
        match workers.restart(target, stamp.clone(), span)? {
            Ok(()) => workers.run_queue().map(|()| None),
            Err(failure) => Ok(Some(Rejection::new(&failure.code, failure.message))),
        }
    })
}

//! `Restart`: replaces the run of an instance with a new one in the program that now serves its name.
//!
//! One command ends the old run and starts the new one. State, configuration and mailbox carry over.

use crate::codes;
use crate::entries::command::RestartRequest;
use crate::entries::outcome::{Outcome, Refusal};
use crate::record::InstanceStatus;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &RestartRequest) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.door, target, |workers| {
        let refuse = |code: &str, what: &str| {
            let refusal = Refusal::new(code, format!("{target} {what}"));
            Ok(Some(refusal))
        };
        if !workers.outbox.records.leaves_to_next() {
            let what = "cannot be restarted yet: its shard follows version 2 in a moment";
            return refuse(codes::SEMANTICS, what);
        }
        match workers.status_of(target)? {
            None => return refuse(codes::UNKNOWN_INSTANCE, "is no instance"),
            Some(InstanceStatus::Completed) => {
                let what = "has completed: `troupe start`, or a message, begins its next run";
                return refuse(codes::ENDED, what);
            }
            Some(_) => {}
        }
        if workers.computes(target)? {
            let what = "is computed from what it reads: a deploy or a new reader begins it again";
            return refuse(codes::REACTIVE, what);
        }
        match workers.restart(target, request.door.stamp.clone())? {
            Ok(()) => workers.run_queue().map(|()| None),
            Err(failure) => Ok(Some(Refusal::new(&failure.code, failure.message))),
        }
    })
}

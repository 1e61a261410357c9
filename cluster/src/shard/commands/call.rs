//! `Call`: an operator retries, answers or fails an open service call.
//!
//! A repeated command takes effect once. `services::dispatch::operator` implements the actions.

use crate::codes;
use crate::entries::command::CallRequest;
use crate::entries::dispatch::{CallOrder, ServiceError};
use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &CallRequest) -> Result<Outcome, ShardError> {
    let (door, caller) = (&request.door, &request.caller);
    shard.own_request(door, Some(caller), |workers| {
        let call = (caller, request.call);
        let refusal = match &request.order {
            CallOrder::Retry => workers.retry_call(request.call)?,
            CallOrder::Answer(reply) => {
                workers.resolve_call(call, &door.stamp, "answered by an operator", reply.clone())?
            }
            CallOrder::Fail(reason) => {
                let error = ServiceError::new(codes::SERVICE_ERROR, reason.as_str(), false);
                let line = format!("failed by an operator: {reason}");
                workers.resolve_call(call, &door.stamp, &line, error.to_body())?
            }
        };
        workers.run_queue()?;
        Ok(refusal)
    })
}

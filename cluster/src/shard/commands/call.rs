//! `Call`: an operator retries, answers or fails an open service call.
//!
//! A repeated command takes effect once. `services::dispatch::operator` implements the actions.

use crate::codes;
use crate::entries::command::CallRequest;
use crate::entries::dispatch::{CallAction, ServiceError};
use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &CallRequest) -> Result<Outcome, ShardError> {
    let (gateway, caller) = (&request.gateway, &request.caller);
    shard.own_request(gateway, Some(caller), |workers| {
        let call = (caller, request.call);
        let rejection = match &request.action {
            action if request.call.backoff_request().is_some() => {
                workers.decide_in_backoff(call, &gateway.stamp, action)?
            }
            CallAction::Retry => workers.retry_call(request.call)?,
            CallAction::Answer(reply) => workers.resolve_call(
                call,
                &gateway.stamp,
                "answered by an operator",
                reply.clone(),
            )?,
            CallAction::Fail(reason) => {
                let error = ServiceError::new(codes::SERVICE_ERROR, reason.as_str(), false);
                let line = format!("failed by an operator: {reason}");
                workers.resolve_call(call, &gateway.stamp, &line, error.to_body())?
            }
        };
        workers.run_queue()?;
        Ok(rejection)
    })
}

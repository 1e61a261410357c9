//! `Dismiss`: removes an instance's handler errors and unresolved side effects from the problem groups. Its history
//! still shows them.

use crate::codes;
use crate::entries::command::DismissRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::query::overview::problem_id;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, request: &DismissRequest) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.gateway, target, |workers| {
        let Some((handle, instance)) = workers.take(target)? else {
            let message = workers.routing.records.wording().no_instance(target);
            return Ok(Some(Rejection::new(codes::UNKNOWN_INSTANCE, message)));
        };
        workers
            .routing
            .records
            .remove_incidents(&instance.record, |group| {
                request
                    .problem
                    .as_ref()
                    .is_none_or(|id| *id == problem_id(group))
            })?;
        workers.cache.put(handle, instance);
        Ok(None)
    })
}

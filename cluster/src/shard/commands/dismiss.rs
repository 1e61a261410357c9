//! `Dismiss`: removes an instance's handler errors and unresolved side effects from the problem groups. Its history
//! still shows them.

use std::cell::Cell;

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
        let was_retained = workers.routing.records.awaits_decision(&instance.record)?;
        let is_found = Cell::new(false);
        workers
            .routing
            .records
            .remove_incidents(&instance.record, |group| {
                let is_selected = request
                    .problem
                    .as_ref()
                    .is_none_or(|id| *id == problem_id(group));
                is_found.set(is_found.get() || is_selected);
                is_selected
            })?;
        if was_retained {
            workers.set_retention_timer(&instance)?;
        }
        workers.cache.put(handle, instance);
        if !is_found.get() && workers.routing.records.semantics.counts_bulk_effects() {
            let message = format!("{target} has no problem to dismiss");
            return Ok(Some(Rejection::new("E-not-found", message)));
        }
        Ok(None)
    })
}

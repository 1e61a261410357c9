//! `Configure`: changes the shard's limits. Limits that would stall the shard are rejected.

use crate::codes;
use crate::entries::outcome::{Outcome, Rejection};
use crate::limits::ShardLimits;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, limits: &ShardLimits) -> Result<Outcome, ShardError> {
    let at_least_one = [
        ("command_instructions", limits.command_instructions),
        ("gateway_window", limits.gateway_window),
        ("output_count", limits.output_count),
        ("history_steps", limits.history_steps),
        ("service_window", limits.service_window),
        ("timers_per_command", limits.timers_per_command),
    ];
    if let Some((name, _)) = at_least_one.iter().find(|(_, value)| *value == 0) {
        return Ok(Outcome::Rejected(Rejection::new(
            codes::BAD_LIMIT,
            format!("the limit `{name}` must be at least 1"),
        )));
    }
    workers.routing.records.configure(limits);
    workers.run_queue()?;
    Ok(Outcome::Done)
}

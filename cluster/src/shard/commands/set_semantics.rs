//! `SetSemantics`: switches the shard to a newer semantics version.
//!
//! All replicas switch at the same command, including those that apply an old log. The version never decreases.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};
use vm::Semantics;

pub(crate) fn apply(workers: &mut Workers, version: Semantics) -> Result<Outcome, ShardError> {
    let (dispatched, counted) = (
        workers.routing.records.uses_dispatchers(),
        workers.routing.records.counts_instances(),
    );
    if version.separates_keys() && !workers.routing.records.semantics.separates_keys() {
        let existing = workers.routing.programs.namespaces().cloned().collect();
        workers.routing.records.begin_salting(existing);
    }
    let zones = workers.routing.records.time_zones();
    workers.routing.records.set_semantics(version);
    if workers.routing.records.time_zones() != zones {
        workers.move_schedules(&zones)?;
    }
    if workers.routing.records.uses_dispatchers() && !dispatched {
        workers.adopt_services()?;
    }
    if workers.routing.records.semantics.shares_services() {
        workers.issue_tickets()?;
    }
    if workers.routing.records.counts_instances() && !counted {
        workers.start_counting();
        workers.routing.records.note_limits();
    }
    let records = &workers.routing.records;
    if records.semantics.indexes_instances() && !records.index.is_enabled() {
        workers.start_indexing();
    }
    workers.start_indexing_waits()?;
    workers.run_queue()?;
    Ok(Outcome::Done)
}

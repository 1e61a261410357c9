//! `SetSemantics`: switches the shard to a newer semantics version.
//!
//! All replicas switch at the same command, including those that apply an old log. The version never decreases.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, version: u32) -> Result<Outcome, ShardError> {
    let (dispatched, counted) = (
        workers.outbox.records.uses_dispatchers(),
        workers.outbox.records.counts_instances(),
    );
    workers.outbox.records.set_semantics(version);
    if workers.outbox.records.uses_dispatchers() && !dispatched {
        workers.adopt_services()?;
    }
    if workers.outbox.records.counts_instances() && !counted {
        workers.start_counting();
        workers.outbox.records.note_limits();
    }
    let records = &workers.outbox.records;
    if vm::semantics::indexes_instances(records.semantics) && !records.index.is_enabled() {
        workers.start_indexing();
    }
    workers.run_queue()?;
    Ok(Outcome::Done)
}

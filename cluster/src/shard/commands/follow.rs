//! `SetSemantics`: switches the shard to a newer semantics version.
//!
//! All replicas switch at the same command, including those that apply an old log. The version never decreases.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, version: u32) -> Result<Outcome, ShardError> {
    let (kept, counted) = (
        workers.outbox.records.keeps_requests(),
        workers.outbox.records.counts_instances(),
    );
    workers.outbox.records.follow(version);
    if workers.outbox.records.keeps_requests() && !kept {
        workers.adopt_services()?;
    }
    if workers.outbox.records.counts_instances() && !counted {
        workers.begin_to_count();
        workers.outbox.records.note_limits();
    }
    workers.run_queue()?;
    Ok(Outcome::Done)
}

//! `Share` and `Slice`: set the instruction budget of each command, and run background work within a budget.
//!
//! Budgets come from the log, never from a clock, so all replicas stop at the same job.

use super::{control, migrate, prune};
use crate::entries::command::{Slice, Work};
use crate::entries::outcome::Outcome;
use crate::keys;
use crate::shard::{ShardError, Workers};

pub(crate) fn share(workers: &mut Workers, instructions: u64) -> Result<Outcome, ShardError> {
    let (records, instructions) = (&mut workers.routing.records, instructions.max(1));
    records.budget.share = Some(instructions);
    records
        .store
        .put(&keys::SHARE, keys::encode_record(&instructions));
    workers.run_queue()?;
    Ok(Outcome::Done)
}

pub(crate) fn apply(workers: &mut Workers, slice: &Slice) -> Result<Outcome, ShardError> {
    workers.routing.records.budget.slice = Some(slice.instructions.max(1));
    let outcome = match &slice.work {
        Work::Backlog => return workers.run_backlog().map(|()| Outcome::Done),
        Work::Migrate(page) => migrate::apply(workers, page),
        Work::MigrateChecked(runs) => migrate::apply_checked(workers, runs),
        Work::Prune(page) => prune::apply(workers, page),
        Work::Sweep(page) => control::sweep(workers, page),
    }?;
    // Charge the whole budget, because it determined the number of rows in the page.
    let records = &mut workers.routing.records;
    let rest = slice.instructions.saturating_sub(records.budget.spent());
    records.budget.spend(rest);
    Ok(outcome)
}

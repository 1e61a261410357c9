//! `Migrate` and `MigrateChecked`: migrate running instances of a worker to another program, skipping those already
//! migrated.

use transport::Address;

use crate::codes;
use crate::entries::command::{Migrate, MigrateChecked};
use crate::entries::outcome::{Outcome, Rejection};
use crate::message::ProgramId;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, page: &Migrate) -> Result<Outcome, ShardError> {
    unless_superseded(workers, (&page.name, page.to), |workers| {
        Ok(workers.migrate(page)?.map(Outcome::Migrated))
    })
}

pub(crate) fn apply_checked(
    workers: &mut Workers,
    runs: &MigrateChecked,
) -> Result<Outcome, ShardError> {
    unless_superseded(workers, (&runs.name, runs.to), |workers| {
        Ok(workers.migrate_checked(runs)?.map(Outcome::MigratedRuns))
    })
}

fn unless_superseded(
    workers: &mut Workers,
    (name, to): (&Address, ProgramId),
    migrate: impl FnOnce(&mut Workers) -> Result<Result<Outcome, String>, ShardError>,
) -> Result<Outcome, ShardError> {
    if workers.is_superseded(name, to)? {
        let message = format!("{name} was deployed again during the migration");
        return Ok(Outcome::Rejected(Rejection::new(
            codes::SUPERSEDED,
            message,
        )));
    }
    match migrate(workers)? {
        Ok(outcome) => workers.run_queue().map(|()| outcome),
        Err(reason) => Ok(Outcome::Rejected(Rejection::new(
            codes::BAD_PROGRAM,
            reason,
        ))),
    }
}

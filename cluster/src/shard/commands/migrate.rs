//! `Migrate`: migrates a page of a worker's running instances to another program, skipping those already migrated.

use crate::codes;
use crate::entries::command::Migrate;
use crate::entries::outcome::{Outcome, Rejection};
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, migrate: &Migrate) -> Result<Outcome, ShardError> {
    if workers.is_superseded(migrate)? {
        let message = format!("{} was deployed again during the migration", migrate.name);
        return Ok(Outcome::Rejected(Rejection::new(
            codes::SUPERSEDED,
            message,
        )));
    }
    match workers.migrate(migrate)? {
        Ok(migrated) => {
            workers.run_queue()?;
            Ok(Outcome::Migrated(migrated))
        }
        Err(reason) => Ok(Outcome::Rejected(Rejection::new(
            codes::BAD_PROGRAM,
            reason,
        ))),
    }
}

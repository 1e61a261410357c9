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

impl Workers {
    /// Returns whether a later deploy has replaced the target program. Always false before semantics version 3.
    fn is_superseded(&mut self, migrate: &Migrate) -> Result<bool, ShardError> {
        let serves = self.outbox.programs.active(&migrate.name);
        if !vm::semantics::skips_superseded_migrations(self.outbox.records.semantics)
            || serves.is_none_or(|serves| serves == migrate.to)
        {
            return Ok(false);
        }
        // An unexported child may share its name with another script's worker, whose deploy does not supersede it.
        let program = self.outbox.installed(migrate.to)?.ok();
        let worker = program.and_then(|program| program.worker(migrate.name.name()));
        Ok(worker.is_some_and(|worker| worker.exported))
    }
}

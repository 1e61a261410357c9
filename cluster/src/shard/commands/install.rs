//! `Install`: verifies a program and stores it in this shard.

use crate::entries::command::Install;
use crate::entries::outcome::Outcome;
use crate::shard::{Outbox, ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, install: &Install) -> Result<Outcome, ShardError> {
    let Outbox {
        programs, records, ..
    } = &mut workers.outbox;
    let installed = programs.install(&mut *records.store, &install.program, records.semantics);
    workers.run_queue()?;
    Ok(installed.map_or_else(Outcome::Rejected, |_| Outcome::Done))
}

//! `Install`: verifies a program and stores it in this shard.

use crate::entries::command::Install;
use crate::entries::outcome::Outcome;
use crate::keys;
use crate::shard::{Routing, ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, install: &Install) -> Result<Outcome, ShardError> {
    let Routing {
        programs, records, ..
    } = &mut workers.routing;
    let installed = programs.verify(&install.program, records.semantics);
    if let Ok(id) = installed {
        records
            .store
            .put(&keys::program(id), install.program.clone());
    }
    workers.run_queue()?;
    Ok(installed.map_or_else(Outcome::Rejected, |_| Outcome::Done))
}

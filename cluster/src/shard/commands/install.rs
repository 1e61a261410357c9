//! `Install`: verifies a program and stores it in this shard.

use crate::codes;
use crate::entries::command::Install;
use crate::entries::outcome::{Outcome, Rejection};
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, install: &Install) -> Result<Outcome, ShardError> {
    let installed = workers
        .outbox
        .programs
        .install(&mut *workers.outbox.records.store, &install.program);
    let outcome = match installed {
        Ok(_) => Outcome::Done,
        Err(reason) => Outcome::Rejected(Rejection::new(
            codes::BAD_PROGRAM,
            format!("invalid or unsupported program: {reason}"),
        )),
    };
    workers.run_queue()?;
    Ok(outcome)
}

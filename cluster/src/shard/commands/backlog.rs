//! `Continue`: spends one command's instruction budget on jobs that earlier commands left queued.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers) -> Result<Outcome, ShardError> {
    workers.run_backlog()?;
    Ok(Outcome::Done)
}

//! `Continue`: spends one command's budget on the jobs left in the run queue and the lanes.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers) -> Result<Outcome, ShardError> {
    workers.run_backlog()?;
    Ok(Outcome::Done)
}

//! `Prune`: removes history early to free disk space.
//!
//! Every replica removes the same steps at the same log position. No turn, message or result depends on them.

use crate::entries::command::Prune;
use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, prune: &Prune) -> Result<Outcome, ShardError> {
    let pruned = workers.prune(prune)?;
    workers.run_queue()?;
    Ok(Outcome::Pruned(pruned))
}

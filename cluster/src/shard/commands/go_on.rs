//! `Continue`: go on with what earlier commands left in the run queue and the lanes.
//!
//! Before it: the leader's driver, as long as something is left. After it: turns.
//! Guarantees: one command's budget is spent, then others have their turn.
//! Leaves to others: proposing it again.

use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers) -> Result<Outcome, ShardError> {
    workers.run_backlog()?;
    Ok(Outcome::Done)
}

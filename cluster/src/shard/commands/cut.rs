//! `Cut`: marks the log position at which this shard's state is captured for a numbered backup.
//!
//! Each number is marked once and never decreases. `shard::cuts` reconstructs the state at that position.

use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, number: u64) -> Result<Outcome, ShardError> {
    shard.cut(number);
    shard.workers.run_queue()?;
    Ok(Outcome::Cut(shard.last_cut))
}

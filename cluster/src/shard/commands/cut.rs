//! `Cut`: marks the end of this shard's part of a backup.
//!
//! Each cut is made once, and the cut number never decreases. `shard::cuts` reconstructs the state at a cut.

use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, number: u64) -> Result<Outcome, ShardError> {
    shard.cut(number);
    shard.workers.run_queue()?;
    Ok(Outcome::Cut(shard.last_cut))
}

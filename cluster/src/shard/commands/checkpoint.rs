//! `Checkpoint`: returns the state hash at this log position, for replicas to compare. Only changed instances are
//! hashed again.

use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard) -> Result<Outcome, ShardError> {
    if !shard.agreement().is_stopped() {
        shard.workers.run_queue()?;
    }
    shard.workers.write_instances();
    Ok(Outcome::Checkpoint(shard.state_hash()))
}

//! `BeginIncarnation`: starts a new incarnation of the shard from this replica's state, after a recovery or restore.
//!
//! The command is idempotent. It also resumes a shard that had stopped without a majority. The leader then sends
//! `Handshake` to every other shard.

use transport::Incarnation;

use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, life: Incarnation) -> Result<Outcome, ShardError> {
    let is_new = life > shard.workers.outbox.records.identity.incarnation;
    shard.begin_life(life);
    shard.workers.outbox.records.forget_scheduled(None)?;
    if is_new {
        shard.workers.forget_places(None)?;
        shard.workers.ask_gates_again(None)?;
    }
    shard.workers.run_queue()?;
    Ok(Outcome::Done)
}

//! `BeginIncarnation`: starts a new incarnation of the shard from this replica's state, after a recovery or restore.
//!
//! The command is idempotent. It also resumes a shard that had stopped without a majority. The leader then sends
//! `Handshake` to every other shard.

use transport::Incarnation;

use crate::entries::outcome::Outcome;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, incarnation: Incarnation) -> Result<Outcome, ShardError> {
    let is_new = incarnation > shard.workers.routing.records.identity.incarnation;
    shard.begin_incarnation(incarnation);
    shard.workers.routing.records.untrack_scheduled(None)?;
    if is_new {
        shard.workers.doubt_deliveries()?;
        shard.workers.free_lost_slots(None)?;
        shard.workers.repeat_slot_requests(None)?;
        shard.workers.reconcile_permits()?;
        shard.workers.skip_overdue_times()?;
    }
    shard.workers.run_queue()?;
    Ok(Outcome::Done)
}

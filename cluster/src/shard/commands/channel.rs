//! `ChannelAcked`: deletes messages that another shard has committed. Late and repeated acknowledgements do nothing.

use crate::entries::command::ChannelAcked;
use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, acked: &ChannelAcked) -> Result<Outcome, ShardError> {
    let ends = (acked.target, acked.target_incarnation);
    let through = acked.through;
    #[cfg(debug_assertions)]
    let through = if workers
        .routing
        .records
        .is_mutant(crate::shard::Mutant::AckEarly)
    {
        u64::MAX
    } else {
        through
    };
    workers
        .routing
        .channels
        .acked(&mut *workers.routing.records.store, ends, through);
    workers.run_queue()?;
    Ok(Outcome::Done)
}

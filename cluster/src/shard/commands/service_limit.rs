//! `LimitService`: sets or removes the limit of a service or HTTP host. It is sent to every shard, and is idempotent.

use transport::Address;

use crate::entries::outcome::Outcome;
use crate::record::ServiceLimit;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(
    shard: &mut Shard,
    target: &Address,
    limit: ServiceLimit,
) -> Result<Outcome, ShardError> {
    shard.workers.set_service_limit(target, limit)?;
    shard.workers.run_queue()?;
    Ok(Outcome::Done)
}

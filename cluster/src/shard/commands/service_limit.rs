//! `LimitService`: sets or removes the limit of a service or HTTP host. It is sent to every shard, and is idempotent.

use transport::Address;

use crate::entries::outcome::Outcome;
use crate::record::ServiceLimit;
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(
    workers: &mut Workers,
    target: &Address,
    limit: ServiceLimit,
) -> Result<Outcome, ShardError> {
    workers.set_service_limit(target, limit)?;
    workers.run_queue()?;
    Ok(Outcome::Done)
}

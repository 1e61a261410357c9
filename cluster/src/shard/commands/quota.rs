//! `Quota`: sets the limits of a namespace, or reports its usage in the other shards.
//!
//! `turns::admission` and `turns::fairness` enforce them.

use crate::entries::command::QuotaChange;
use crate::entries::outcome::Outcome;
use crate::record::{Quota, QuotaRecord};
use crate::shard::{ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, change: &QuotaChange) -> Result<Outcome, ShardError> {
    let quotas = &mut workers.routing.records.quotas;
    match change {
        QuotaChange::Set(namespace, quota) if *quota == Quota::default() => {
            quotas.remove(namespace);
        }
        QuotaChange::Set(namespace, quota) => {
            quotas
                .get_or_insert_with(namespace, QuotaRecord::default)
                .quota = *quota;
        }
        QuotaChange::Allow(namespace, allowance) => {
            if let Some(record) = quotas.get_mut(namespace) {
                record.allowance = *allowance;
            }
        }
    }
    workers.run_queue()?;
    Ok(Outcome::Done)
}

//! `Agreed`: records the replicas' verdict on a checkpoint.
//!
//! A verdict without a majority stops the shard until a later one resolves it. An outdated verdict changes nothing.

use crate::codes;
use crate::entries::agreement::Verdict;
use crate::entries::outcome::{Outcome, Rejection};
use crate::limits::VERDICT_REPLICAS_MAX;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, verdict: &Verdict) -> Result<Outcome, ShardError> {
    if verdict.reported.len() > VERDICT_REPLICAS_MAX {
        let reason = format!(
            "the verdict has hashes from {} replicas; the maximum is {VERDICT_REPLICAS_MAX}",
            verdict.reported.len()
        );
        return Ok(Outcome::Rejected(Rejection::new(codes::MALFORMED, reason)));
    }
    shard.record_verdict(verdict);
    Ok(Outcome::Done)
}

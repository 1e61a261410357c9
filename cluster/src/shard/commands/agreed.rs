//! `Agreed`: records the result of comparing the replicas' state hashes at a checkpoint.
//!
//! If no hash has a majority, the shard stops until a later result has one. An outdated result changes nothing.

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

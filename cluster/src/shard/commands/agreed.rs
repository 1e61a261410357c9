//! `Agreed`: records the replicas' verdict on a checkpoint.
//!
//! A verdict without a majority stops the shard until a later one resolves it. An outdated verdict changes nothing.

use crate::codes;
use crate::entries::agreement::Verdict;
use crate::entries::outcome::{Outcome, Refusal};
use crate::limits::VERDICT_REPLICAS_MAX;
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, verdict: &Verdict) -> Result<Outcome, ShardError> {
    if verdict.said.len() > VERDICT_REPLICAS_MAX {
        let reason = format!(
            "the verdict has hashes from {} replicas; the maximum is {VERDICT_REPLICAS_MAX}",
            verdict.said.len()
        );
        return Ok(Outcome::Refused(Refusal::new(codes::MALFORMED, reason)));
    }
    shard.agree(verdict);
    Ok(Outcome::Done)
}

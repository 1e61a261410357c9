//! Checks that a run can safely continue at the position in the new program that the planner has proposed.
//!
//! Every step of both programs is assigned a *zone*: whether it lies before, at or after the run's position, and in
//! which loop or branch, or else the other worker that it belongs to. Four conditions must hold:
//!
//! - No step changes its zone, so that none runs twice and none is skipped ([`moves`]).
//! - A request that an `attempt` repeats keeps its idempotency key ([`retries`]).
//! - No completed step gains an undo, because the run has not recorded that undo ([`undos`]).
//! - The requests and states of the run's past are unchanged ([`requests`]).
//!
//! Anything that cannot be proven counts as unsafe. The planner's pairs are not evidence that two steps are the same.

mod moves;
mod requests;
mod retries;
mod undos;
mod view;

use super::Rule;
use crate::protocol::migration::{AcceptedRisks, Blocker};

pub(super) use view::{Comparison, View};

/// Checks the proposed position, and returns the conditions that must still be checked for each run.
pub(super) fn check(
    comparison: &Comparison<'_>,
    accepted: AcceptedRisks,
) -> Result<Vec<Rule>, Blocker> {
    let matching = moves::Matching::new(comparison);
    if !accepted.order {
        matching.check()?;
    }
    if !accepted.undo {
        undos::check(comparison, &matching)?;
    }
    let mut rules = if accepted.keys {
        Vec::new()
    } else {
        retries::check(comparison, &matching)?
    };
    if !(accepted.requests || accepted.history) {
        requests::check(comparison)?;
    }
    if retries::loses_keys(comparison, &matching) {
        rules.push(Rule::LosesKeys);
    }
    Ok(rules)
}

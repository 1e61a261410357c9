//! The check that a run may continue at a new position. Similarity proposes the position; this module decides.
//!
//! Every step of both programs gets a zone, which says how it relates to the run: it has been passed, is in flight, or
//! is pending, within some loop or branch, or it belongs to another worker. Then three things must hold:
//!
//! - No step changes its zone, so that none runs twice and none is skipped ([`moves`]).
//! - A request that an `attempt` repeats keeps its idempotency key ([`retries`]).
//! - A step that has been passed gets no undo that the run has not recorded ([`undos`]).
//!
//! Whatever cannot be shown counts as unsafe. Proposed pairs are never taken as evidence that two steps are the same.

mod moves;
mod retries;
mod undos;
mod view;

use super::{AcceptedRisks, Blocker, Rule};
pub(super) use view::{Comparison, View};

/// Returns the rules that remain to be applied to each run.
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
    let mut rules = match accepted.keys {
        true => Vec::new(),
        false => retries::check(comparison, &matching)?,
    };
    if retries::loses_keys(comparison, &matching) {
        rules.push(Rule::LosesKeys);
    }
    Ok(rules)
}

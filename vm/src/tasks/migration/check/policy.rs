//! Decides which differences prevent a migration.
//!
//! They do until the user accepts them, unless they move no work between requests. Between the oldest stored programs,
//! which are not strict, those that cannot affect the rest of the run only cause a warning.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::findings::Finding;
use super::remainder::Remainder;
use crate::protocol::migration::{AcceptedRisks, Blocker, Difference, DifferenceKind};

/// The facts about a run and an edit by which differences are judged. Pairs are those of the old and the new program.
pub(super) struct Policy {
    pub(super) accepted: AcceptedRisks,
    pub(super) is_strict: bool,
    /// Whether the run never sends a finished request again, and stops before a retry that differs.
    pub(super) records_steps: bool,
    pub(super) remainders: [Rc<Remainder>; 2],
    /// All code of the worker.
    pub(super) wholes: [Rc<Remainder>; 2],
    /// Whether the run only waits for the next message of a loop, so that all its earlier work is complete.
    pub(super) is_between_messages: bool,
    pub(super) has_sagas: bool,
}

impl Policy {
    fn is_accepted(&self, kind: DifferenceKind) -> bool {
        let accepted = self.accepted;
        match kind {
            DifferenceKind::Removed | DifferenceKind::Skipped => accepted.order,
            DifferenceKind::Changed | DifferenceKind::Output => {
                accepted.requests || accepted.history
            }
            DifferenceKind::Key => accepted.keys,
            DifferenceKind::Undo => accepted.undo,
            // Without strictness, `order` covers an assignment that moves across the wait.
            DifferenceKind::Value => {
                accepted.values
                    || accepted.history
                    || accepted.recompute
                    || (accepted.order && !self.is_strict)
            }
            DifferenceKind::Unchecked => accepted.history || (accepted.order && !self.is_strict),
            DifferenceKind::Recomputed => accepted.recompute,
            DifferenceKind::Timer
            | DifferenceKind::SetAside
            | DifferenceKind::Returned
            | DifferenceKind::Discarded => true,
        }
    }

    /// Returns whether one program names a request only in code that the run cannot reach any more.
    fn is_over(&self, side: usize, name: &str) -> bool {
        self.wholes.iter().any(|whole| whole.mentions(name))
            && !name.is_empty()
            && !self.remainders[side].mentions(name)
    }

    fn is_harmless(&self, finding: &Finding, all: &[Finding]) -> bool {
        let is_settled =
            self.is_between_messages || self.remainders[0].digest == self.remainders[1].digest;
        match finding.kind() {
            DifferenceKind::Output
            | DifferenceKind::Timer
            | DifferenceKind::SetAside
            | DifferenceKind::Returned
            | DifferenceKind::Discarded => true,
            DifferenceKind::Removed => {
                is_settled
                    || finding.is_minor
                    || (self.is_over(1, &finding.name) && !finding.is_replaced_in(all))
            }
            DifferenceKind::Skipped => {
                is_settled || finding.is_minor || self.is_over(0, &finding.name)
            }
            DifferenceKind::Changed => {
                is_settled || (finding.is_minor && self.is_over(1, &finding.name))
            }
            DifferenceKind::Value => is_settled,
            DifferenceKind::Unchecked => is_settled && !self.has_sagas,
            DifferenceKind::Undo => finding.is_minor,
            DifferenceKind::Key | DifferenceKind::Recomputed => false,
        }
    }

    /// Fails if a completed step would run again because it has moved. No flag allows that.
    pub(super) fn check_steps(&self, findings: &[Finding]) -> Result<(), Blocker> {
        let [old, new] = &self.remainders;
        let removed = findings
            .iter()
            .filter(|finding| finding.kind() == DifferenceKind::Removed && !finding.is_minor);
        let removed = removed
            .flat_map(|finding| &finding.step)
            .filter(|step| !(old.is_in_loop && old.steps.contains(*step)));
        // Without a replay, any step before the wait may have completed.
        let is_unchecked = findings
            .iter()
            .any(|finding| finding.kind() == DifferenceKind::Unchecked);
        let earlier = self.wholes[0]
            .steps
            .difference(&old.steps)
            .filter(|_| is_unchecked);
        let gains_computed_step = new.computed_steps() > old.computed_steps();
        let may_follow = |step: &&String| {
            new.steps.contains(*step)
                || gains_computed_step && !self.wholes[0].steps.contains(*step)
        };
        match removed.chain(earlier).find(may_follow) {
            Some(step) => Err(Blocker::MovedStep(step.clone())),
            None => Ok(()),
        }
    }

    /// Fails with the `--accept` values that the findings need, including those that the user has given.
    pub(super) fn check(&self, findings: &[Finding]) -> Result<(), Blocker> {
        let serious = findings
            .iter()
            .filter(|finding| !(self.records_steps && finding.moves_no_work))
            .filter(|finding| self.is_strict || !self.is_harmless(finding, findings));
        let mut serious: Vec<&Difference> = serious.map(|finding| &finding.difference).collect();
        // Accepting that a retry may differ includes the difference itself.
        let retried: BTreeSet<&String> = serious
            .iter()
            .filter(|one| one.kind == DifferenceKind::Key)
            .map(|one| &one.subject)
            .collect();
        serious
            .retain(|one| one.kind != DifferenceKind::Changed || !retried.contains(&one.subject));
        let Some(first) = serious.iter().find(|one| !self.is_accepted(one.kind)) else {
            return Ok(());
        };
        let mut values: BTreeSet<&str> = serious
            .iter()
            .filter_map(|one| one.kind.accept_value())
            .collect();
        if values.contains("history") {
            values.remove("requests");
        }
        if values.contains("history") || values.contains("recompute") {
            values.remove("values");
        }
        Err(Blocker::Differs {
            summary: first.to_string(),
            accept: Vec::from_iter(values).join(","),
        })
    }
}

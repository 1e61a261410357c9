//! Finds the execution of an earlier try that a step repeats.

use std::ops::Range;

use crate::protocol::{Unresolved, UnresolvedKind};
use crate::tasks::table::{RecordId, StepRecord, Tag};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::stored::attempts::TRACKS_LATE_STEPS;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::Flags;
use js::image::layout::scope;

/// The search for the earlier execution of one step.
struct Search<'a> {
    step: &'a StepRecord,
    /// The scopes of the attempts around the step that have had a failed try, innermost first.
    retried: &'a [HeapId],
    /// The instructions that the comparisons are worth.
    compared: u64,
}

impl Scheduler<'_, '_> {
    /// Returns the first execution of a failed try that has the same name, and the same key or inputs.
    pub(super) fn earlier_execution(&mut self, new: RecordId) -> Result<Option<RecordId>, Trap> {
        let (scope, attempts) = (self.ledger().steps[new].scope, &self.changes.table.attempts);
        let around = self.attempts_around(Some(scope)).into_iter();
        let around = around
            .map(|at| &attempts[at])
            .filter(|attempt| attempt.failures > 0);
        let retried: Vec<HeapId> = around.map(|attempt| attempt.scope).collect();
        if retried.is_empty() {
            return Ok(None);
        }
        let step = &self.ledger().steps[new].clone();
        let mut search = Search {
            step,
            retried: &retried,
            compared: 0,
        };
        let found = if self.has_indexes() {
            self.search_indexes(&mut search, new)
        } else {
            let steps = &self.ledger().steps;
            search.compared = steps.len() as u64 / 8;
            let earlier = steps.entries().take_while(|(id, _)| *id < new);
            self.best_match(&mut search, earlier, false)
        };
        self.machine.spend(search.compared).map(|()| found)
    }

    fn search_indexes(&mut self, search: &mut Search<'_>, new: RecordId) -> Option<RecordId> {
        let (step, ranges) = (search.step, self.failed_tries(search, new));
        let (by, tag) = match step.explicit {
            Some(_) => (StepRecord::BY_PATH, Tag::of(step.path)),
            None => (StepRecord::BY_STATE, Tag::of_pair(step.path, step.state)),
        };
        let steps = &self.ledger().steps;
        let unchanged = ranges.iter().flat_map(|range| {
            let found = steps.tagged_from(by, tag, range.start);
            found.take_while(|(id, _)| *id < range.end)
        });
        let found = self.best_match(search, unchanged, true);
        if found.is_some() || step.explicit.is_some() || ranges.is_empty() {
            return found;
        }
        let tags = self.matching_signatures(step);
        let steps = &self.ledger().steps;
        let similar = ranges.iter().flat_map(|range| {
            self.count_lookups(tags.len());
            let found = steps.tagged_any(StepRecord::BY_SIGNATURE, tags.clone(), range.start);
            found.take_while(|(id, _)| *id < range.end)
        });
        self.best_match(search, similar, true)
    }

    /// Returns the ranges of steps that may belong to failed tries, in order. Those precede the current try, unless a
    /// callback of a failed try has begun a step since, which flags its attempt.
    fn failed_tries(&mut self, search: &Search<'_>, new: RecordId) -> Vec<Range<RecordId>> {
        let scopes: Vec<HeapId> = self.scopes_from(Some(search.step.scope)).collect();
        let mut retried = search.retried.iter().rev().peekable();
        let (mut ranges, mut is_complete) = (Vec::new(), false);
        for &[own_try, attempt] in scopes.array_windows().rev() {
            if retried.next_if_eq(&&attempt).is_none() {
                continue;
            }
            if !self
                .machine
                .field(own_try, scope::CANCELLATION)
                .is_undefined()
            {
                self.machine
                    .node_mut(attempt)
                    .set_flag(Flags::ABANDONED, true);
            }
            if is_complete {
                continue;
            }
            self.count_lookups(2);
            let node = self.machine.node(attempt);
            is_complete = node.has(Flags::ABANDONED) || !node.has(TRACKS_LATE_STEPS);
            let [start, end] = [attempt, own_try].map(|scope| self.ledger().first_step_from(scope));
            let range = start..if is_complete { new } else { end };
            ranges.extend((!range.is_empty()).then_some(range));
        }
        ranges
    }

    /// Returns the first candidate that the step repeats. Unless `takes_first` is set, it prefers a later one whose
    /// shared objects have not changed.
    fn best_match<'a>(
        &self,
        search: &mut Search<'_>,
        candidates: impl Iterator<Item = (RecordId, &'a StepRecord)>,
        takes_first: bool,
    ) -> Option<RecordId> {
        let Search { step, retried, .. } = *search;
        let is_failed_try = |id: HeapId| {
            let parent = self.machine.node(id).slot(scope::PARENT).as_node();
            self.machine.scan(retried.len());
            parent.is_some_and(|parent| retried.contains(&parent))
                && !self.is_within(Some(step.scope), Some(id))
        };
        let mut found = None;
        for (id, old) in candidates.take_while(|_| self.count_lookups(2)) {
            if old.path != step.path
                || !self.scopes_from(Some(old.scope)).any(is_failed_try)
                || !(step.explicit.is_some()
                    || self.has_same_inputs(old, step, &mut search.compared))
            {
                continue;
            }
            if step.explicit.is_some() || old.state == step.state {
                return Some(id);
            }
            // A shared object has changed. Only a step that does nothing but make requests can safely run again.
            if found.is_none() && (old.has_outputs || self.keys_within(Some(old.scope)).is_empty())
            {
                found = Some(id);
                if takes_first {
                    break;
                }
            }
        }
        found
    }

    /// Reports a retry that takes the first of several equal steps, although its loop may not have started again.
    pub(super) fn check_position(&mut self, old: RecordId, new: RecordId) -> Result<(), Trap> {
        let (steps, mut compared) = (&self.ledger().steps, 0);
        let step = &steps[new];
        if step.explicit.is_some() || steps[old].caller_state == step.caller_state {
            return Ok(());
        }
        let next = steps
            .tagged_from(StepRecord::BY_PATH, Tag::of(step.path), old.next())
            .next();
        if next.is_some_and(|(id, next)| {
            id < new && next.state == step.state && self.has_same_inputs(next, step, &mut compared)
        }) {
            let detail = format!(
                "the step \"{}\" was taken for the first of several equal ones, although a variable outside the \
                 `attempt` has changed; if the loop continues where it failed, give the step a `key`",
                step.name
            );
            let at = self.location().line(self.setting.program);
            self.report(Unresolved::new(UnresolvedKind::Ambiguous, at, detail));
        }
        self.machine.spend(compared)
    }
}

//! Reports unresolved side effects, such as a request with an unknown outcome, and clears those that a retry resolves.

use super::Run;
use crate::commands::instruction::BlockIndex;
use crate::protocol::{Note, StepKey, Unresolved, UnresolvedKind, is_definite};
use crate::trees::{Site, Wait};
use js::data::Data;
use js::error::ScriptError;

impl<'a> Run<'a> {
    /// Returns whether the saga rules of semantics version 4 apply.
    pub(super) const fn tracks_sagas(&self) -> bool {
        self.semantics.tracks_sagas()
    }

    pub(super) fn position(&self, at: u32) -> Site<'a> {
        Site {
            program: self.program,
            definition: self.definition,
            at,
        }
    }

    pub(super) fn report(&mut self, entry: Option<Unresolved>) {
        if self.tracks_sagas() {
            let entry = entry.filter(|entry| !self.has_undo_for(entry.key));
            self.reports.extend(entry);
        }
    }

    /// Returns whether an undo is already recorded for this idempotency key. That undo also covers a repeated request.
    fn has_undo_for(&self, key: Option<StepKey>) -> bool {
        let mut undos = self.next.branches.iter().flat_map(|branch| &branch.undos);
        key.is_some() && undos.any(|undo| undo.key == key)
    }

    /// Reports the unfinished work of an abandoned branch, if the branch is in a saga or the run is being cancelled.
    pub(super) fn report_abandoned(&mut self, branch: usize) {
        let branch = &self.next.branches[branch];
        let position = self.position(branch.instruction);
        if self.tracks_sagas() && (self.is_cancelled || position.is_in_saga()) {
            let has_rules = self.definition.tree_rules(self.semantics).is_some();
            let child = || position.awaited_child().filter(|_| has_rules);
            self.report(position.abandoned(branch).or_else(child));
        }
    }

    /// Reports that the outcome of the current call is unknown, if the call is part of a saga step that has an undo.
    pub(super) fn report_unanswered(&mut self, reason: &str) {
        let branch = self.branch();
        let key = branch.requests.call().map(|call| call.options.key);
        let entry = self.position(branch.instruction).open_call(key, reason);
        self.report(entry.filter(|entry| entry.kind == UnresolvedKind::Interrupted));
    }

    /// Marks the current call as resolved, or reports its outcome as unknown, depending on its reply or final error.
    pub(super) fn report_reply(&mut self, reply: &Data) {
        let key = self.branch().requests.call().map(|call| call.options.key);
        // An error applies to one attempt. Another attempt of the call may still take effect.
        let was_repeated =
            matches!(&self.branch().wait, Wait::Reply { call, .. } if call.attempts > 1);
        self.settle_write(reply, was_repeated);
        match reply {
            Data::Error(error) if was_repeated || !is_definite(error) => {
                self.report_unanswered("got no definite reply");
            }
            _ if key.is_some() => self.resolve(|entry| entry.key == key),
            _ => {}
        }
    }

    /// Reports a step with an undo that a failure interrupts. `handler` is the block that catches the failure.
    pub(super) fn report_failure(
        &mut self,
        handler: Option<BlockIndex>,
    ) -> Result<(), ScriptError> {
        let position = self.position(self.branch().instruction);
        let caught_at = handler.map(|block| self.block(block)).transpose()?;
        let leaves =
            |step: std::ops::Range<u32>| caught_at.is_none_or(|block| block.start <= step.start);
        if position.step().is_some_and(leaves) {
            self.report(position.partial_step());
        }
        Ok(())
    }

    /// Clears the "interrupted" reports of a saga step that has now completed, through `otherwise` or a retry.
    pub(super) fn resolve_step(&mut self) {
        let is_retry = self.branch().requests.repeats();
        if self.reports.is_empty() && !is_retry {
            return;
        }
        let at = self.position(self.branch().instruction).line();
        let is_own =
            |entry: &Unresolved| entry.kind == UnresolvedKind::Interrupted && entry.at == at;
        self.reports.retain(|entry| !is_own(entry));
        if is_retry {
            self.resolve(|entry| is_own(entry) && entry.key.is_none());
        }
    }

    /// Returns whether a request with this key was interrupted, so that it may have taken effect and was not undone.
    pub(super) fn is_in_doubt(&self, key: StepKey) -> bool {
        self.interrupted_keys().any(|it| it == key)
    }

    pub(super) fn interrupted_keys(&self) -> impl Iterator<Item = StepKey> {
        self.unresolved()
            .filter(|entry| entry.kind == UnresolvedKind::Interrupted)
            .filter_map(|entry| entry.key)
    }

    pub(super) fn unresolved(&self) -> impl Iterator<Item = &Unresolved> {
        self.next
            .sagas
            .iter()
            .flat_map(|sagas| &sagas.unresolved)
            .chain(&self.reports)
    }

    fn resolve(&mut self, is_resolved: impl Fn(&Unresolved) -> bool) {
        if self
            .next
            .sagas
            .iter()
            .flat_map(|sagas| &sagas.unresolved)
            .any(&is_resolved)
        {
            self.sagas_mut()
                .unresolved
                .retain(|entry| !is_resolved(entry));
        }
    }

    /// Adds the reports of this turn to the worker and to history.
    pub(super) fn store_reports(&mut self) {
        let reports = std::mem::take(&mut self.reports);
        let lines = Unresolved::summary(reports.clone()).into_iter();
        self.notes
            .extend(lines.map(|entry| Note::Unresolved(entry.to_string())));
        for entry in reports {
            entry.add_to(&mut self.sagas_mut().unresolved);
        }
    }
}

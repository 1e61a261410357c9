//! Finds the records of a scope without reading the others, so that the cost of a step does not grow with the ledger.
//!
//! Searches that were already charged before semantics version 6 must replay with the same charges. These functions
//! therefore return *candidates*, which the caller still tests: all records before that version, and few from then on.

use std::collections::BTreeSet;

use super::Scheduler;
use crate::protocol::StepKey;
use crate::tasks::table::{
    By, Record, RecordId, Records, SentRequest, StepRecord, Tag, UNINDEXED_MAX,
};
use js::data::value::HeapId;

/// The scan steps for one search of an index.
pub(super) const LOOKUP_STEPS: usize = 128;

impl Scheduler<'_, '_> {
    pub(super) fn has_indexes(&self) -> bool {
        self.setting.context.semantics.indexes_ledger()
    }

    /// Counts searches of an index. Returns false if the turn has exceeded its limit.
    pub(super) fn count_lookups(&self, count: usize) -> bool {
        !self.has_indexes() || self.machine.scan(count * LOOKUP_STEPS)
    }

    /// Returns the charge for reading a whole list, which is 0 once an index has replaced that search.
    pub(super) fn unless_indexed(&self, charge: usize) -> usize {
        if self.has_indexes() { 0 } else { charge }
    }

    /// Returns a scope and all scopes inside it, or `None` if there are more than `count_max`.
    fn scopes_within(&self, scope: HeapId, count_max: usize) -> Option<Vec<HeapId>> {
        let nodes = &self.machine.heap.nodes;
        let [stored, created] = &mut *self.changes.scopes.borrow_mut();
        stored.cover(
            nodes,
            nodes.base().nodes.len() as u32,
            nodes.first_created(),
        );
        created.cover(nodes, nodes.first_created(), nodes.next_index());
        let mut scopes = vec![scope];
        let mut next = 0;
        while let Some(&parent) = scopes.get(next).filter(|_| scopes.len() <= count_max) {
            let children = stored.children(parent).chain(created.children(parent));
            scopes.extend(children.take(count_max + 1 - scopes.len()));
            next += 1;
        }
        self.count_lookups(2 * scopes.len());
        (scopes.len() <= count_max).then_some(scopes)
    }

    /// Returns, in order, candidates for the records within a scope. `by` is their index by scope.
    pub(super) fn candidates_within<'r, T: Record>(
        &self,
        records: &'r Records<T>,
        by: &By<T>,
        scope: Option<HeapId>,
    ) -> Vec<(RecordId, &'r T)> {
        if self.has_indexes() && !self.machine.scan(0) {
            return Vec::new();
        }
        let scope = scope.filter(|_| self.has_indexes() && records.len() > UNINDEXED_MAX);
        let Some(scopes) = scope.and_then(|scope| self.scopes_within(scope, records.len())) else {
            self.count_lookups(records.len() / 8);
            return records.entries().collect();
        };
        let tags = scopes.into_iter().map(|id| Tag::of_node(Some(id)));
        let mut found: Vec<_> = tags.flat_map(|tag| records.tagged(by, tag)).collect();
        found.sort_unstable_by_key(|(id, _)| *id);
        self.count_lookups(found.len());
        found
    }

    /// Iterates over candidates for the requests within a scope.
    pub(super) fn requests_near(
        &self,
        scope: Option<HeapId>,
    ) -> impl Iterator<Item = &SentRequest> {
        let found = self.candidates_within(&self.ledger().requests, SentRequest::BY_SCOPE, scope);
        found.into_iter().map(|(_, sent)| sent)
    }

    /// Iterates over candidates for the steps within a scope.
    pub(super) fn steps_near(
        &self,
        scope: HeapId,
    ) -> impl Iterator<Item = (RecordId, &StepRecord)> {
        let steps = &self.ledger().steps;
        self.candidates_within(steps, StepRecord::BY_SCOPE, Some(scope))
            .into_iter()
    }

    /// Returns the youngest step whose undo includes a scope.
    pub(super) fn step_undone_in(&self, scope: Option<HeapId>) -> Option<RecordId> {
        let steps = &self.ledger().steps;
        if !self.has_indexes() {
            let mut undone = steps.latest().filter(|step| step.undo_scope.is_some());
            let step = undone.find(|step| self.is_within(scope, step.undo_scope))?;
            return self.ledger().step_at(step.scope);
        }
        let scopes = self.scopes_from(scope.filter(|_| !steps.is_empty()));
        let tags = scopes
            .take_while(|_| self.count_lookups(1))
            .map(|id| Tag::of_node(Some(id)));
        let undone = tags.flat_map(|tag| steps.tagged(StepRecord::BY_UNDO_SCOPE, tag));
        undone.map(|(id, _)| id).max()
    }

    /// Modifies, in order, the requests that have one of these keys and match.
    pub(super) fn update_requests(
        &mut self,
        keys: &BTreeSet<StepKey>,
        matches: impl Fn(&SentRequest) -> bool,
        mut change: impl FnMut(&mut SentRequest),
    ) {
        self.count_lookups(2 * keys.len());
        let ledger = self.ledger_mut();
        for id in ledger.requests_with_keys(keys) {
            if matches(&ledger.requests[id]) {
                change(&mut ledger.requests[id]);
            }
        }
    }
}

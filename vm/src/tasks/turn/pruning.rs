//! Drops the requests, steps and key spaces that no retry, undo or report can need.
//!
//! A record that an open `attempt` or saga holds is marked, and is examined again only after it has changed or a scope
//! around it has closed. The marks are not stored, so the work that they save is not charged.

use std::collections::{BTreeMap, BTreeSet};

use super::Scheduler;
use crate::protocol::{StepKey, Unresolved, UnresolvedKind};
use crate::tasks::table::{KeySpace, Link, RequestOutcome, SentRequest, StepRecord, Tag};
use js::data::value::HeapId;
use js::image::layout::scope;

/// The open work that encloses a scope.
#[derive(Clone, Copy, Default)]
struct Holders {
    has_key_log: bool,
    has_saga: bool,
}

/// Determines the [`Holders`] of many scopes in linear time.
#[derive(Default)]
struct HolderSearch {
    /// The holders that begin at a scope.
    own: Option<BTreeMap<u32, Holders>>,
    known: BTreeMap<u32, Holders>,
}

impl HolderSearch {
    fn holders_of(&mut self, scheduler: &Scheduler<'_, '_>, scope: Option<HeapId>) -> Holders {
        let table = &scheduler.changes.table;
        if table.key_logs.is_empty() && table.sagas.is_empty() {
            return Holders::default();
        }
        let own = self.own.get_or_insert_with(|| {
            let mut own = BTreeMap::<u32, Holders>::new();
            for log in &table.key_logs {
                own.entry(log.scope.index()).or_default().has_key_log = true;
            }
            let sagas = table.sagas.iter();
            for id in sagas.flat_map(|saga| saga.undo_scope.into_iter().chain([saga.scope])) {
                own.entry(id.index()).or_default().has_saga = true;
            }
            own
        });
        let mut unknown = Vec::new();
        let mut next = scope;
        while let Some(id) = next.filter(|id| !self.known.contains_key(&id.index())) {
            unknown.push(id.index());
            let parent = scheduler.machine.node(id).slot(scope::PARENT).as_node();
            next = parent.filter(|parent| parent.index() < id.index());
        }
        let mut holders = next.map_or_else(Holders::default, |id| self.known[&id.index()]);
        for index in unknown.into_iter().rev() {
            let own = own.get(&index).copied().unwrap_or_default();
            holders.has_key_log |= own.has_key_log;
            holders.has_saga |= own.has_saga;
            self.known.insert(index, holders);
        }
        holders
    }
}

impl Scheduler<'_, '_> {
    /// Returns whether a retry can repeat the work of a scope.
    pub(super) fn is_retried(&self, scope: Option<HeapId>) -> bool {
        let logs = &self.changes.table.key_logs;
        !self
            .records_of(self.scopes_from(scope), logs.iter(), |log| Some(log.scope))
            .is_empty()
    }

    fn is_in_saga(&self, scope: Option<HeapId>) -> bool {
        self.scopes_from(scope).any(|id| self.is_saga_or_undo(id))
    }

    fn does_saga_need(&self, sent: &SentRequest) -> bool {
        (sent.own_keys().next().is_some() || sent.is_in_doubt()) && self.reports_from_ledger()
    }

    /// Returns whether a record is needed, other than for a doubt.
    pub(super) fn is_needed(&self, sent: &SentRequest) -> bool {
        sent.link != Link::Closed
            || self.is_retried(sent.scope)
            || (self.does_saga_need(sent) && self.is_in_saga(sent.scope))
    }

    pub(super) fn is_step_needed(&self, step: &StepRecord) -> bool {
        step.is_running
            || step.undo.is_some()
            || self.is_retried(Some(step.scope))
            || (step.explicit.is_some() && self.is_in_saga(Some(step.scope)))
    }

    /// Lets the next pruning examine the records within an attempt or saga that has ended.
    pub(super) fn release_records(&mut self, scope: Option<HeapId>) {
        let Some(scope) = scope.filter(|_| self.has_indexes() && !self.is_retried(scope)) else {
            return;
        };
        let requests = &self.ledger().requests;
        let requests = self.candidates_within(requests, SentRequest::BY_SCOPE, Some(scope));
        let requests = requests.into_iter().filter(|(_, sent)| sent.is_held.0);
        let requests: Vec<_> = requests.map(|(id, _)| id).collect();
        let steps = self.steps_near(scope).filter(|(_, step)| step.is_held.0);
        let steps: Vec<_> = steps.map(|(id, _)| id).collect();
        let ledger = self.ledger_mut();
        for id in requests {
            ledger.requests.cache_mut(id).is_held.0 = false;
        }
        for id in steps {
            ledger.steps.cache_mut(id).is_held.0 = false;
        }
    }

    /// Marks the requests that are held, and returns the others that are closed.
    fn unneeded_requests(&mut self, doubted: &BTreeSet<StepKey>) -> Vec<&SentRequest> {
        if !self.has_indexes() {
            let requests = self.ledger().requests.iter();
            let unneeded =
                requests.filter(|sent| !doubted.contains(&sent.key) && !self.is_needed(sent));
            return unneeded.collect();
        }
        let mut search = HolderSearch::default();
        let mut unneeded = Vec::new();
        for id in self.ledger().requests.ids(SentRequest::UNCHECKED, Tag::SET) {
            let sent = &self.ledger().requests[id];
            let holders = search.holders_of(self, sent.scope);
            if holders.has_key_log || (holders.has_saga && self.does_saga_need(sent)) {
                self.ledger_mut().requests.cache_mut(id).is_held.0 = true;
            } else if !doubted.contains(&sent.key) {
                unneeded.push(id);
            }
        }
        let requests = &self.ledger().requests;
        unneeded.into_iter().map(|id| &requests[id]).collect()
    }

    /// Drops the requests that nothing needs, or all of them if the run has ended.
    pub(super) fn prune_requests(&mut self, has_ended: bool) {
        let mut doubts = std::mem::take(&mut self.changes.table.doubts);
        doubts.retain(|doubt| self.is_unread(doubt));
        let doubted: BTreeSet<StepKey> = doubts.iter().map(|doubt| doubt.key).collect();
        self.changes.table.doubts = doubts;
        let program = self.setting.program;
        let unneeded = if has_ended {
            self.ledger().requests.iter().collect()
        } else {
            self.unneeded_requests(&doubted)
        };
        let mut dropped = BTreeSet::new();
        let mut bypassed = Vec::new();
        for sent in unneeded {
            dropped.insert(sent.key);
            if sent.is_bypassed && sent.outcome == RequestOutcome::Succeeded {
                let detail = format!(
                    "the request to {} took effect, and the retry left it out or sent a different one with a new key",
                    sent.target
                );
                let at = sent.at.line(program);
                bypassed.push(Unresolved::new(UnresolvedKind::Ambiguous, at, detail));
            }
        }
        bypassed.into_iter().for_each(|entry| self.report(entry));
        self.report_unknown(&dropped);
        self.ledger_mut().remove_requests(&dropped);
    }

    /// Drops the records of the steps that can be neither repeated nor undone, and their key spaces.
    pub(super) fn prune_steps(&mut self) {
        if self.has_indexes() {
            let mut search = HolderSearch::default();
            for id in self.ledger().steps.ids(StepRecord::UNCHECKED, Tag::SET) {
                let step = &self.ledger().steps[id];
                let holders = search.holders_of(self, Some(step.scope));
                if holders.has_key_log || (holders.has_saga && step.explicit.is_some()) {
                    self.ledger_mut().steps.cache_mut(id).is_held.0 = true;
                } else {
                    self.ledger_mut().remove_step(id);
                }
            }
        } else {
            let steps = self.ledger().steps.entries();
            let unneeded = steps.filter(|(_, step)| !self.is_step_needed(step));
            for id in unneeded.map(|(id, _)| id).collect::<Vec<_>>() {
                self.ledger_mut().remove_step(id);
            }
        }
        self.prune_spaces(|_, is_handler| is_handler);
    }

    /// Drops the key spaces that belong to a scope but to no step, unless they stay. `stays` gets the scope, and
    /// whether it is that of a handler.
    pub(super) fn prune_spaces(&mut self, stays: impl Fn(HeapId, bool) -> bool) {
        let ledger = &mut self.changes.table.ledger;
        for id in ledger.spaces.ids(KeySpace::UNCHECKED, Tag::SET) {
            let Some(scope) = ledger.spaces[id].scope else {
                continue;
            };
            let is_handler = self.machine.node(scope).word == scope::HANDLER;
            if !is_handler && ledger.belongs_to_step(scope) {
                ledger.spaces.cache_mut(id).has_step.0 = true;
            } else if !stays(scope, is_handler) {
                ledger.spaces.remove(id);
            }
        }
    }
}

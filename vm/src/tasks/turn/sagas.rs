//! The records behind `saga`, whose control flow is in the runtime's `tasks.ts`, and the reports of unresolved steps.
//!
//! A step that was undone needs a new key if it runs again. A step in doubt that was not undone must keep its key.
//! A stored `step` knows its undo (see `stored::steps`). Otherwise [`is_undone`] infers that from their targets.
//! Without evidence, a step keeps its key and is reported, because a new key could charge twice unnoticed.
//!
//! # Example
//!
//! ```js
//! await attempt(() => saga(async undo => {
//!   await call(Stock, { reserve: 1 })
//!   undo(() => call(Stock, { release: 1 }))
//!   await call(Bank, { charge: 5 }, { timeout: 1000 })
//!   undo(() => call(Bank, { refund: 5 }))
//! }), { retry: { attempts: 2 } })
//! ```
//!
//! 1. The reservation succeeds under key A. The saga counts one step for `Stock`.
//! 2. The charge times out under key B. The saga counts one step for `Bank`, and records it as a [`StepInDoubt`].
//! 3. The saga fails and runs its only undo, so it counts one undo for `Stock` and none for `Bank`.
//! 4. `end_saga` removes A from the attempt's key log. `Bank` has fewer undos than steps, so the charge does not count
//!    as undone: B stays in the log, and the charge is reported as unresolved.
//! 5. The second try reserves under a new key, and charges under B again. A definite reply to B clears the report.
//!
//! If the script registers the refund before the charge, step 3 also sends it. The charge then counts as undone and
//! gets a new key in the second try.

use super::Scheduler;
use super::keys::RequestKey;
use crate::protocol::{
    CallId, Note, StepKey, Target, Unresolved, UnresolvedKind, is_read, target_of,
};
use crate::tasks::table::{
    Call, KeyLog, LoggedKey, Records, Saga, SagaTarget, StepInDoubt, Tag, Try, Undo,
};
use js::codes;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::scope;
use js::machine::standard::Completion;

/// The number of steps in doubt that a saga remembers. Further ones are reported at once.
const IN_DOUBT_MAX: usize = 1000;

/// The reason for a step in doubt whose request is known to have succeeded.
pub(super) const UNREAD: &str = "lost a race, and its reply was not read";

/// The number of targets whose messages a saga counts. A step in doubt to a further target never counts as undone.
const TARGETS_MAX: usize = 1000;

/// Returns whether the undos of a saga cover a step in doubt: its target has received an undo for every step, or the
/// undos for its target precede their steps and one directly precedes this step.
fn is_undone(saga: &Saga, step: &StepInDoubt) -> bool {
    saga.target(&step.target).is_some_and(|(_, target)| {
        target.undos >= target.steps || (target.has_leading_undo && step.follows_undo)
    })
}

fn count_step(saga: &mut Saga, name: &str, sequence: u64) {
    if let Some((id, _)) = saga.target(name) {
        let target = &mut saga.targets[id];
        target.steps = target.steps.saturating_add(1);
    } else if saga.targets.len() < TARGETS_MAX {
        saga.targets.push(SagaTarget {
            name: name.to_owned(),
            first_step: sequence,
            steps: 1,
            undos: 0,
            counts_running_undo: false,
            has_leading_undo: false,
        });
    }
}

fn count_undo(saga: &mut Saga, name: &str, is_new: bool) {
    let Some((id, _)) = saga.target(name) else {
        return;
    };
    let target = &mut saga.targets[id];
    if is_new && !std::mem::replace(&mut target.counts_running_undo, true) {
        target.undos = target.undos.saturating_add(1);
    }
    target.has_leading_undo |= saga.last_undo_call <= target.first_step;
    for step in &mut saga.in_doubt {
        step.follows_undo |= step.sequence == saga.last_undo_call && step.target == name;
    }
}

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn begin_saga(&mut self) -> Completion<'p> {
        let scope = self.new_scope(scope::PLAIN)?;
        self.changes.table.sagas.push(Saga {
            scope,
            undos: Records::default(),
            attempts: 0,
            targets: Records::default(),
            in_doubt: Vec::new(),
            undo_scope: None,
            last_undo: None,
            last_undo_call: 0,
        });
        Ok(Value::Node(scope))
    }

    /// Sagas are in the order of their scopes, unless a migration has renumbered those.
    fn find_saga(&self, scope: Option<HeapId>) -> Option<usize> {
        let sagas = &self.changes.table.sagas;
        let scope = scope?;
        let found = sagas.binary_search_by_key(&scope.index(), |saga| saga.scope.index());
        (found.ok()).or_else(|| sagas.iter().rposition(|saga| saga.scope == scope))
    }

    /// Returns the position of the innermost saga whose steps include a scope.
    pub(super) fn saga_of(&self, scope: Option<HeapId>) -> Option<usize> {
        let scopes = self.scopes_from(scope);
        let steps = scopes.take_while(|id| self.machine.node(*id).word != scope::UNDO);
        let sagas = self.records_of(steps, self.changes.table.sagas.iter(), |saga| {
            Some(saga.scope)
        });
        sagas.first().copied()
    }

    pub(super) fn add_undo(&mut self, scope: Value<'p>, function: Value<'p>) -> Result<(), Trap> {
        let Some(function) = function.as_node().filter(|_| function.is_function()) else {
            return Err(self.bad_argument(
                "undo",
                "a function, as in `undo(() => refund(id))`",
                &function,
            ));
        };
        let Some(at) = self.find_saga(scope.as_node()) else {
            return Err(self.machine.coded_error(
                codes::BAD_ARGUMENT,
                "`undo` was called after its saga had ended",
            ));
        };
        let attempts = self.attempts_around(self.machine.state.scope).into_iter();
        let mut attempts = attempts.map(|at| &self.changes.table.attempts[at]);
        let outermost = attempts.rfind(|attempt| {
            attempt.policy.is_some() && self.is_within(Some(attempt.scope), scope.as_node())
        });
        let undo = Undo {
            function,
            at: self.location(),
            registered_in: outermost.map_or(Try::default(), |attempt| attempt.current),
            next_call: self.changes.calls,
        };
        self.changes.table.sagas[at].undos.push(undo);
        self.note_undo(scope.as_node());
        Ok(())
    }

    /// Records a message for the saga whose step or undo sends it, before the message takes its sequence number.
    pub(super) fn note_saga_step(
        &mut self,
        to: &Target,
        message: &Data,
        key: Option<&RequestKey>,
    ) -> Result<(), Trap> {
        let (Target::Address(to), false) = (to, self.changes.table.sagas.is_empty()) else {
            return Ok(());
        };
        let scope = self.machine.state.scope;
        let target = to.to_string();
        if is_read(&target, message) {
            return Ok(());
        }
        let target = self.saga_target(&target_of(to, message)).unwrap_or(target);
        if !self.is_counted_by_saga(&target) {
            return Ok(());
        }
        let mut targets = 0;
        let mut in_doubt = 0;
        if let Some(at) = self.saga_of(scope)
            && !key.is_some_and(|key| key.repeats_step)
        {
            let saga = &mut self.changes.table.sagas[at];
            count_step(saga, &target, self.changes.calls);
            targets += saga.targets.len();
        }
        let scopes: Vec<HeapId> = self.scopes_from(scope).collect();
        let is_new = key.is_none_or(|key| key.hash.is_none() || !key.may_repeat);
        self.machine
            .spend_on_scan(3 * self.changes.table.sagas.len())?;
        for saga in &mut self.changes.table.sagas {
            if saga
                .undo_scope
                .is_some_and(|undos| self.machine.scan(scopes.len()) && scopes.contains(&undos))
            {
                count_undo(saga, &target, is_new);
                targets += saga.targets.len();
                in_doubt += saga.in_doubt.len();
            }
        }
        self.machine
            .spend((self.unless_indexed(targets) + in_doubt) as u64 / 8)
    }

    /// Returns the name under which sagas count the requests to a target. One that began under semantics version 4
    /// counts those to all hosts together.
    fn saga_target(&self, target: &str) -> Option<String> {
        let mut sagas = self.changes.table.sagas.iter();
        self.count_lookups(sagas.len() / 4);
        (self.has_ledger() && sagas.all(|saga| saga.target("Http").is_none()))
            .then(|| target.to_owned())
    }

    /// Lets a saga count the request of a bare undo, even if it has sent no step to that target.
    pub(super) fn note_bare_undo(&mut self, target: &str) {
        let mut sagas = self.changes.table.sagas.iter();
        let undoing = sagas.rposition(|saga| {
            saga.undo_scope.is_some() && self.is_within(self.machine.state.scope, saga.undo_scope)
        });
        if let Some(saga) = undoing.map(|at| &mut self.changes.table.sagas[at])
            && saga.target(target).is_none()
        {
            count_step(saga, target, self.changes.calls);
        }
    }

    /// Returns the entry of a key in the log of an attempt within a saga.
    fn logged_in_saga(&self, saga: usize, key: StepKey) -> impl Iterator<Item = &LoggedKey> {
        let table = &self.changes.table;
        let logs = table.key_logs.iter();
        logs.filter(move |log| self.saga_of(Some(log.scope)) == Some(saga))
            .filter_map(move |log| Some(log.find(key)?.1))
    }

    /// Returns whether the current saga has already sent a step with this key.
    pub(super) fn is_saga_step(&self, key: StepKey) -> bool {
        let Some(at) = self.saga_of(self.machine.state.scope) else {
            return false;
        };
        let table = &self.changes.table;
        let is_own = |call: &Call| {
            call.key() == Some(key) && self.saga_of(self.scope_of(call.promise)) == Some(at)
        };
        table.sagas[at]
            .in_doubt
            .iter()
            .any(|step| step.key == Some(key))
            || table.calls.iter().any(is_own)
            || self.logged_in_saga(at, key).next().is_some()
    }

    /// Passes the undos of a saga that has completed to the enclosing one.
    pub(super) fn merge_saga(&mut self, inner: Value<'p>, outer: Value<'p>) {
        let found = self
            .find_saga(inner.as_node())
            .zip(self.find_saga(outer.as_node()));
        if let Some((inner, outer)) = found {
            let undos = std::mem::take(&mut self.changes.table.sagas[inner].undos);
            self.machine.scan(8 * undos.len());
            self.changes.table.sagas[outer]
                .undos
                .extend(undos.iter().cloned());
        }
    }

    pub(super) fn begin_undos(&mut self, saga: Value<'p>) -> Completion<'p> {
        let scope = self.new_scope(scope::UNDO)?;
        if let Some(at) = self.find_saga(saga.as_node()) {
            let table = &mut self.changes.table;
            let is_first = table.sagas[at].undo_scope.replace(scope).is_none();
            table.key_logs.push(KeyLog::new(scope));
            self.changes.undoing_sagas += usize::from(is_first);
        }
        Ok(Value::Node(scope))
    }

    /// Each try of an attempt may have registered an undo for the same step. Those undos share their keys, as the
    /// tries did, so the step is undone once.
    pub(super) fn next_undo(&mut self, saga: Value<'p>) -> Value<'p> {
        let Some(at) = self.find_saga(saga.as_node()) else {
            return Value::Undefined;
        };
        let Saga {
            undo_scope,
            ref undos,
            ..
        } = self.changes.table.sagas[at];
        let next_scope = undo_scope.filter(|_| !undos.is_empty());
        self.end_span(undo_scope, None);
        if let Some(scope) = next_scope {
            self.begin_span(scope, || crate::spans::Operation::Undo(None));
        }
        let table = &mut self.changes.table;
        let saga = &mut table.sagas[at];
        let Some(undo) = saga.undos.pop() else {
            return Value::Undefined;
        };
        saga.last_undo = Some(undo.at);
        saga.last_undo_call = undo.next_call;
        for id in saga.targets.ids(SagaTarget::COUNTING, Tag::SET) {
            saga.targets[id].counts_running_undo = false;
        }
        for log in table
            .key_logs
            .iter_mut()
            .filter(|log| Some(log.scope) == saga.undo_scope)
        {
            log.current = undo.registered_in;
            if log.current == Try::default() {
                log.keys
                    .remove_tagged(LoggedKey::BY_TRY, Tag::of(0), |_| true);
            }
        }
        Value::Node(undo.function)
    }

    /// Reports a failed undo. No enclosing attempt is retried, because the step may still be in effect.
    pub(super) fn fail_undo(&mut self, saga: Value<'p>, error: Value<'p>) -> Result<(), Trap> {
        let found = self.find_saga(saga.as_node());
        self.end_span(
            found.and_then(|at| self.changes.table.sagas[at].undo_scope),
            Some(&error),
        );
        let at = found.and_then(|at| self.changes.table.sagas[at].last_undo.as_ref());
        let at = at
            .map(|at| at.line(self.setting.program))
            .unwrap_or_default();
        let error = self.machine.uncaught(&error);
        if self.setting.context.semantics.meters_copies() {
            self.machine.charge(error.message.len())?;
        }
        self.changes.notes.push(Note::Console(format!(
            "an undo failed: {}: {}",
            error.code, error.message
        )));
        self.report(Unresolved::new(
            UnresolvedKind::UndoFailed,
            at,
            format!("[{}] {}", error.code, error.message),
        ));
        for at in self.attempts_around(saga.as_node()) {
            self.changes.table.attempts[at].policy = None;
        }
        Ok(())
    }

    pub(super) fn end_saga(&mut self, scope: Value<'p>) -> Result<(), Trap> {
        let Some(at) = self.find_saga(scope.as_node()) else {
            return Ok(());
        };
        let saga = self.changes.table.sagas.remove(at);
        // This reads the saga's records, which the next line lets the pruning drop.
        self.end_saga_keys(&saga);
        self.release_records(Some(saga.scope));
        if saga.undo_scope.is_none() {
            return Ok(());
        }
        self.changes.undoing_sagas -= 1;
        self.changes
            .table
            .key_logs
            .retain(|log| Some(log.scope) != saga.undo_scope);
        self.release_records(saga.undo_scope);
        self.report_pending_undos(&saga);
        let has_undone = saga.last_undo.is_some();
        let steps = saga.in_doubt.iter();
        let (undone, open): (Vec<_>, Vec<_>) =
            steps.partition(|step| step.has_succeeded || is_undone(&saga, step));
        // A service may still be working on a call that was withdrawn, so its undo may have arrived first.
        let has_ledger = self.has_ledger();
        let overtaken = undone
            .iter()
            .filter(|step| has_ledger && !step.has_succeeded && step.reason != UNREAD);
        for step in open.iter().chain(overtaken) {
            self.report(step.unresolved(self.setting.program));
        }
        // Without an undo nothing was reversed, so a retry must find all its keys again.
        if has_undone {
            let has_key =
                |steps: &[&StepInDoubt], key| steps.iter().any(|step| step.key == Some(key));
            self.changes
                .table
                .doubts
                .retain(|doubt| !has_key(&undone, doubt.key));
            self.forget_undone_keys(&saga, |key| has_key(&open, key));
        }
        self.machine.spend(saga.in_doubt.len() as u64)
    }

    /// Removes the keys of a saga's steps and undos from the logs, unless they are still open.
    fn forget_undone_keys(&mut self, saga: &Saga, is_open: impl Fn(StepKey) -> bool) {
        let is_own = |id| id == saga.scope || Some(id) == saga.undo_scope;
        for at in 0..self.changes.table.key_logs.len() {
            let keys = &self.changes.table.key_logs[at].keys;
            let mut candidates =
                self.candidates_within(keys, LoggedKey::BY_SCOPE, Some(saga.scope));
            candidates.extend(self.candidates_within(keys, LoggedKey::BY_SCOPE, saga.undo_scope));
            candidates.sort_by_key(|(id, _)| *id);
            candidates.dedup_by_key(|(id, _)| *id);
            candidates.retain(|(_, logged)| {
                self.scopes_from(Some(logged.scope)).any(is_own)
                    && !is_open(logged.key)
                    && !self.is_decided_by_steps(logged.key)
            });
            for id in candidates.into_iter().map(|(id, _)| id).collect::<Vec<_>>() {
                self.changes.table.key_logs[at].keys.remove(id);
            }
        }
    }

    pub(super) fn report_pending_undos(&mut self, saga: &Saga) {
        let undos = saga.undos.latest().map(|undo| {
            let detail = "the run ended before the undo".to_owned();
            Unresolved::new(
                UnresolvedKind::NotUndone,
                undo.at.line(self.setting.program),
                detail,
            )
        });
        for entry in Unresolved::summary(undos) {
            self.report(entry);
        }
    }

    /// Records that a call has ended without a definite reply. Outside a saga, only a cancelled run reports it.
    pub(super) fn report_in_doubt(&mut self, call: &Call, reason: &str) {
        let sent = self.request_of(call);
        if sent.is_some() && self.reports_from_ledger() || self.rules().records_steps() {
            return;
        }
        let target = sent.and_then(|sent| self.saga_target(&sent.target));
        let saga = self.saga_of(self.scope_of(call.promise));
        let is_ending = self.changes.table.ending.is_some();
        let has_succeeded = saga.zip(call.key()).is_some_and(|(at, key)| {
            self.logged_in_saga(at, key)
                .any(|logged| logged.has_succeeded)
        });
        let is_known = |step: &StepInDoubt| step.key.is_some() && step.key == call.key();
        match saga.map(|at| &mut self.changes.table.sagas[at].in_doubt) {
            Some(steps) if steps.iter().any(is_known) => {}
            Some(steps) if steps.len() < IN_DOUBT_MAX => {
                steps.push(StepInDoubt {
                    sequence: CallId::sequence(call.number),
                    target: target.unwrap_or_else(|| call.target_name()),
                    key: call.key(),
                    at: call.at.clone(),
                    reason: reason.to_owned(),
                    follows_undo: false,
                    has_succeeded,
                });
            }
            None if !is_ending => {}
            _ => self.report(call.unresolved(self.setting.program, reason)),
        }
    }

    /// Forgets the reports about a request that now has a definite reply.
    pub(super) fn resolve_step(&mut self, key: StepKey, has_succeeded: bool) {
        self.count_lookups(self.changes.table.key_logs.len() / 4);
        for log in self
            .changes
            .table
            .key_logs
            .iter_mut()
            .filter(|_| has_succeeded)
        {
            if let Some((id, _)) = log.find(key) {
                log.keys[id].has_succeeded = true;
            }
        }
        for saga in &mut self.changes.table.sagas {
            saga.in_doubt.retain(|step| step.key != Some(key));
        }
        if self.unresolved().iter().any(|entry| entry.key == Some(key)) {
            self.unresolved_mut().retain(|entry| entry.key != Some(key));
        }
    }

    pub(super) fn report(&mut self, entry: Unresolved) {
        self.changes.notes.push(Note::Unresolved(entry.to_string()));
        entry.add_to(self.unresolved_mut());
    }

    pub(super) fn unresolved(&self) -> &[Unresolved] {
        let stored = self
            .setting
            .core
            .sagas
            .as_ref()
            .map(|sagas| &sagas.unresolved);
        self.changes
            .unresolved
            .as_ref()
            .or(stored)
            .map_or(&[], Vec::as_slice)
    }

    fn unresolved_mut(&mut self) -> &mut Vec<Unresolved> {
        let stored = self.setting.core.sagas.iter();
        self.changes
            .unresolved
            .get_or_insert_with(|| stored.flat_map(|sagas| sagas.unresolved.clone()).collect())
    }
}

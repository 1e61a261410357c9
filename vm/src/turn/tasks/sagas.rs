//! The records behind `saga`, whose control flow is in the runtime's `tasks.ts`, and the reports of unresolved steps.
//!
//! A step that was undone needs a new key if it runs again. A step in doubt that was not undone must keep its key. The
//! script does not say which undo belongs to which step, so a step in doubt counts as undone if an undo was registered
//! after it, if an undo sent a message to the same target, or if the saga registers its undos before its steps.

use super::Scheduler;
use crate::codes;
use crate::data::value::{NodeId, Value};
use crate::error::Trap;
use crate::image::layout::scope;
use crate::machine::standard::Completion;
use crate::turn::Note;
use crate::worker::tasks::table::{Call, KeyLog, Saga, StepInDoubt, Try, Undo};
use crate::worker::{CallId, StepKey, Target, Unresolved, UnresolvedKind};

/// The number of steps in doubt that a saga remembers. Further ones are reported at once.
const IN_DOUBT_MAX: usize = 1000;

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn begin_saga(&mut self) -> Completion<'p> {
        let scope = self.new_scope(scope::PLAIN)?;
        self.changes.table.sagas.push(Saga {
            scope,
            undos: Vec::new(),
            attempts: 0,
            covered_calls: None,
            in_doubt: Vec::new(),
            undo_scope: None,
            last_undo: None,
        });
        Ok(Value::Node(scope))
    }

    fn find_saga(&self, scope: Option<NodeId>) -> Option<usize> {
        self.changes
            .table
            .sagas
            .iter()
            .rposition(|saga| Some(saga.scope) == scope)
    }

    /// Returns the position of the innermost saga whose steps include a scope.
    pub(super) fn saga_of(&self, scope: Option<NodeId>) -> Option<usize> {
        let scopes = self.scopes_from(scope);
        let mut steps = scopes.take_while(|id| self.machine.node(*id).word != scope::UNDO);
        steps.find_map(|id| self.find_saga(Some(id)))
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
        };
        let saga = &mut self.changes.table.sagas[at];
        saga.undos.push(undo);
        saga.covered_calls = Some(
            saga.covered_calls
                .map_or(u64::MAX, |covered| covered.max(self.changes.calls)),
        );
        Ok(())
    }

    /// Records a message for the saga whose step or undo sends it.
    pub(super) fn note_saga_step(&mut self, to: &Target) {
        let (Target::Address(to), false) = (to, self.changes.table.sagas.is_empty()) else {
            return;
        };
        let scope = self.machine.state.scope;
        if let Some(at) = self.saga_of(scope) {
            self.changes.table.sagas[at].covered_calls.get_or_insert(0);
        }
        let (scopes, target): (Vec<NodeId>, _) =
            (self.scopes_from(scope).collect(), to.to_string());
        let sagas = self.changes.table.sagas.iter_mut();
        let undoing =
            sagas.filter(|saga| saga.undo_scope.is_some_and(|undos| scopes.contains(&undos)));
        for step in undoing.flat_map(|saga| &mut saga.in_doubt) {
            // All HTTP servers share one target, so it says nothing about the step.
            step.is_undone |= step.target == target && target != "Http";
        }
    }

    pub(super) fn begin_undos(&mut self, saga: Value<'p>) -> Completion<'p> {
        let scope = self.new_scope(scope::UNDO)?;
        if let Some(at) = self.find_saga(saga.as_node()) {
            let table = &mut self.changes.table;
            table.sagas[at].undo_scope = Some(scope);
            table.key_logs.push(KeyLog {
                scope,
                current: Try::default(),
                keys: Vec::new(),
            });
        }
        Ok(Value::Node(scope))
    }

    /// Each try of an attempt may have registered an undo for the same step. Those undos share their keys, as the
    /// tries did, so the step is undone once.
    pub(super) fn next_undo(&mut self, saga: Value<'p>) -> Value<'p> {
        let Some(at) = self.find_saga(saga.as_node()) else {
            return Value::Undefined;
        };
        let table = &mut self.changes.table;
        let saga = &mut table.sagas[at];
        let Some(undo) = saga.undos.pop() else {
            return Value::Undefined;
        };
        saga.last_undo = Some(undo.at);
        for log in table
            .key_logs
            .iter_mut()
            .filter(|log| Some(log.scope) == saga.undo_scope)
        {
            log.current = undo.registered_in;
            if log.current == Try::default() {
                log.keys.retain(|logged| logged.last_use != Try::default());
            }
        }
        Value::Node(undo.function)
    }

    /// Reports a failed undo. No enclosing attempt is retried, because the step may still be in effect.
    pub(super) fn fail_undo(&mut self, saga: Value<'p>, error: Value<'p>) -> Result<(), Trap> {
        let found = self.find_saga(saga.as_node());
        let at = found.and_then(|at| self.changes.table.sagas[at].last_undo.as_ref());
        let at = at
            .map(|at| at.line(self.setting.program))
            .unwrap_or_default();
        let error = self.machine.uncaught(&error);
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
        if saga.undo_scope.is_none() {
            return Ok(());
        }
        self.changes
            .table
            .key_logs
            .retain(|log| Some(log.scope) != saga.undo_scope);
        self.report_pending_undos(&saga);
        let has_undone = saga.last_undo.is_some();
        let is_undone = |step: &&StepInDoubt| {
            has_undone && (step.is_undone || Some(step.sequence) < saga.covered_calls)
        };
        let (undone, open): (Vec<_>, Vec<_>) = saga.in_doubt.iter().partition(is_undone);
        for step in &open {
            let detail = format!("the call to {} {}", step.target, step.reason);
            let entry = Unresolved::new(
                UnresolvedKind::OpenCall,
                step.at.line(self.setting.program),
                detail,
            );
            self.report(Unresolved {
                key: step.key,
                ..entry
            });
        }
        if has_undone {
            let has_key =
                |steps: &[&StepInDoubt], key| steps.iter().any(|step| step.key == Some(key));
            self.changes
                .table
                .doubts
                .retain(|doubt| !has_key(&undone, doubt.key));
            let mut logs = std::mem::take(&mut self.changes.table.key_logs);
            for log in &mut logs {
                log.keys.retain(|logged| {
                    let is_own = |id| id == saga.scope || Some(id) == saga.undo_scope;
                    !self.scopes_from(Some(logged.scope)).any(is_own) || has_key(&open, logged.key)
                });
            }
            self.changes.table.key_logs = logs;
        }
        self.machine.spend(saga.in_doubt.len() as u64)
    }

    pub(super) fn report_pending_undos(&mut self, saga: &Saga) {
        let undos = saga.undos.iter().rev().map(|undo| {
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
        let saga = self.saga_of(self.scope_of(call.promise));
        let is_ending = self.changes.table.ending.is_some();
        match saga.map(|at| &mut self.changes.table.sagas[at].in_doubt) {
            Some(steps) if steps.len() < IN_DOUBT_MAX => {
                steps.retain(|step| step.key.is_none() || step.key != call.key());
                steps.push(StepInDoubt {
                    sequence: CallId::sequence(call.number),
                    target: call.target_name(),
                    key: call.key(),
                    at: call.at.clone(),
                    reason: reason.to_owned(),
                    is_undone: false,
                });
            }
            None if !is_ending => {}
            _ => self.report(call.unresolved(self.setting.program, reason)),
        }
    }

    /// Forgets the reports about a request that now has a definite reply.
    pub(super) fn resolve_step(&mut self, key: StepKey) {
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
            .worker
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
        let stored = self.setting.worker.sagas.iter();
        self.changes
            .unresolved
            .get_or_insert_with(|| stored.flat_map(|sagas| sagas.unresolved.clone()).collect())
    }
}

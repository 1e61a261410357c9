//! Undos in edition 2, where a key is renewed exactly when the undo of its own step has succeeded.
//!
//! A bare `undo` belongs to no step. The requests that it may have reversed are marked, and repeating one of them
//! suspends the run.

use std::collections::BTreeSet;

use crate::protocol::{Cause, KeyOrigin, Renewal, StepKey, explicit_key, step_hash};
use crate::tasks::table::{KeySpace, RecordId, RequestOutcome, Saga, SentRequest, StepRecord};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::searches::LOOKUP_STEPS;
use js::codes;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::scope;
use js::image::{Intrinsic, Slot};
use js::limits::WAITS_MAX;
use js::machine::standard::Completion;

impl<'p> Scheduler<'_, 'p> {
    /// Registers the undo of a step with the innermost saga.
    pub(crate) fn add_step_undo(
        &mut self,
        step: Value<'p>,
        function: Value<'p>,
    ) -> Result<(), Trap> {
        let Some((at, saga)) = self.find_step(step).zip(self.saga_of(step.as_node())) else {
            return Ok(());
        };
        self.add_undo(Value::Node(self.changes.table.sagas[saga].scope), function)?;
        self.ledger_mut().steps[at].undo = function.as_node();
        // Unlike a bare undo, it is never registered twice for one step, so it shares its keys with no other.
        let undos = &mut self.changes.table.sagas[saga].undos;
        if let Some(id) = undos.last_id() {
            undos[id].registered_in = Default::default();
        }
        Ok(())
    }

    /// Makes the steps between the current scope and a saga run again in a retry, to register their undos again.
    pub(crate) fn note_undo(&mut self, saga: Option<HeapId>) {
        for at in self
            .steps_around(self.machine.state.scope)
            .collect::<Vec<_>>()
        {
            let is_inside = self.is_within(Some(self.ledger().steps[at].scope), saga);
            self.ledger_mut().steps[at].must_rerun |= is_inside;
        }
    }

    /// Returns the scope in which a step's undo runs and the step's result, or `undefined` if the step had no effect.
    pub(crate) fn begin_step_undo(&mut self, step: Value<'p>) -> Completion<'p> {
        let Some(at) = self.find_step(step) else {
            self.discard_span(self.machine.state.scope);
            return Ok(Value::Undefined);
        };
        let StepRecord {
            result,
            has_effect,
            first_key,
            ..
        } = self.ledger().steps[at];
        let mut requests = self.requests_near(step.as_node());
        let is_in_doubt =
            requests.any(|sent| sent.is_in_doubt() && self.undoing_step(sent.scope) == Some(at));
        drop(requests);
        if result.is_none() && !has_effect && !is_in_doubt {
            self.report_partial_call(at);
            self.discard_span(self.machine.state.scope);
            return Ok(Value::Undefined);
        }
        self.name_undo_span(|scheduler| scheduler.ledger().steps[at].name.to_string());
        let scope = self.new_scope(scope::PLAIN)?;
        // One charge has one refund, whatever leads to it.
        let cause = first_key.map(|key| Cause::new(step_hash(b"undo", &[&key.0])));
        let ledger = self.ledger_mut();
        ledger
            .spaces
            .extend(cause.map(|cause| KeySpace::new(Some(scope), cause)));
        ledger.set_undo_scope(at, Some(scope));
        let result = result.map_or(Value::Undefined, |result| self.machine.field(result, 0));
        let fields = [("scope", Value::Node(scope)), ("result", result)];
        self.machine.object_of(fields).map(Value::Node)
    }

    /// Renews the keys of a step whose undo has succeeded, and those of the undo.
    pub(crate) fn end_step_undo(&mut self, step: Value<'p>) -> Result<(), Trap> {
        let Some(at) = self.find_step(step) else {
            return Ok(());
        };
        let StepRecord {
            scope, undo_scope, ..
        } = self.ledger().steps[at];
        self.check_undo_replies(at)?;
        for scope in undo_scope.into_iter().chain([scope]) {
            self.renew_within(scope);
        }
        let ledger = self.ledger();
        let searched = self.unless_indexed(ledger.requests.len() + ledger.steps.len());
        self.machine.spend(searched as u64 / 16)
    }

    /// Throws if all HTTP requests of a step's undo have got an error status.
    fn check_undo_replies(&mut self, at: RecordId) -> Result<(), Trap> {
        let step = &self.ledger().steps[at];
        if step.is_undo_refused != Some(true) {
            return Ok(());
        }
        let message = format!("no request of the undo of \"{}\" has succeeded", step.name);
        let error = self.coded(codes::SERVICE_REFUSED.code, &message);
        Err(self.machine.throw(Value::Node(error)))
    }

    pub(crate) fn check_running_undo(&mut self) -> Result<(), Trap> {
        let step = self.step_undone_in(self.machine.state.scope);
        step.map_or(Ok(()), |at| self.check_undo_replies(at))
    }

    /// If the current scope is a try of a step's undo, makes its `result` reject when its requests were refused.
    ///
    /// This is not in `steps.ts`, because stored programs keep their copy of that file.
    pub(crate) fn check_after_undo_try(&mut self, result: Value<'p>) -> Completion<'p> {
        if !self.machine.semantics.retries_refused_undos() {
            return Ok(result);
        }
        // The scopes are those of the try, of its attempt and of the undo.
        let undo_scope = self.scopes_from(self.machine.state.scope).nth(2);
        let attempt = self.scopes_from(self.machine.state.scope).nth(1);
        let last = self
            .changes
            .table
            .attempts
            .iter()
            .rfind(|it| Some(it.scope) == attempt);
        let step = last.and_then(|_| self.undone_step());
        if !step.is_some_and(|step| step.has_retry && step.undo_scope == undo_scope) {
            return Ok(result);
        }
        let machine = &mut *self.machine;
        let constructor = Value::Node(Intrinsic::Promise.id());
        let tried = machine.promise_of(&constructor, result)?;
        let check = machine.new_native("#api", [Slot::from("checkStepUndo")])?;
        let checked = machine.capability(&constructor)?;
        machine.then(tried, [check, Value::Undefined], Some(&checked))?;
        Ok(Value::Node(checked.promise))
    }

    /// Notes whether an undo has had an effect, because `fetch` does not throw on an error status.
    pub(crate) fn note_undo_reply(&mut self, sent: &SentRequest, reply: &Data) {
        let mut scopes = self.scopes_from(sent.scope);
        if sent.is_read
            || matches!(reply, Data::Error(_))
            || !scopes.any(|id| self.machine.node(id).word == scope::UNDO)
        {
            return;
        }
        drop(scopes);
        let is_gone = matches!(reply.property("status"), Some(Data::Number(404.0 | 410.0)));
        if let Some(at) = self.step_undone_in(sent.scope) {
            let is_refused = self.ledger_mut().steps[at]
                .is_undo_refused
                .get_or_insert(true);
            *is_refused &= sent.outcome != RequestOutcome::Succeeded && !is_gone;
        }
    }

    fn renew_within(&mut self, scope: HeapId) {
        let keys = self.keys_within(Some(scope));
        let ledger = self.ledger();
        let requests = ledger.requests_with_keys(&keys).into_iter();
        let mut explicit: BTreeSet<StepKey> = requests
            .flat_map(|id| ledger.requests[id].own_keys())
            .collect();
        let undone = self.steps_near(scope).filter(|(_, step)| {
            step.scope.index() >= scope.index() && self.is_within(Some(step.scope), Some(scope))
        });
        for id in undone.map(|(id, _)| id).collect::<Vec<_>>() {
            explicit.extend(self.ledger_mut().remove_step(id).explicit);
        }
        explicit
            .into_iter()
            .for_each(|key| self.renewal(key).renew());
        self.forget_keys(&keys);
        self.changes.must_prune = true;
    }

    /// Settles the records of a saga that has completed or has run its undos.
    pub(crate) fn close_saga(&mut self, saga: &Saga) {
        if let Some(undo_scope) = saga.undo_scope {
            let keys = self.keys_within(Some(saga.scope));
            // A late reply needs no report if its target has received a bare undo for each request.
            self.update_requests(
                &keys,
                |sent| sent.is_missed,
                |sent| {
                    let target = saga.target(&sent.target);
                    sent.is_missed = target.is_none_or(|(_, target)| target.undos < target.steps);
                },
            );
            self.report_unknown(&keys);
            if saga.targets.iter().any(|target| target.undos > 0) {
                self.mark_maybe_undone(saga.scope);
            }
            self.renew_within(undo_scope);
        }
        let closed = self.steps_near(saga.scope).filter(|(_, step)| {
            // The undos of an inner saga that is still open stay.
            let open = self.saga_of(Some(step.scope));
            let open = open.map(|at| self.changes.table.sagas[at].scope.index());
            open < Some(saga.scope.index())
                && self.is_within(Some(step.scope), Some(saga.scope))
                && step.undo.or(step.undo_scope).is_some()
        });
        for id in closed.map(|(id, _)| id).collect::<Vec<_>>() {
            self.ledger_mut().steps[id].undo = None;
            self.ledger_mut().set_undo_scope(id, None);
        }
    }

    fn mark_maybe_undone(&mut self, saga: HeapId) {
        let is_covered = |scope| {
            self.is_within(scope, Some(saga))
                && self
                    .undoing_step(scope)
                    .is_none_or(|at| self.ledger().steps[at].scope.index() < saga.index())
        };
        let requests = self.requests_near(Some(saga));
        let requests = requests.filter(|sent| sent.may_have_effect() && is_covered(sent.scope));
        let keys: BTreeSet<StepKey> = requests.map(|sent| sent.key).collect();
        let steps = self
            .steps_near(saga)
            .filter(|(_, step)| is_covered(Some(step.scope)));
        let mut explicit = Vec::new();
        for id in steps.map(|(id, _)| id).collect::<Vec<_>>() {
            let step = &mut self.ledger_mut().steps[id];
            step.must_rerun = true;
            explicit.extend(step.explicit);
        }
        self.update_requests(
            &keys,
            |_| true,
            |sent| {
                sent.may_be_undone = true;
                explicit.extend(sent.explicit);
            },
        );
        for key in explicit {
            self.renewal(key).is_ambiguous = true;
        }
    }

    pub(crate) fn maybe_undone_error(&self) -> Trap {
        Trap::fatal(
            codes::AMBIGUOUS_KEY,
            "this request repeats one of a saga that has run a bare `undo`, which may or may not have reversed it; \
             make each call of the saga a `step`, and pass each undo to its step",
        )
    }

    /// Returns the key for a `key` option. In edition 2, a generated instance is identified by its cause, because its
    /// address changes when it is started again.
    pub(crate) fn explicit_key(&self, name: &str, may_be_undone: bool) -> StepKey {
        let core = self.setting.core;
        let address = &core.identity.address;
        let is_generated = address.key.as_ref().is_some_and(|key| key.starts_with('~'));
        match core
            .cause
            .filter(|_| is_generated && core.keys_follow_cause)
        {
            Some(cause) => {
                let generation = if may_be_undone {
                    cause.generation.max(1)
                } else {
                    1
                };
                let parts: [&[u8]; 3] = [&cause.id, &generation.to_le_bytes(), name.as_bytes()];
                StepKey(step_hash(b"own", &parts))
            }
            None => explicit_key(address, name),
        }
    }

    /// Returns the key that an explicit one has after its renewals.
    pub(crate) fn renewed_key(
        &mut self,
        key: StepKey,
        has_undo: bool,
    ) -> Result<(StepKey, KeyOrigin), Trap> {
        let is_in_step = self.current_step().is_some();
        if self.find_renewal(key).is_none() {
            return Ok((key, KeyOrigin::Explicit));
        }
        let renewal = self.renewal(key);
        if renewal.is_ambiguous && has_undo {
            renewal.renew();
        }
        let Renewal {
            count,
            is_ambiguous,
            ..
        } = *renewal;
        let renewed = match count {
            0 => (key, KeyOrigin::Explicit),
            count => (
                StepKey(step_hash(b"renewed", &[&key.0, &count.to_le_bytes()])),
                KeyOrigin::Renewed,
            ),
        };
        let earlier = self.ledger().request_with_key(renewed.0);
        let is_fixed = is_in_step && earlier.is_some_and(|sent| sent.fingerprint.path == 0);
        if is_ambiguous && !is_fixed {
            return Err(self.maybe_undone_error());
        }
        self.renewal(key).is_ambiguous = false;
        Ok(renewed)
    }

    pub(crate) fn find_renewal(&self, key: StepKey) -> Option<&Renewal> {
        self.count_renewals();
        let renewals = self.changes.renewals.as_ref()?;
        renewals.iter().find(|renewal| renewal.key == key)
    }

    /// Charges for a search of the renewals, whose number is at most [`WAITS_MAX`].
    fn count_renewals(&self) {
        let count = self.changes.renewals.as_ref().map_or(0, |all| all.len());
        self.count_lookups(count / (2 * LOOKUP_STEPS));
    }

    fn renewal(&mut self, key: StepKey) -> &mut Renewal {
        self.count_renewals();
        let renewals = std::sync::Arc::make_mut(self.changes.renewals.get_or_insert_default());
        let found = renewals.iter().position(|renewal| renewal.key == key);
        let at = found.unwrap_or_else(|| {
            if renewals.len() >= WAITS_MAX {
                renewals.remove(0);
            }
            renewals.push(Renewal {
                key,
                count: 0,
                is_ambiguous: false,
            });
            renewals.len() - 1
        });
        &mut renewals[at]
    }

    /// Returns the innermost step around a scope that has an undo.
    pub(crate) fn undoing_step(&self, scope: Option<HeapId>) -> Option<RecordId> {
        let mut steps = self.steps_around(scope);
        steps.find(|at| self.ledger().steps[*at].undo.is_some())
    }

    /// Returns the step whose undo is running in the current scope.
    pub(crate) fn undone_step(&self) -> Option<&StepRecord> {
        Some(&self.ledger().steps[self.step_undone_in(self.machine.state.scope)?])
    }

    pub(crate) fn has_own_undo(&self) -> bool {
        self.undoing_step(self.machine.state.scope).is_some()
    }

    /// Returns whether the current scope is an undo, or its requests may have one.
    pub(crate) fn may_be_undone(&self) -> bool {
        let mut scopes = self.scopes_from(self.machine.state.scope);
        self.has_own_undo()
            || (self.current_step().is_none() && scopes.any(|id| self.is_saga_or_undo(id)))
    }

    pub(crate) fn is_saga_or_undo(&self, scope: HeapId) -> bool {
        let mut sagas = self.changes.table.sagas.iter();
        self.machine.scan(sagas.len());
        sagas.any(|saga| saga.scope == scope || saga.undo_scope == Some(scope))
    }
}

impl Renewal {
    fn renew(&mut self) {
        (self.count, self.is_ambiguous) = (self.count.wrapping_add(1), false);
    }
}

//! The records behind `step` in edition 2, whose control flow is in the runtime's `steps.ts`.
//!
//! Every execution of `step` has its own scope and record. If it turns out to repeat an execution of an earlier try,
//! it replaces that one, so a step is undone at most once however often it was tried.

mod inputs;
mod matching;
mod partial;
mod undos;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::protocol::{CallContext, Cause, KeyOrigin};
use crate::spans::Operation;
use crate::tasks::table::{KeySpace, RecordId, RequestOutcome, SentRequest, StepRecord, Tag, Undo};
use crate::tasks::turn::Scheduler;
use js::codes;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::{scope, wait};
use js::machine::standard::Completion;

/// The maximum length of a step's name, in UTF-16 code units.
const NAME_LENGTH_MAX: usize = 200;

/// The delay beyond which a timer was held back, and is not merely late.
const OVERDUE_MS: f64 = 1000.0;

impl<'p> Scheduler<'_, 'p> {
    /// Validates the arguments of `step`, and returns the scope of this execution.
    pub(in crate::tasks::turn) fn begin_step(
        &mut self,
        name: Value<'p>,
        body: Value<'p>,
        options: Value<'p>,
    ) -> Completion<'p> {
        let text = name.as_text();
        let Some(name) = text.filter(|name| (1..=NAME_LENGTH_MAX).contains(&name.len())) else {
            let expected = format!("a name of 1 to {NAME_LENGTH_MAX} characters");
            return Err(self.bad_argument("step", &expected, &name));
        };
        let name = name.to_string_lossy();
        let Some(body) = body.as_node().filter(|_| body.is_function()) else {
            let expected = "a function, as in `step(\"charge\", () => bank.charge(id))`";
            return Err(self.bad_argument("step", expected, &body));
        };
        let options = self.options("step", options, &["undo", "retry", "timeout", "key"])?;
        self.duration_option(&options, "timeout")?;
        let has_retry = self.retry(&options)?.0.is_some();
        let undo = options.get("undo");
        undo.map_or(Ok(()), |undo| self.check_undo(&name, &undo))?;
        if options.find("key").is_some_and(|key| key.is_undefined()) {
            return Err(self.bad_option("key", "a string or an integer", &Value::Undefined));
        }
        // The name is part of a key, so that several steps can use the id of one order.
        let key = self
            .key_option(&options)?
            .map(|key| format!("{name}\0{key}"));
        let explicit = key
            .as_ref()
            .map(|key| self.explicit_key(key, undo.is_some() || self.has_own_undo()));
        let outer = self.current_step().map_or(0, |step| step.path);
        let scope = self.new_scope(scope::PLAIN)?;
        if let Some(explicit) = explicit {
            let cause = Cause::new(self.renewed_key(explicit, undo.is_some())?.0.0);
            self.ledger_mut()
                .spaces
                .push(KeySpace::new(Some(scope), cause));
        }
        let path = xxh3_64_with_seed(key.as_ref().unwrap_or(&name).as_bytes(), outer);
        let mut step = StepRecord {
            explicit,
            has_retry,
            ..StepRecord::new(scope, &name, path)
        };
        if self.is_retried(Some(scope)) {
            let inputs = self.capture_inputs(body)?;
            (step.inputs, step.state) = (Some(inputs), self.hash_of_inputs(inputs)?);
            step.caller_state = self.hash_of_callers()?;
        }
        self.ledger_mut().steps.push(step);
        self.begin_span(scope, || Operation::Step(name));
        Ok(Value::Node(scope))
    }

    fn check_undo(&mut self, name: &str, undo: &Value<'p>) -> Result<(), Trap> {
        if !undo.is_function() {
            return Err(self.bad_option("undo", "a function", undo));
        }
        if self.saga_of(self.machine.state.scope).is_some() {
            return Ok(());
        }
        let message = format!(
            "the step \"{name}\" has an `undo`, but no saga would run it; wrap the steps in `saga(async () => …)`"
        );
        Err(self.machine.coded_error(codes::OUTSIDE_BLOCK, message))
    }

    /// Continues the execution of an earlier try, if there is one. Returns its result in an array if it completed.
    pub(in crate::tasks::turn) fn resume_step(&mut self, scope: Value<'p>) -> Completion<'p> {
        let Some(new) = self.find_step(scope) else {
            return Ok(Value::Undefined);
        };
        let Some(old) = self.earlier_execution(new)? else {
            return Ok(Value::Undefined);
        };
        let earlier = self.ledger().steps[old].clone();
        // The failed try may have modified the result.
        let is_intact = self.hash_of(earlier.result.into())? == earlier.result_hash;
        let result = earlier.result.filter(|_| is_intact && !earlier.must_rerun);
        self.ledger_mut().steps[new].has_outputs = earlier.has_outputs;
        if result.is_some() {
            self.check_position(old, new)?;
            self.discard_span(scope.as_node());
            // Its requests count as repeated, so that no equal request of this try takes their keys.
            let keys = self.keys_within(Some(earlier.scope));
            let (logs, mut repeated) = (self.open_key_logs(), Vec::new());
            self.update_requests(
                &keys,
                |_| true,
                |sent| {
                    (sent.scope, sent.is_bypassed) = (scope.as_node(), false);
                    repeated.push((sent.fingerprint.exact, sent.key));
                },
            );
            for (hash, key) in repeated {
                self.log_key(&logs, hash, key)?;
            }
        }
        self.replace_step(old, new);
        Ok(result.map_or(Value::Undefined, Value::Node))
    }

    /// Makes one execution answer for the requests and the undo of another execution of the same step.
    pub(in crate::tasks::turn) fn replace_step(&mut self, old: RecordId, new: RecordId) {
        let steps = &self.ledger().steps;
        if steps[old].path != steps[new].path || steps[old].is_running {
            return;
        }
        let own = self.requests_near(Some(steps[old].scope));
        let own = own.filter(|sent| self.step_of(sent.scope) == Some(old));
        let keys = own.map(|sent| sent.key).collect();
        let scope = Some(steps[new].scope);
        self.update_requests(&keys, |_| true, |sent| sent.scope = scope);
        self.count_lookups(8 + self.changes.table.sagas.len() / 4);
        let table = &mut self.changes.table;
        let earlier = table.ledger.remove_step(old);
        let step = &mut table.ledger.steps[new];
        step.has_effect |= earlier.has_effect;
        if step.clock.turn.is_none() {
            (step.clock.time_ms, step.clock.is_pinned) =
                (earlier.clock.time_ms, earlier.clock.is_pinned);
        }
        step.first_key = earlier.first_key.or(step.first_key);
        (step.seed, step.result) = (step.seed.or(earlier.seed), earlier.result);
        let ledger = &mut table.ledger;
        // The counts of a step with `key` continue, because its repeated requests are not counted again.
        let [earlier_space, own_space] =
            [Some(earlier.scope), scope].map(|scope| Some(ledger.spaces_of(scope).next()?.0));
        if let Some(id) = earlier_space {
            let counts = ledger.spaces.remove(id).counts;
            if let Some(own) = own_space {
                ledger.spaces[own].counts = counts;
            }
        }
        for saga in table.sagas.iter_mut().filter(|_| earlier.undo.is_some()) {
            saga.undos
                .remove_tagged(Undo::BY_FUNCTION, Tag::of_node(earlier.undo), |_| true);
        }
    }

    /// Ends an execution. `result` is an array that holds the result, or `undefined` after an error.
    pub(in crate::tasks::turn) fn end_step(
        &mut self,
        scope: Value<'p>,
        result: Value<'p>,
    ) -> Result<(), Trap> {
        let thrown = result.is_undefined().then(|| self.machine.last_thrown());
        let found = self.find_step(scope);
        if let Some((at, thrown)) = found.zip(thrown.as_ref()) {
            self.report_left_out_step(scope.as_node(), thrown, &self.ledger().steps[at].name);
        }
        self.end_span(scope.as_node(), thrown.as_ref());
        let Some(at) = found else {
            return Ok(());
        };
        let step = &mut self.ledger_mut().steps[at];
        step.is_running = false;
        step.result = result.as_node().or(step.result);
        let StepRecord {
            scope,
            inputs,
            explicit,
            ..
        } = *step;
        match inputs {
            Some(inputs) => {
                self.ignore_assigned_inputs(inputs);
                let (state, result_hash) =
                    (self.hash_of_inputs(inputs)?, self.hash_of(result.into())?);
                let step = &mut self.ledger_mut().steps[at];
                step.has_outputs |= step.state != state;
                (step.state, step.result_hash) = (state, result_hash);
            }
            None if result.is_undefined() => self.report_unknown(&self.keys_within(Some(scope))),
            None => {}
        }
        if !self.is_step_needed(&self.ledger().steps[at]) {
            self.ledger_mut().remove_step(at);
        }
        if inputs.is_none() && explicit.is_some() {
            let spaces = &mut self.ledger_mut().spaces;
            spaces.remove_tagged(KeySpace::BY_SCOPE, Tag::of_node(Some(scope)), |_| true);
        }
        // The step was allowed to finish, but the code that waits for it must not continue.
        if self.machine.node(scope).word == scope::SHIELDED
            && let Some(error) = self.current_cancellation()
        {
            return Err(self.machine.throw(Value::Node(error)));
        }
        Ok(())
    }

    /// Returns the error for a try whose `alarm` has ended, or `undefined` if the try has made a request well after
    /// that deadline. Its run was then suspended or paused, which must not count against it.
    pub(in crate::tasks::turn) fn step_timeout(
        &mut self,
        name: Value<'p>,
        alarm: Value<'p>,
    ) -> Completion<'p> {
        let deadline = alarm
            .as_node()
            .and_then(|alarm| self.term(alarm, wait::DEADLINE).as_number());
        let is_overdue = |sent: &&SentRequest| {
            deadline.is_some_and(|at_ms| sent.time_ms as f64 > at_ms + OVERDUE_MS)
        };
        if (self
            .requests_near(self.machine.state.scope)
            .filter(is_overdue))
        .any(|sent| self.is_within(sent.scope, self.machine.state.scope))
        {
            return Ok(Value::Undefined);
        }
        let name = name.as_text().cloned().unwrap_or_default();
        let error = self.timeout_error(&format!("the step \"{name}\""));
        error.map(Value::Node)
    }

    /// Lets the next try of an attempt draw the same random values, if the attempt is the `retry` of a step.
    pub(in crate::tasks::turn) fn rewind_step(&mut self, attempt: HeapId) {
        if let Some(at) = self.find_step(self.machine.field(attempt, scope::PARENT))
            && self.ledger().steps[at].has_retry
        {
            let step = &mut self.ledger_mut().steps[at];
            (step.draws, step.clock.turn) = ([0; 2], None);
        }
    }

    fn find_step(&self, scope: Value<'p>) -> Option<RecordId> {
        self.ledger().step_at(scope.as_node()?)
    }

    /// Iterates over the steps around a scope, innermost first. An undo is not part of them.
    fn steps_around(&self, scope: Option<HeapId>) -> impl Iterator<Item = RecordId> {
        let ledger = self.ledger();
        self.scopes_from(scope.filter(|_| !ledger.steps.is_empty()))
            .take_while(|id| self.machine.node(*id).word != scope::UNDO)
            .filter_map(|id| ledger.step_at(id))
    }

    pub(in crate::tasks::turn) fn step_of(&self, scope: Option<HeapId>) -> Option<RecordId> {
        self.steps_around(scope).next()
    }

    pub(in crate::tasks::turn) fn current_step(&self) -> Option<&StepRecord> {
        Some(&self.ledger().steps[self.step_of(self.machine.state.scope)?])
    }

    /// Tells the step that would undo a request that it has been sent or answered.
    pub(in crate::tasks::turn) fn note_step_request(&mut self, sent: &SentRequest) {
        if let Some(at) = self.step_of(sent.scope)
            && sent.may_have_effect()
        {
            let clock = &mut self.ledger_mut().steps[at].clock;
            clock.is_pinned |= clock.turn.is_some();
        }
        if let Some(at) = self
            .undoing_step(sent.scope)
            .filter(|_| sent.may_have_effect())
        {
            let step = &mut self.ledger_mut().steps[at];
            step.first_key.get_or_insert(sent.key);
            step.has_effect |= sent.outcome != RequestOutcome::Unknown;
        }
    }

    /// Returns the context of a request that the current scope makes, unless it is the default one.
    pub(in crate::tasks::turn) fn call_context(
        &self,
        key_origin: KeyOrigin,
    ) -> Option<Box<CallContext>> {
        let scopes = || self.scopes_from(self.machine.state.scope);
        let is_undo = scopes().any(|id| self.machine.node(id).word == scope::UNDO);
        let step = self
            .current_step()
            .or_else(|| self.undone_step().filter(|_| is_undo));
        let is_explicit =
            key_origin == KeyOrigin::New && step.is_some_and(|step| step.explicit.is_some());
        (is_undo || step.is_some() || key_origin != KeyOrigin::New).then(|| {
            Box::new(CallContext {
                step: step.map(|step| step.name.to_string()),
                is_undo,
                key_origin: if is_explicit {
                    KeyOrigin::Explicit
                } else {
                    key_origin
                },
            })
        })
    }
}

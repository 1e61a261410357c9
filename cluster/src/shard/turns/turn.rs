//! Executes one turn of an instance, from its input to its history record.
//!
//! A turn that traps or panics changes nothing but history, dead letters and the failure count. A panic in the engine
//! is contained in the turn.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use transport::{HopKind, MessageId, RunOrigin, Stamp};
use vm::{CallId, Intent};

use crate::codes;
use crate::engine::{Context, End, Input, Program, Run, Thrown, TurnResult, WorkerFacts};
use crate::entries::action::{Action, TurnEvent};
use crate::keys::QueryError;
use crate::message::Message;
use crate::record::{Fact, Failure, InstanceRecord, TurnInput, TurnOutcome};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::turns::facts::FactLog;
use crate::shard::turns::monitor::quarantined;
use crate::shard::{Outbox, Records, ShardError, Workers};

/// The input of a turn, with its stamp and delivery details.
pub(crate) struct TurnTrigger {
    pub stamp: Stamp,
    pub input: TurnInput,
    pub hops: u32,
    /// The mailbox position of the message, to which it returns if it is deferred.
    pub number: Option<u64>,
    pub started_run: bool,
}

impl TurnTrigger {
    /// Wraps an input that is not a message.
    pub(crate) fn input(stamp: Stamp, input: TurnInput) -> TurnTrigger {
        TurnTrigger {
            stamp,
            input,
            hops: 0,
            number: None,
            started_run: false,
        }
    }

    pub(crate) fn message(message: Message) -> TurnTrigger {
        let Message { from, body, .. } = message;
        let call = match message.intent.without_started_run() {
            Intent::Ask(call) => Some(call),
            Intent::AskExisting => Some(CallId::WAITING_CLIENT),
            _ => None,
        };
        TurnTrigger {
            stamp: message.stamp,
            input: match message.intent {
                Intent::Answer(call) => TurnInput::Reply { from, body, call },
                Intent::Emit(watch, version) => TurnInput::SourceUpdate {
                    from,
                    body,
                    watch,
                    version,
                },
                Intent::Progress(call) => TurnInput::Progress { from, body, call },
                _ => TurnInput::Message { from, body, call },
            },
            hops: message.hops,
            number: None,
            started_run: matches!(message.intent, Intent::Began(_)),
        }
    }

    /// Marks a client's message as a call, so that replying to it is not an error.
    fn allow_client_reply(mut self) -> TurnTrigger {
        if let TurnInput::Message {
            from: None, call, ..
        } = &mut self.input
        {
            *call = call.or(Some(CallId::CLIENT));
        }
        self
    }

    /// Returns the input without the mark of a waiting client, if it has one. Only class workers know the mark; others
    /// receive it if a deploy changed the worker while the message was on its way.
    fn without_waiting_client(&self) -> Option<TurnTrigger> {
        let TurnInput::Message {
            from: None,
            body,
            call: Some(CallId::WAITING_CLIENT),
        } = &self.input
        else {
            return None;
        };
        let (body, call) = (body.clone(), Some(CallId::CLIENT));
        Some(TurnTrigger {
            stamp: self.stamp.clone(),
            input: TurnInput::Message {
                from: None,
                body,
                call,
            },
            ..*self
        })
    }

    /// Converts the input back to a message for the instance `to`.
    pub(crate) fn as_message(&self, to: &transport::Address) -> Option<Message> {
        let (from, body, intent) = match &self.input {
            TurnInput::Message { from, body, call } => {
                let call = call.filter(|call| *call != CallId::CLIENT);
                let intent = call.map_or(Intent::Tell, Intent::Ask);
                let intent = match self.started_run {
                    true => intent.having_started_run(),
                    false => intent,
                };
                (from, body, intent)
            }
            TurnInput::Reply { from, body, call } => (from, body, Intent::Answer(*call)),
            TurnInput::SourceUpdate {
                from,
                body,
                watch,
                version,
            } => (from, body, Intent::Emit(*watch, *version)),
            _ => return None,
        };
        Some(Message {
            stamp: self.stamp.clone(),
            from: from.clone(),
            to: to.clone(),
            program: None,
            hops: self.hops,
            body: body.clone(),
            intent,
        })
    }

    /// Returns whether a run can be suspended on this input. A restart with state fails instead, which keeps that state
    /// safe, and a cancellation must always make progress.
    fn can_suspend(&self) -> bool {
        match &self.input {
            TurnInput::Restart { states, .. } => states.as_ref().is_none_or(Vec::is_empty),
            TurnInput::Cancel { .. } => false,
            _ => true,
        }
    }

    fn engine_input(&self) -> Input<'_> {
        Input::of(&self.input).expect("an end from outside runs no script")
    }
}

impl Workers {
    pub(crate) fn turn(
        &mut self,
        handle: CacheHandle,
        instance: Box<Instance>,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        let is_self_driven = match &trigger.input {
            TurnInput::Message { from, .. } => from.as_ref() == Some(&instance.record.address),
            input => matches!(input, TurnInput::Timer { .. }),
        };
        let done = if self.outbox.records.enter_script(&instance.record.address) {
            self.run_turn(handle, instance, trigger, None)
        } else {
            self.quarantine(handle, instance, trigger)
        };
        self.outbox.records.leave_script(is_self_driven);
        done
    }

    /// Fails a turn without running it, and holds the instance until an operator resumes it. A run that can be
    /// suspended keeps the input.
    fn quarantine(
        &mut self,
        handle: CacheHandle,
        instance: Box<Instance>,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        let address = instance.record.address.clone();
        let can_hold = !self.outbox.is_reactive(&instance)?;
        let suspends = can_hold
            && trigger.can_suspend()
            && vm::semantics::suspends_runs(self.outbox.records.semantics);
        let mut result = TurnResult::trapped(quarantined());
        result.remarks.suspends = suspends;
        self.run_turn(handle, instance, trigger, Some(Box::new(result)))?;
        if can_hold && !suspends {
            self.pause(&address, true)?;
        }
        Ok(())
    }

    /// Runs a turn, or takes `substitute` as its result.
    fn run_turn(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        substitute: Option<Box<TurnResult>>,
    ) -> Result<(), ShardError> {
        let program = self.outbox.program_of(&instance)?;
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        if !facts.class
            && let Some(trigger) = trigger.without_waiting_client()
        {
            return self.run_turn(handle, instance, &trigger, substitute);
        }
        self.outbox.load_run(&mut instance)?;
        instance.record.step += 1;
        let cause = std::mem::replace(&mut instance.record.cause, trigger.stamp.clone());
        let seed = self.outbox.records.seed(&instance.record);
        let run = instance.run.as_deref();
        // If the turn fails, the copy tells which calls it has abandoned, and a worker that restarts returns to it.
        let copy = run.filter(|run| facts.restarts || run.may_call_services());
        let copy = copy.map(Run::copy);
        let held_calls = self.outbox.records.held_calls(&instance);
        let was_in_handler = run.is_some_and(|run| run.has_running_handler());
        let unresolved = run.map(Run::unresolved).unwrap_or_default();
        let execute = || self.outbox.records.execute(&mut instance, trigger, seed);
        let mut ran = substitute.map_or_else(execute, |result| *result);
        self.outbox.records.spent = self.outbox.records.spent.saturating_add(ran.instructions);
        if matches!(ran.end, End::Deferred) {
            instance.record.step -= 1;
            instance.record.cause = cause;
            return self.mailbox_defer(handle, instance, trigger);
        }
        if ran.offers_again {
            instance.record.mailbox.offered = instance.record.mailbox.first;
        }
        self.outbox.records.emit_notes(&instance, trigger, &ran);
        if ran.remarks.suspends
            && let End::Trapped(thrown) = ran.end.clone()
        {
            self.record_turn(&mut instance, trigger, seed, &mut ran, &facts)?;
            self.suspend(handle, instance, trigger, thrown);
            return Ok(());
        }
        let records = &mut self.outbox.records;
        records.note_unresolved(&instance, &unresolved)?;
        let open = records.unanswered_after(&instance, held_calls, trigger, &ran);
        let survivor = survivor(&facts, copy.as_deref(), instance.run.as_deref());
        let abandoned = records.abandoned_calls(copy.as_deref(), &ran, survivor);
        let before = copy.filter(|_| facts.restarts);
        let must_undo = records.prepare_end(&instance, trigger, &mut ran, facts.restarts)?;
        self.record_turn(&mut instance, trigger, seed, &mut ran, &facts)?;
        self.outbox.send_withdrawals(&instance.record, abandoned)?;
        if must_undo && let End::Trapped(thrown) = ran.end {
            return self.undo_after(handle, instance, trigger, thrown);
        }
        let failures = instance.record.failures;
        self.after_turn(&program, &mut instance, trigger, ran.end, before)?;
        if let Some(open) = open {
            self.outbox.records.fail_dropped_calls(&instance, open);
        }
        if ran.late && vm::semantics::resets_failures_after_progress(self.outbox.records.semantics)
        {
            // A late reply is dropped unprocessed, so it must not reset the failure count.
            instance.record.failures = failures;
        }
        self.publish_state(&mut instance, trigger)?;
        self.put_after_turn(handle, instance, was_in_handler && ran.offers_again)
    }

    /// Starts the undos of a run whose turn was rolled back, after which it fails with `thrown`.
    fn undo_after(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        thrown: Thrown,
    ) -> Result<(), ShardError> {
        let records = &mut self.outbox.records;
        records.reject_input(&instance, trigger, &thrown)?;
        let cancel = records.cancel_after(&mut instance, thrown);
        self.run_turn(handle, instance, &cancel, None)
    }

    fn put_after_turn(
        &mut self,
        handle: CacheHandle,
        instance: Box<Instance>,
        has_handler_ended: bool,
    ) -> Result<(), ShardError> {
        if has_handler_ended {
            return self.put_after_handler(handle, instance);
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Makes the state after a turn available to replays, label queries and subscribers.
    fn publish_state(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        self.outbox.records.store_frame(instance);
        if let Some(run) = &mut *instance.run {
            self.outbox.records.label(&instance.record, &mut **run)?;
        }
        if let Some(run) = &*instance.run {
            self.notify_readers(instance, &**run, &trigger.stamp, trigger.hops)?;
        }
        Ok(())
    }

    /// Performs the effects of a turn, and adds it to history.
    fn record_turn(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        seed: [u8; 16],
        ran: &mut TurnResult,
        worker: &WorkerFacts,
    ) -> Result<(), ShardError> {
        let mut log = FactLog::new(std::mem::take(&mut ran.remarks.contexts), worker.is_async);
        let has_failed_handler = !ran.remarks.failed_handlers.is_empty();
        if has_failed_handler {
            self.outbox.records.report_handler_errors(
                &instance.record,
                &mut ran.remarks,
                &mut log,
            )?;
        }
        let spans = std::mem::take(&mut ran.remarks.spans.ended);
        self.outbox.records.export_spans(&instance.record, spans);
        let mut done = self.perform(instance, trigger, std::mem::take(&mut ran.effects), log)?;
        done.hash = ran.remarks.mark(done.hash);
        let outcome = outcome_of(ran);
        let mut notes = ran.console.clone();
        notes.append(&mut ran.remarks.notes);
        notes.extend_from_slice(&ran.remarks.unresolved);
        let records = &mut self.outbox.records;
        if let (true, TurnInput::Message { .. }, TurnOutcome::Trapped(error)) =
            (worker.class, &trigger.input, &outcome)
        {
            records.add_handler_error(&instance.record, error)?;
        }
        records.note_turn(instance, trigger, seed, &mut done, &outcome, notes)?;
        records.count_turn(
            &instance.record.address,
            &trigger.input,
            &outcome,
            has_failed_handler,
        );
        records.announce_turn(&instance.record, trigger, outcome, ran, done.facts);
        Ok(())
    }
}

impl Records {
    /// Updates the problem groups if a turn has changed the run's unresolved side effects.
    fn note_unresolved(
        &mut self,
        instance: &Instance,
        before: &[vm::Unresolved],
    ) -> Result<(), ShardError> {
        match instance.run.as_deref().map(Run::unresolved) {
            Some(after) if after != before => {
                self.update_unresolved(&instance.record, before, &after)
            }
            _ => Ok(()),
        }
    }

    /// Asks the leader to report the turn to waiting clients and to tracing, if [`crate::Shard::observe`] is enabled.
    fn announce_turn(
        &mut self,
        record: &InstanceRecord,
        trigger: &TurnTrigger,
        outcome: TurnOutcome,
        ran: &mut TurnResult,
        facts: Vec<Fact>,
    ) {
        if self.observed {
            let is_message = matches!(trigger.input, TurnInput::Message { .. });
            self.actions.push(Action::Turn(TurnEvent {
                is_dead_letter: is_message && matches!(outcome, TurnOutcome::Trapped(_)),
                instance: record.address.clone(),
                run: record.run,
                step: record.step,
                stamp: trigger.stamp.clone(),
                outcome,
                instructions: ran.instructions,
                unhandled_rejections: ran.remarks.unhandled_rejections,
                console: std::mem::take(&mut ran.console),
                span: ran.remarks.spans.current,
                facts,
                unresolved: ran.remarks.unresolved.clone(),
                answered_call: match &trigger.input {
                    TurnInput::Reply { call, .. } => Some(call.number),
                    _ => None,
                },
                call_error: ran.remarks.call_error.clone(),
                time_ms: self.now_ms,
            }));
        }
    }

    /// Converts a message to the input of a turn. Before version 2, a reply to a client failed the turn.
    pub(in crate::shard) fn trigger(&self, message: Message) -> TurnTrigger {
        let trigger = TurnTrigger::message(message);
        match self.carries_over() {
            true => trigger.allow_client_reply(),
            false => trigger,
        }
    }

    /// Runs the turn in the engine. A panic is treated like a script error; the run is left unchanged.
    fn execute(
        &self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        seed: [u8; 16],
    ) -> TurnResult {
        let context = Context {
            now_ms: self.now_ms,
            seed,
            limits: &self.limits.turn,
            input: self.uses_dispatchers().then_some(trigger.stamp.id.0),
            semantics: self.semantics,
            origin: self.origin_of(trigger),
        };
        let Some(run) = instance.run.as_mut() else {
            return TurnResult::trapped(Failure::new(codes::INTERNAL, "the run was not loaded"));
        };
        let result = catch_unwind(AssertUnwindSafe(|| {
            let mut ran = run.turn(trigger.engine_input(), &context);
            if vm::semantics::bounds_steps(self.semantics) {
                ran.end.truncate_message();
            }
            ran.remarks.suspends &= trigger.can_suspend();
            ran
        }));
        result.unwrap_or_else(|panic| {
            let detail = panic
                .downcast_ref::<&str>()
                .map(|text| (*text).to_owned())
                .or_else(|| panic.downcast_ref::<String>().cloned())
                .unwrap_or_default();
            TurnResult::trapped(Failure::new(
                codes::INTERNAL,
                format!(
                    "a bug in the engine: {detail}. The turn was undone; please report it with \
                     the history of this instance"
                ),
            ))
        })
    }

    /// Derives a turn's seed from the entry's entropy and the step. The engine mixes in the run id.
    fn seed(&self, record: &InstanceRecord) -> [u8; 16] {
        let (mut seed, step) = (self.entropy, record.step);
        if vm::semantics::hides_entropy(self.semantics) && !self.has_test_seeds {
            // Recordings contain seeds, so a seed must reveal neither the entropy nor the seed of another turn.
            let input = [self.entropy, record.run.0, u128::from(step).to_le_bytes()];
            seed.copy_from_slice(&blake3::hash(input.as_flattened()).as_bytes()[..16]);
            return seed;
        }
        for (byte, mix) in seed.iter_mut().zip(step.to_le_bytes()) {
            *byte ^= mix;
        }
        seed
    }

    /// Creates the id, cause and time for a timer, or for the first turn of a run that an incoming message started.
    pub(crate) fn input_stamp(
        &mut self,
        record: &InstanceRecord,
        cause: &Stamp,
        hop: HopKind,
    ) -> Stamp {
        let origin = self.run_origin(record.run_number);
        let time = self.tick();
        let id = MessageId::derived(cause.root, &origin.message(record.step + 1, u32::MAX), time);
        Stamp {
            id,
            cause: Some(cause.id),
            root: cause.root,
            time,
            trace: cause.trace.child(id, hop),
        }
    }

    /// Returns the values from which a run's message ids derive. They include the run number instead of a log index,
    /// because run numbers do not depend on how commands are batched into entries.
    pub(crate) fn run_origin(&self, run_number: u64) -> RunOrigin {
        RunOrigin {
            cluster: self.identity.cluster,
            shard: self.identity.shard,
            incarnation: self.identity.incarnation,
            run_number,
            run_ordinal: 0,
        }
    }
}

impl Outbox {
    pub(crate) fn program_of(
        &mut self,
        instance: &Instance,
    ) -> Result<Arc<dyn Program>, ShardError> {
        let id = instance.record.program;
        self.programs
            .get(&*self.records.store, id)?
            .ok_or_else(|| corrupt(&instance.record, "its program is missing"))
    }

    /// Decodes the run if necessary, and restarts its idle time, which marks the instance as changed.
    pub(crate) fn load_for_input(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        self.load_run(instance)?;
        instance.record.last_input_ms = self.records.now_ms;
        Ok(())
    }

    /// Decodes the run of an instance that came from the store.
    pub(crate) fn load_run(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        if instance.run.is_some() {
            return Ok(());
        }
        let program = self.program_of(instance)?;
        let Some(snapshot) = &instance.record.snapshot else {
            return Err(corrupt(
                &instance.record,
                "the running instance has no snapshot",
            ));
        };
        let run = program
            .resume(snapshot)
            .map_err(|reason| corrupt(&instance.record, &reason))?;
        instance.set_decoded(run);
        Ok(())
    }
}

/// Returns the run that remains if a turn fails, given the runs before and after that turn.
fn survivor<'a>(
    facts: &WorkerFacts,
    before: Option<&'a dyn Run>,
    after: Option<&'a dyn Run>,
) -> Option<&'a dyn Run> {
    let run = before.filter(|_| facts.restarts).or(after);
    run.filter(|_| !facts.restarts_from_start)
}

fn outcome_of(ran: &TurnResult) -> TurnOutcome {
    match &ran.end {
        End::Waiting if ran.dropped => TurnOutcome::Dropped,
        End::Waiting if ran.late => TurnOutcome::Late,
        End::Deferred | End::Waiting => TurnOutcome::Waiting,
        End::Completed(_) => TurnOutcome::Completed,
        End::Failed(thrown) => TurnOutcome::Failed(thrown.failure.clone()),
        End::Trapped(thrown) if ran.remarks.suspends => {
            TurnOutcome::Suspended(thrown.failure.clone())
        }
        End::Trapped(thrown) => TurnOutcome::Trapped(thrown.failure.clone()),
        End::KilledSelf => TurnOutcome::Killed,
    }
}

pub(crate) fn corrupt(record: &InstanceRecord, reason: &str) -> ShardError {
    ShardError::Query(QueryError::Corrupt {
        key: crate::keys::instance(&record.address),
        reason: reason.to_owned(),
    })
}

//! Executes one turn of an instance, from its input to its history record.
//!
//! A turn that traps or panics changes nothing but history, dead letters and the failure count. A panic in the engine
//! is contained in the turn.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use transport::{HopKind, MessageId, RunOrigin, Stamp};

use crate::codes;
use crate::engine::{
    Context, End, Program, Run, Thrown, TurnResult, WorkerFacts, truncate_message,
};
use crate::entries::action::{Action, TurnEvent};
use crate::keys::QueryError;
use crate::message::Message;
use crate::record::{BeforeFailure, Fact, Failure, InstanceRecord, TurnInput, TurnOutcome};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::turns::facts::FactLog;
use crate::shard::turns::monitor::quarantined;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError, Workers};

/// The facts about a run before its turn that the rest of the turn needs.
struct Prepared {
    program: Arc<dyn Program>,
    facts: WorkerFacts,
    seed: [u8; 16],
    /// The instance's previous cause, to which a deferred message returns it.
    cause: Stamp,
    /// If the turn fails, this tells which calls it has abandoned, and a worker that restarts returns to it.
    copy: Option<Box<dyn Run>>,
    /// The calls that the run has accepted, with their callers.
    held_calls: Vec<(vm::CallId, transport::Address)>,
    unresolved: Vec<vm::Unresolved>,
    was_in_handler: bool,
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
        let done = if self.routing.records.enter_script(&instance.record.address) {
            self.run_turn(handle, instance, trigger, None)
        } else {
            self.quarantine(handle, instance, trigger)
        };
        self.routing.records.leave_script(is_self_driven);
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
        let can_hold = !self.routing.is_reactive(&instance)?;
        let suspends =
            can_hold && trigger.can_suspend() && self.routing.records.semantics.suspends_runs();
        let end = if suspends {
            End::Suspended
        } else {
            End::Trapped
        };
        let result = TurnResult {
            end: end(quarantined().into()),
            ..TurnResult::waiting()
        };
        self.run_turn(handle, instance, trigger, Some(Box::new(result)))?;
        if can_hold && !suspends {
            self.pause(&address, true)?;
        }
        Ok(())
    }

    /// Runs a turn, or takes `substitute` as its result.
    pub(super) fn run_turn(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        substitute: Option<Box<TurnResult>>,
    ) -> Result<(), ShardError> {
        let program = self.routing.program_of(&instance)?;
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        if !facts.class
            && let Some(trigger) = trigger.without_waiting_client()
        {
            return self.run_turn(handle, instance, &trigger, substitute);
        }
        if substitute.is_none()
            && let Some(detour) = self.routing.detour(&*program, &instance, trigger)?
        {
            return self.take_detour(handle, instance, trigger, detour);
        }
        self.set_history_timer(&instance.record, &facts);
        let before = self.prepare(&mut instance, trigger, program, facts)?;
        let execute = || {
            self.routing
                .records
                .execute(&mut instance, trigger, before.seed)
        };
        let mut ran = substitute.map_or_else(execute, |result| *result);
        self.routing.records.tables.check()?;
        self.routing.records.budget.spend(ran.instructions);
        // A deferred message leaves no history record, and history has no gaps, so its step is taken back.
        let Some(outcome) = ran.outcome() else {
            instance.record.step -= 1;
            instance.record.cause = before.cause;
            return self.mailbox_defer(handle, instance, trigger);
        };
        if ran.offers_again {
            instance.record.mailbox.offered = instance.record.mailbox.first;
        }
        self.routing.records.emit_notes(&instance, trigger, &ran);
        // A suspended run must stay as it was for its fix: no caller fails, nothing is undone, and nothing restarts.
        if let End::Suspended(thrown) = &ran.end {
            let thrown = thrown.clone();
            self.record_turn(&mut instance, trigger, &before, &mut ran, outcome)?;
            self.routing.records.set_retrying(&instance.record, &[])?;
            self.suspend(handle, instance, trigger, thrown);
            return Ok(());
        }
        self.settle(handle, instance, trigger, before, ran, outcome)
    }

    /// Gives the instance its next step.
    fn prepare(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        program: Arc<dyn Program>,
        facts: WorkerFacts,
    ) -> Result<Prepared, ShardError> {
        self.routing.load_run(instance)?;
        instance.record.step += 1;
        let cause = std::mem::replace(&mut instance.record.cause, trigger.stamp.clone());
        let view = instance.view();
        let needs_copy = facts.restarts
            || view.may_call_services()
            || matches!(trigger.input, TurnInput::Reply { .. }) && view.can_repeat_request();
        let copy = if needs_copy {
            instance.run.as_deref().map(Run::copy)
        } else {
            None
        };
        Ok(Prepared {
            program,
            facts,
            seed: self.routing.records.seed(&instance.record),
            cause,
            copy,
            held_calls: self.routing.records.held_calls(instance),
            unresolved: view.unresolved(),
            was_in_handler: view.has_running_handler(),
        })
    }

    /// Applies the result of a turn that has consumed its input. Every message gets its id and time when it is sent,
    /// so the order of these stages is part of the semantics.
    fn settle(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        mut before: Prepared,
        mut ran: TurnResult,
        outcome: TurnOutcome,
    ) -> Result<(), ShardError> {
        // These read the turn's effects, which `record_turn` consumes, and the run, which `after_turn` may replace.
        let records = &mut self.routing.records;
        let facts = before.facts;
        let copy = before.copy.take();
        records.note_unresolved(&instance, &before.unresolved)?;
        if let Some(errors) = ran.remarks.retrying.take() {
            records.set_retrying(&instance.record, &errors)?;
        }
        records.add_undeclared_hosts(&instance.record, &ran.remarks.undeclared_hosts)?;
        let held_calls = std::mem::take(&mut before.held_calls);
        let open = records.unanswered_after(&instance, held_calls, trigger, &ran);
        let survivor = survivor(&facts, copy.as_deref(), instance.run.as_deref());
        let abandoned = records.abandoned_calls(copy.as_deref(), &ran, survivor);
        let revival = BeforeFailure::of(&instance, trigger, &ran, copy.as_deref());
        let survives = facts.restarts || facts.workflow && trigger.is_message_or_progress();
        // It may add lines to the history record.
        let must_undo = records.prepare_end(&instance, trigger, &mut ran, survives)?;
        if facts.restarts && records.undoes_failed_turn(&before.program, &instance, &ran.end) {
            ran.remarks.commits.clear();
        }
        self.record_turn(&mut instance, trigger, &before, &mut ran, outcome)?;
        // A withdrawal must follow the request that it withdraws, which this turn may have sent.
        self.routing.send_withdrawals(&instance.record, abandoned)?;
        if must_undo && let End::Trapped(thrown) = ran.end {
            return self.undo_after(handle, instance, trigger, thrown);
        }
        let failures = instance.record.failures;
        let restart_from = if facts.restarts { copy } else { None };
        self.after_turn(
            &before.program,
            &mut instance,
            trigger,
            ran.end,
            restart_from,
        )?;
        let records = &mut self.routing.records;
        if let Some(before) = revival {
            records.allow_revival(&instance.record, before);
        }
        // Only now is it known which callers a restarted run can still answer.
        if let Some(open) = open {
            records.fail_dropped_calls(&instance, open);
        }
        if ran.late && records.semantics.resets_failures_after_progress() {
            // A late reply is dropped unprocessed, so it must not reset the failure count.
            instance.record.failures = failures;
        }
        if let Some(failure) = ran.remarks.needs_operator {
            records.mark_suspended(&mut instance, failure);
        }
        // Readers must not see a state that `after_turn` has rolled back.
        self.publish_state(&mut instance, trigger)?;
        let has_left_handler = before.was_in_handler && ran.offers_again && !facts.workflow;
        if has_left_handler || ran.remarks.is_at_upgrade {
            return self.put_after_handler(handle, instance);
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Starts the undos of a run whose turn was rolled back, after which it fails with `thrown`.
    fn undo_after(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        trigger: &TurnTrigger,
        thrown: Thrown,
    ) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        records.reject_input(&instance, trigger, &thrown)?;
        let cancel = records.cancel_after(&mut instance, thrown);
        self.run_turn(handle, instance, &cancel, None)
    }

    /// Makes the state after a turn available to replays, label queries and subscribers.
    fn publish_state(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        self.routing.records.store_frame(instance);
        if let Some(run) = &mut *instance.run {
            self.routing.records.label(&instance.record, &mut **run)?;
        }
        if let Some(run) = &*instance.run {
            self.notify_readers(instance, &**run, &trigger.stamp, trigger.hops)?;
        }
        Ok(())
    }

    /// Stores what a turn has changed outside its heap, and returns the facts of its step.
    #[inline]
    fn store_state(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        ran: &mut TurnResult,
    ) -> Result<Vec<Fact>, ShardError> {
        let records = &mut self.routing.records;
        if let Some(warning) = ran.remarks.near_limit.take() {
            let failure = Failure::new(
                vm::codes::LIMIT_STATE.code,
                warning.as_deref().unwrap_or_default(),
            );
            records.set_near_limit(&instance.record, &failure, warning.is_some())?;
        }
        if let Some(is_long) = ran.remarks.computes_long {
            let failure = Failure::new(
                vm::codes::LIMIT_INSTRUCTIONS.code,
                "it has computed for many turns without waiting, and may be in an endless loop",
            );
            records.set_near_limit(&instance.record, &failure, is_long)?;
        }
        let commits = std::mem::take(&mut ran.remarks.commits);
        let facts = records.store_commits(&mut instance.record, &commits)?;
        let is_start = matches!(
            trigger.input,
            TurnInput::Start { .. } | TurnInput::Restart { .. }
        );
        if is_start && instance.record.step > 1 || commits.iter().any(|it| it.is_first) {
            self.list_tables(instance, false)?;
        }
        Ok(facts)
    }

    /// Performs the effects of a turn, and adds it to history.
    fn record_turn(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        before: &Prepared,
        ran: &mut TurnResult,
        outcome: TurnOutcome,
    ) -> Result<(), ShardError> {
        debug_assert!(
            !ran.end.is_rolled_back() || ran.effects.is_empty(),
            "a turn that is rolled back has no effects"
        );
        let worker = &before.facts;
        let seed = before.seed;
        let mut log = FactLog::new(std::mem::take(&mut ran.remarks.contexts), worker.is_async);
        let has_failed_handler = !ran.remarks.failed_handlers.is_empty();
        if has_failed_handler {
            self.routing.records.report_handler_errors(
                &instance.record,
                before.program.interface(&instance.record.worker),
                &mut ran.remarks,
                &mut log,
            )?;
        }
        let spans = std::mem::take(&mut ran.remarks.spans.ended);
        self.routing.records.export_spans(&instance.record, spans);
        let mut done = self.perform(instance, trigger, std::mem::take(&mut ran.effects), log)?;
        done.facts.extend(self.store_state(instance, trigger, ran)?);
        done.hash = crate::engine::stored::marked_hash(done.hash, &ran.remarks);
        let mut notes = ran.console.clone();
        notes.append(&mut ran.remarks.notes);
        notes.extend_from_slice(&ran.remarks.unresolved);
        let records = &mut self.routing.records;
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
        if ran.remarks.is_unaccepted {
            records.reject_unaccepted(instance, trigger)?;
        }
        Ok(())
    }
}

impl Records {
    /// Updates the problem groups if a turn has changed the run's unresolved side effects.
    pub(super) fn note_unresolved(
        &mut self,
        instance: &Instance,
        before: &[vm::Unresolved],
    ) -> Result<(), ShardError> {
        match instance.view().unresolved() {
            after if after == before => Ok(()),
            after => self.update_unresolved(&instance.record, before, &after),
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
                is_dead_letter: is_message && matches!(outcome, TurnOutcome::Trapped(_))
                    || ran.remarks.is_unaccepted,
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
        if self.carries_over() {
            trigger.allow_client_reply()
        } else {
            trigger
        }
    }

    /// Runs the turn in the engine. A panic is treated like a script error; the run is left unchanged.
    fn execute(
        &self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        seed: [u8; 16],
    ) -> TurnResult {
        let rows = self.rows();
        let context = Context {
            now_ms: self.now_ms,
            seed,
            limits: &self.limits.turn,
            input: self.uses_dispatchers().then_some(trigger.stamp.id.0),
            semantics: self.semantics,
            origin: self.origin_of(trigger),
            rows: &rows,
        };
        let Some(run) = instance.run.as_mut() else {
            return TurnResult::trapped(Failure::new(codes::INTERNAL, "the run was not loaded"));
        };
        let result = catch_unwind(AssertUnwindSafe(|| {
            let mut ran = run.turn(&trigger.input, &context);
            if let Some(thrown) = ran.end.thrown_mut()
                && self.semantics.bounds_steps()
            {
                truncate_message(&mut thrown.failure.message);
            }
            ran.end = match ran.end {
                End::Suspended(thrown) if !trigger.can_suspend() => End::Trapped(thrown),
                end => end,
            };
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
    pub(in crate::shard) fn seed(&self, record: &InstanceRecord) -> [u8; 16] {
        let mut seed = self.entropy;
        let step = record.step;
        if self.semantics.hides_entropy() && !self.has_test_seeds {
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

impl Routing {
    pub(crate) fn program_of(
        &mut self,
        instance: &Instance,
    ) -> Result<Arc<dyn Program>, ShardError> {
        let id = instance.record.program;
        self.program(id)?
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
    if facts.restarts_from_start {
        None
    } else if facts.restarts {
        before.or(after)
    } else {
        after
    }
}

pub(crate) fn corrupt(record: &InstanceRecord, reason: &str) -> ShardError {
    ShardError::Query(QueryError::Corrupt {
        key: crate::keys::instance(&record.address),
        reason: reason.to_owned(),
    })
}

//! Decides how an instance continues after a failure: with the next message, after a backoff, or not at all.
//!
//! An instance that continues has the state from before the failed turn. A message whose turn threw never ends a run
//! that restarts at its wait.

use std::sync::Arc;

use transport::Address;
use vm::Data;

use crate::engine::{Program, Thrown};
use crate::message::ProgramId;
use crate::record::{InstanceStatus, TurnInput};
use crate::shard::runs::new_records::{StartedBy, spawn_again};
use crate::shard::state::hot::{Instance, Place};
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::turn::Given;
use crate::shard::{Records, ShardError, Workers};

impl Workers {
    /// Continues or ends a run after a turn threw. A message that threw would throw again, so it is a dead letter, and
    /// an instance that restarts at its wait processes the next one immediately.
    pub(in crate::shard) fn go_on_after_throw(
        &mut self,
        program: &Arc<dyn Program>,
        instance: &mut Instance,
        given: &Given,
        thrown: Thrown,
    ) -> Result<(), ShardError> {
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        let is_message = matches!(
            given.input,
            TurnInput::Message { .. } | TurnInput::Progress { .. }
        );
        let goes_on = facts.restarts
            && !facts.restarts_from_start
            && self.outbox.records.leaves_to_next()
            && !self.gives_up(program, instance, &thrown);
        if !(is_message && goes_on) {
            return self.rest_or_fail(program, instance, given, thrown);
        }
        self.outbox
            .records
            .tell_failed(instance, &thrown, Some(self.outbox.records.now_ms));
        instance.record.error = Some(thrown.failure);
        self.outbox.queue_wake(instance);
        Ok(())
    }

    /// Starts a backoff and holds the timer or reply to retry, or ends the run after `attempts` consecutive failures.
    pub(in crate::shard) fn rest_or_fail(
        &mut self,
        program: &Arc<dyn Program>,
        instance: &mut Instance,
        given: &Given,
        thrown: Thrown,
    ) -> Result<(), ShardError> {
        let rest_ms = Workers::rest_ms(program, instance, given);
        let goes_on = !self.gives_up(program, instance, &thrown)
            && !self.outbox.records.is_refused_for_good(given, &thrown);
        let rest_ms = rest_ms.filter(|_| goes_on);
        let facts = program.worker(&instance.record.worker);
        let begins_anew = facts.is_some_and(|facts| facts.restarts_from_start)
            && self.outbox.records.leaves_to_next();
        instance.record.failures += 1;
        let due_ms = rest_ms.map(|rest_ms| self.outbox.records.now_ms.saturating_add(rest_ms));
        self.outbox.records.tell_failed(instance, &thrown, due_ms);
        let Some(due_ms) = due_ms else {
            return self.end_run(instance, InstanceStatus::Failed, None, Some(&thrown));
        };
        let record = &mut *instance.record;
        match given.input {
            TurnInput::Timer { timer } => record.retry_timers.push(timer),
            TurnInput::Reply { .. } | TurnInput::Told { .. } => Workers::keep_reply(record, given),
            // The new run does not receive this message again, so the failure does not count as consecutive.
            TurnInput::Message { .. } if begins_anew => record.failures = 0,
            _ => {}
        }
        record.rests_until_ms = Some(due_ms);
        record.error = Some(thrown.failure);
        self.timers.set(
            &mut *self.outbox.records.store,
            TimerKind::Rest,
            record.slot,
            0,
            due_ms,
            &record.address,
        );
        Ok(())
    }

    /// Returns whether the worker's `restart` option excludes this error.
    pub(in crate::shard) fn gives_up(
        &self,
        program: &Arc<dyn Program>,
        instance: &Instance,
        thrown: &Thrown,
    ) -> bool {
        let limits = &self.outbox.records.limits.turn;
        program.gives_up(
            &instance.record.worker,
            thrown,
            limits,
            self.outbox.records.semantics,
        )
    }

    /// Returns the backoff after a failure on this input, or `None` if the instance stays failed.
    pub(in crate::shard) fn rest_ms(
        program: &Arc<dyn Program>,
        instance: &Instance,
        given: &Given,
    ) -> Option<u64> {
        // A run that fails at its start has no wait to return to.
        if matches!(
            given.input,
            TurnInput::Start { .. } | TurnInput::Restart { .. }
        ) {
            return None;
        }
        let record = &instance.record;
        program.rest_after_ms(&record.worker, record.failures + 1)
    }

    /// Continues an instance after its backoff.
    pub(crate) fn rested(&mut self, address: &Address) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let due = instance.record.rests_until_ms;
        let running = instance.record.status == InstanceStatus::Running;
        // A pause outlasts a backoff; resuming calls this function again.
        let rests_on =
            due.is_none_or(|due| due > self.outbox.records.now_ms) || instance.record.is_paused;
        if !running || rests_on {
            self.hot.put(place, instance);
            return Ok(());
        }
        instance.record.rests_until_ms = None;
        let timers = std::mem::take(&mut instance.record.retry_timers);
        let replies = std::mem::take(&mut instance.record.retry_replies);
        self.outbox.load_run(&mut instance)?;
        let facts = self
            .outbox
            .program_of(&instance)?
            .worker(&instance.record.worker)
            .unwrap_or_default();
        if facts.restarts_from_start {
            let program = instance.record.program;
            self.begin_again(place, instance, program)?;
            return self.answer_again(replies);
        }
        if self.outbox.is_mended(&instance.record, &facts)? {
            let stamp = self.outbox.records.own_stamp(Some(&instance.record.cause));
            instance.record.retry_replies = replies;
            self.hot.put(place, instance);
            // This cannot fail: the program was just checked to have the worker.
            return self.restart(address, stamp).map(drop);
        }
        self.release(place, instance, timers)?;
        self.answer_again(replies)
    }

    /// Resumes an instance by delivering its held replies and timers, and then its mailbox.
    pub(in crate::shard) fn go_on(
        &mut self,
        place: Place,
        mut instance: Box<Instance>,
    ) -> Result<(), ShardError> {
        if let Some(due_ms) = instance.record.rests_until_ms {
            let address = instance.record.address.clone();
            self.hot.put(place, instance);
            return match due_ms <= self.outbox.records.now_ms {
                true => self.rested(&address),
                false => Ok(()),
            };
        }
        let timers = std::mem::take(&mut instance.record.retry_timers);
        let replies = std::mem::take(&mut instance.record.retry_replies);
        self.outbox.load_run(&mut instance)?;
        // A reply that arrived in time takes precedence over its timeout. Before version 3 the timers came first.
        if !vm::semantics::retries_replies_before_timers(self.outbox.records.semantics) {
            self.release(place, instance, timers)?;
            return self.answer_again(replies);
        }
        let address = instance.record.address.clone();
        self.hot.put(place, instance);
        self.answer_again(replies)?;
        match self.take(&address)? {
            Some((place, instance)) => self.release(place, instance, timers),
            None => Ok(()),
        }
    }

    fn release(
        &mut self,
        place: Place,
        mut instance: Box<Instance>,
        timers: Vec<u64>,
    ) -> Result<(), ShardError> {
        let address = instance.record.address.clone();
        self.outbox.queue_wake(&mut instance);
        self.hot.put(place, instance);
        for timer in timers {
            self.fire_again(&address, timer)?;
        }
        Ok(())
    }

    /// Starts a new run with the same configuration and mailbox. `program` must have the instance's worker.
    pub(crate) fn begin_again(
        &mut self,
        place: Place,
        mut instance: Box<Instance>,
        program: ProgramId,
    ) -> Result<(), ShardError> {
        let failures = instance.record.failures;
        let reason = self.outbox.records.wording().restarted_from_start();
        self.outbox.refuse_held(&mut instance, reason)?;
        self.outbox.note_replaced(&mut instance)?;
        self.cancel_timers(&mut instance);
        self.outbox.leave_sources(&mut instance)?;
        let record = &instance.record;
        let spawn = spawn_again(record, program, record.cause.clone());
        let address = record.address.clone();
        instance.record.status = InstanceStatus::Failed;
        *instance.run = None;
        self.hot.put(place, instance);
        // This cannot fail: the program is installed and has the worker.
        let _ = self.start_run(spawn, StartedBy::Message)?;
        if let Some((place, mut instance)) = self.take(&address)? {
            if instance.record.status == InstanceStatus::Running {
                instance.record.failures = failures;
            }
            self.hot.put(place, instance);
        }
        Ok(())
    }
}

impl Records {
    /// Returns whether the run failed on a non-retryable error from a service or child, so that a retry would fail
    /// again. Before version 3 it was retried anyway.
    fn is_refused_for_good(&self, given: &Given, thrown: &Thrown) -> bool {
        let passing = thrown
            .value
            .as_ref()
            .and_then(|value| value.property("passing"));
        vm::semantics::exposes_retry_hints(self.semantics)
            && matches!(given.input, TurnInput::Reply { .. })
            && passing == Some(&Data::Boolean(false))
    }
}

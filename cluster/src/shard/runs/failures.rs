//! Decides how an instance continues after a failure: with the next message, after a backoff, or not at all.
//!
//! An instance that continues has the state from before the failed turn. A message whose turn threw never ends a run
//! that restarts at its wait.

use std::sync::Arc;

use transport::Address;
use vm::Data;

use crate::engine::{Program, Thrown};
use crate::message::{Message, ProgramId};
use crate::record::{InstanceStatus, TurnInput};
use crate::shard::runs::new_records::{StartedBy, spawn_again};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, ShardError, Workers};

impl Workers {
    /// Continues or ends a run after a turn threw. A message that caused the error is not retried, because it would
    /// throw again. An instance that restarts from its last wait therefore takes the next message without a backoff.
    pub(in crate::shard) fn continue_after_throw(
        &mut self,
        program: &Arc<dyn Program>,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        thrown: Thrown,
    ) -> Result<(), ShardError> {
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        let restarts = facts.restarts
            && !facts.restarts_from_start
            && self.routing.records.carries_over()
            && !self.is_fatal(program, instance, &thrown);
        if !(trigger.is_message_or_progress() && (restarts || facts.workflow)) {
            return self.back_off_or_fail(program, instance, trigger, thrown);
        }
        self.routing
            .records
            .emit_failed(instance, &thrown, Some(self.routing.records.now_ms));
        instance.record.error = Some(thrown.failure);
        self.routing.queue_wake(instance);
        Ok(())
    }

    /// Starts a backoff and saves the failed timer or reply for a retry, or fails the run if no restart applies.
    pub(in crate::shard) fn back_off_or_fail(
        &mut self,
        program: &Arc<dyn Program>,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        thrown: Thrown,
    ) -> Result<(), ShardError> {
        let backoff_ms = Workers::backoff_ms(program, instance, trigger);
        let restarts = !self.is_fatal(program, instance, &thrown)
            && !self.routing.records.is_permanent_error(trigger, &thrown);
        let backoff_ms = backoff_ms.filter(|_| restarts);
        let facts = program.worker(&instance.record.worker);
        let restarts_from_start = facts.is_some_and(|facts| facts.restarts_from_start)
            && self.routing.records.carries_over();
        instance.record.failures += 1;
        let due_ms =
            backoff_ms.map(|backoff_ms| self.routing.records.now_ms.saturating_add(backoff_ms));
        self.routing.records.emit_failed(instance, &thrown, due_ms);
        let Some(due_ms) = due_ms else {
            return self.end_run(instance, InstanceStatus::Failed, None, Some(&thrown));
        };
        let record = &mut *instance.record;
        match trigger.input {
            TurnInput::Timer { timer } => record.retry_timers.push(timer),
            TurnInput::Reply { .. } | TurnInput::SourceUpdate { .. } => {
                Workers::hold_reply(record, trigger);
            }
            // The new run does not receive this message again, so the failure does not count as consecutive.
            TurnInput::Message { .. } if restarts_from_start => record.failures = 0,
            _ => {}
        }
        record.backoff_until_ms = Some(due_ms);
        record.error = Some(thrown.failure);
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::Backoff,
            record.slot,
            0,
            due_ms,
            &record.address,
        );
        Ok(())
    }

    /// Returns whether the worker's `restart` option excludes this error.
    pub(in crate::shard) fn is_fatal(
        &self,
        program: &Arc<dyn Program>,
        instance: &Instance,
        thrown: &Thrown,
    ) -> bool {
        let limits = &self.routing.records.limits.turn;
        program.is_fatal(
            &instance.record.worker,
            thrown,
            limits,
            self.routing.records.semantics,
        )
    }

    /// Returns the backoff after a failure on this input, or `None` if the instance stays failed.
    pub(in crate::shard) fn backoff_ms(
        program: &Arc<dyn Program>,
        instance: &Instance,
        trigger: &TurnTrigger,
    ) -> Option<u64> {
        // A run that fails at its start has no wait to return to.
        if matches!(
            trigger.input,
            TurnInput::Start { .. } | TurnInput::Restart { .. }
        ) {
            return None;
        }
        let record = &instance.record;
        program.backoff_after_ms(&record.worker, record.failures + 1)
    }

    /// Continues an instance after its backoff.
    pub(crate) fn end_backoff(&mut self, address: &Address) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        if instance.record.is_suspended() {
            return self.catch_up(handle, instance);
        }
        let due = instance.record.backoff_until_ms;
        let running = instance.record.status == InstanceStatus::Running;
        // A pause outlasts a backoff; resuming calls this function again.
        let must_wait =
            due.is_none_or(|due| due > self.routing.records.now_ms) || instance.record.is_paused;
        if !running || must_wait {
            self.cache.put(handle, instance);
            return Ok(());
        }
        instance.record.backoff_until_ms = None;
        let timers = std::mem::take(&mut instance.record.retry_timers);
        let replies = std::mem::take(&mut instance.record.retry_replies);
        self.routing.load_run(&mut instance)?;
        let facts = self
            .routing
            .program_of(&instance)?
            .worker(&instance.record.worker)
            .unwrap_or_default();
        if facts.restarts_from_start {
            let program = instance.record.program;
            self.restart_from_start(handle, instance, program)?;
            return self.redeliver(replies);
        }
        if self.routing.has_newer_program(&instance.record, &facts)? {
            let stamp = self.routing.records.own_stamp(Some(&instance.record.cause));
            instance.record.retry_replies = replies;
            self.cache.put(handle, instance);
            // This cannot fail: the program was just checked to have the worker.
            return self.restart(address, stamp, None).map(drop);
        }
        // Command trees keep their released order, in which the timers come first.
        self.deliver_held(handle, instance, (replies, timers), facts.is_async)
    }

    /// Resumes an instance by delivering its held replies and timers, and then its mailbox.
    pub(in crate::shard) fn resume(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
    ) -> Result<(), ShardError> {
        if instance.record.is_suspended() {
            return self.catch_up(handle, instance);
        }
        if let Some(due_ms) = instance.record.backoff_until_ms {
            let address = instance.record.address.clone();
            self.cache.put(handle, instance);
            return if due_ms <= self.routing.records.now_ms {
                self.end_backoff(&address)
            } else {
                Ok(())
            };
        }
        let timers = std::mem::take(&mut instance.record.retry_timers);
        let replies = std::mem::take(&mut instance.record.retry_replies);
        self.routing.load_run(&mut instance)?;
        let replies_first = self
            .routing
            .records
            .semantics
            .retries_replies_before_timers();
        self.deliver_held(handle, instance, (replies, timers), replies_first)
    }

    /// With `replies_first`, a reply that arrived in time takes precedence over its timeout.
    fn deliver_held(
        &mut self,
        handle: CacheHandle,
        instance: Box<Instance>,
        (replies, timers): (Vec<Message>, Vec<u64>),
        replies_first: bool,
    ) -> Result<(), ShardError> {
        if !replies_first {
            self.release(handle, instance, timers)?;
            return self.redeliver(replies);
        }
        let address = instance.record.address.clone();
        self.cache.put(handle, instance);
        self.redeliver(replies)?;
        match self.take(&address)? {
            Some((handle, instance)) => self.release(handle, instance, timers),
            None => Ok(()),
        }
    }

    fn release(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        timers: Vec<u64>,
    ) -> Result<(), ShardError> {
        let address = instance.record.address.clone();
        self.routing.queue_wake(&mut instance);
        self.cache.put(handle, instance);
        for timer in timers {
            self.fire_again(&address, timer)?;
        }
        Ok(())
    }

    /// Starts a new run with the same configuration and mailbox. `program` must have the instance's worker.
    pub(crate) fn restart_from_start(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        program: ProgramId,
    ) -> Result<(), ShardError> {
        let failures = instance.record.failures;
        let reason = self.routing.records.wording().restarted_from_start();
        self.routing.fail_held_calls(&mut instance, reason)?;
        self.routing.note_replaced(&mut instance)?;
        self.cancel_timers(&mut instance);
        self.routing.release_resources(&mut instance)?;
        self.routing
            .records
            .end_spans(&mut instance, vm::spans::Ending::Restarted, None);
        let record = &instance.record;
        let spawn = spawn_again(record, program, record.cause.clone());
        let address = record.address.clone();
        instance.record.status = InstanceStatus::Failed;
        // The next run inherits the renewals from this snapshot.
        if self
            .routing
            .program_of(&instance)?
            .rules_of(&instance.record.worker)
            .never_guesses_keys()
            && let Some(run) = instance.run.as_ref()
        {
            instance.record.snapshot = Some(run.snapshot());
        }
        *instance.run = None;
        self.cache.put(handle, instance);
        // This cannot fail: the program is installed and has the worker.
        let _ = self.start_run(spawn, StartedBy::Message)?;
        if let Some((handle, mut instance)) = self.take(&address)? {
            if instance.record.status == InstanceStatus::Running {
                instance.record.failures = failures;
            }
            self.cache.put(handle, instance);
        }
        Ok(())
    }
}

impl Records {
    /// Returns whether the run failed on a non-retryable error from a service or child, so that a retry would fail
    /// again. Before version 3 it was retried anyway.
    fn is_permanent_error(&self, trigger: &TurnTrigger, thrown: &Thrown) -> bool {
        let passing = thrown
            .value
            .as_ref()
            .and_then(|value| value.property("passing"));
        self.semantics.exposes_retry_hints()
            && matches!(trigger.input, TurnInput::Reply { .. })
            && passing == Some(&Data::Boolean(false))
    }
}

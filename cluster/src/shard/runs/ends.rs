//! Handles the result of a turn, and ends runs that complete, fail or are killed.
//!
//! An ended run leaves no timers. Its mailbox messages go to the next run or become dead letters.

use std::sync::Arc;

use transport::MessageId;
use vm::Intent;
use vm::spans::Ending;

use crate::engine::{End, Program, Run, Thrown, exit};
use crate::entries::action::{Action, RunEnded};
use crate::limits::BODY_BYTES_MAX;
use crate::message::{Body, Message, Parcel};
use crate::record::{InstanceRecord, InstanceStatus, TurnInput};
use crate::shard::runs::first_messages::left_in_mailbox;
use crate::shard::state::cache::Instance;
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::deliver::argument_of;
use crate::shard::turns::scheduled_runs::is_schedule_call;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError, Workers};

/// How long a restarted run must last before its failure count is reset.
const SETTLED_MS: u64 = 60_000;

impl Workers {
    /// Updates an instance according to how its turn ended.
    pub(crate) fn after_turn(
        &mut self,
        program: &Arc<dyn Program>,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        end: End,
        before: Option<Box<dyn Run>>,
    ) -> Result<(), ShardError> {
        if let Some(thrown) = self.routing.records.postponed_error(program, instance) {
            return match end {
                End::Waiting => {
                    self.routing.queue_wake(instance);
                    Ok(())
                }
                _ => {
                    self.routing.records.emit_failed(instance, &thrown, None);
                    self.end_run(instance, InstanceStatus::Failed, None, Some(&thrown))
                }
            };
        }
        match end {
            End::Waiting => {
                if !self.keeps_failure_count(program, &instance.record) {
                    instance.record.failures = 0;
                }
                instance.record.error = None;
                self.routing.queue_wake(instance);
                Ok(())
            }
            End::Completed(result) => {
                if instance.view().is_deleted() {
                    self.routing.records.note_deletion(instance)?;
                }
                self.end_run(instance, InstanceStatus::Completed, Some(&result), None)
            }
            End::KilledSelf => self.end_run(instance, InstanceStatus::Killed, None, None),
            // A cancelled run is never restarted.
            End::Failed(thrown) if thrown.failure.code == vm::CANCELLED => {
                self.routing.records.reject_mailbox(instance)?;
                self.end_run(instance, InstanceStatus::Killed, None, Some(&thrown))
            }
            End::Failed(thrown) => {
                if let (Some(run), Some(before)) = (&mut *instance.run, before) {
                    run.roll_back_to(&*before);
                }
                self.back_off_or_fail(program, instance, trigger, thrown)
            }
            End::Trapped(thrown) => {
                // The input becomes a dead letter, unless it is a reply that the restart will deliver again.
                let is_reply = matches!(trigger.input, TurnInput::Reply { .. });
                let restarts = Workers::backoff_ms(program, instance, trigger).is_some()
                    && !self.is_fatal(program, instance, &thrown);
                if !(is_reply && restarts
                    || self
                        .routing
                        .records
                        .report_limit(instance, trigger, &thrown))
                {
                    self.routing
                        .records
                        .reject_input(instance, trigger, &thrown)?;
                }
                self.continue_after_throw(program, instance, trigger, thrown)
            }
            End::Deferred | End::Suspended(_) => unreachable!("the input of such a turn is kept"),
        }
    }

    /// Ends a run. Messages that it has sent are still delivered.
    pub(crate) fn end_run(
        &mut self,
        instance: &mut Instance,
        status: InstanceStatus,
        result: Option<&Body>,
        error: Option<&Thrown>,
    ) -> Result<(), ShardError> {
        self.cancel_timers(instance);
        self.routing.release_resources(instance)?;
        let ending = match (status, error) {
            (InstanceStatus::Killed, None) => Ending::Killed,
            _ => Ending::Finished,
        };
        let failure = error.map(|thrown| &thrown.failure);
        self.routing.records.end_spans(instance, ending, failure);
        self.routing.records.leave_mailbox(instance, status)?;
        instance.record.status = status;
        if let Some(mut run) = instance.run.take() {
            let is_released = status == InstanceStatus::Completed
                && self.routing.records.release_input(&mut instance.record)?;
            let smaller = is_released.then(|| run.view().snapshot_without_input());
            instance.record.snapshot = Some(smaller.flatten().unwrap_or_else(|| run.snapshot()));
            self.routing.records.label(&instance.record, &mut *run)?;
            let cause = instance.record.cause.clone();
            self.notify_readers(instance, &*run, &cause, 0)?;
        }
        let record = &mut *instance.record;
        record.ended_ms = Some(self.routing.records.now_ms);
        record.retry_timers.clear();
        record.result = result.cloned();
        record.error = error.map(|thrown| thrown.failure.clone());
        self.set_retention_timer(instance)?;
        if self.routing.records.observed {
            let record = &instance.record;
            self.routing
                .records
                .actions
                .push(Action::RunEnded(RunEnded {
                    instance: record.address.clone(),
                    run: record.run,
                    status,
                    result: result.cloned(),
                    error: record.error.clone(),
                }));
        }
        self.routing
            .notify_watcher(instance, status, result, error)?;
        self.routing.queue_wake(instance);
        Ok(())
    }

    pub(in crate::shard) fn cancel_timers(&mut self, instance: &mut Instance) {
        let record = &mut *instance.record;
        for set in std::mem::take(&mut *record.timers) {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Worker,
                record.slot,
                set.timer,
                set.due_ms,
            );
        }
        record.is_paused = false;
        self.routing.records.discard_suspension(record);
        self.cancel_unread(record);
        if let Some(due_ms) = record.backoff_until_ms.take() {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Backoff,
                record.slot,
                0,
                due_ms,
            );
        }
        if let Some(idle) = record.idle.take() {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Idle,
                record.slot,
                0,
                idle.due_ms,
            );
        }
    }
}

impl Workers {
    /// Returns whether the failure count survives a successful turn. A run that restarts from the beginning may reach
    /// the same failure again, so it must first last for `SETTLED_MS`.
    fn keeps_failure_count(&self, program: &Arc<dyn Program>, record: &InstanceRecord) -> bool {
        let records = &self.routing.records;
        let restarts_from_start = || {
            let facts = program.worker(&record.worker);
            facts.is_some_and(|facts| facts.restarts_from_start)
        };
        record.failures > 0
            && records.semantics.resets_failures_after_progress()
            && records.now_ms.saturating_sub(record.started_ms) < SETTLED_MS
            && restarts_from_start()
    }
}

impl Records {
    /// Returns whether `after_turn` takes a run that restarts back to its state before a turn that has counted.
    pub(in crate::shard) fn undoes_failed_turn(
        &self,
        program: &Arc<dyn Program>,
        instance: &Instance,
        end: &End,
    ) -> bool {
        matches!(end, End::Failed(thrown) if thrown.failure.code != vm::CANCELLED)
            && self.postponed_error(program, instance).is_none()
    }

    /// Answers a worker whose call has exceeded a limit as if the method had a bug, so that it waits for a fix. A dead letter
    /// would perform the call a second time. Returns false for any other failed turn.
    fn report_limit(
        &mut self,
        instance: &Instance,
        trigger: &TurnTrigger,
        thrown: &Thrown,
    ) -> bool {
        let (record, failure) = (&instance.record, &thrown.failure);
        let TurnInput::Message {
            from: Some(from),
            call: Some(call),
            ..
        } = &trigger.input
        else {
            return false;
        };
        let is_reported = self.semantics.announces_limits()
            && vm::codes::is_limit(&failure.code)
            && call.handles_errors()
            && instance.view().has_methods();
        if is_reported {
            let origin = vm::ErrorOrigin {
                stack: Vec::new(),
                is_bug: true,
                is_rolled_back: true,
            };
            let stamp = self.own_stamp(Some(&trigger.stamp));
            let body = Body::from_data(origin.reply(&failure.code, &failure.message));
            self.error_replies.push(Message {
                hops: trigger.hops + 1,
                ..Message::new(
                    stamp,
                    Some(record.address.clone()),
                    from.clone(),
                    body,
                    Intent::Reply(*call),
                )
            });
        }
        is_reported
    }

    /// Turns the message whose turn threw into a dead letter.
    pub(in crate::shard) fn reject_input(
        &mut self,
        instance: &Instance,
        trigger: &TurnTrigger,
        thrown: &Thrown,
    ) -> Result<(), ShardError> {
        // A subscription update needs no dead letter, because a new subscription receives the current value.
        let is_update = matches!(trigger.input, TurnInput::SourceUpdate { .. });
        let Some(message) = trigger
            .as_message(&instance.record.address)
            .filter(|_| !is_update)
        else {
            return Ok(());
        };
        let step = Some(instance.record.step);
        self.dead_letter(Message { hops: 0, ..message }, thrown.failure.clone(), step)
    }

    /// Turns the mailbox of a cancelled run into dead letters, because a new run would redo the work that was just
    /// undone.
    pub(in crate::shard) fn reject_mailbox(
        &mut self,
        instance: &mut Instance,
    ) -> Result<(), ShardError> {
        instance.record.mailbox.offered = instance.record.mailbox.first;
        let mut awaiting_result = Vec::new();
        while let Some((number, message)) = self.mailbox_take(instance)? {
            if instance.view().is_workflow()
                && argument_of(&message, vm::reserved::RESULT).is_some()
            {
                awaiting_result.push((number, message));
                continue;
            }
            let cause = left_in_mailbox(&instance.record.address, "cancelled");
            self.dead_letter(message, cause, None)?;
        }
        for (number, message) in awaiting_result {
            self.mailbox_return(instance, number, &message);
        }
        Ok(())
    }

    /// Turns the replies that an ended run had not processed into dead letters. Semantics version 1 does the same with
    /// mailbox messages; later versions leave them for the next run.
    fn leave_mailbox(
        &mut self,
        instance: &mut Instance,
        status: InstanceStatus,
    ) -> Result<(), ShardError> {
        let mut pending = std::mem::take(&mut instance.record.retry_replies);
        instance.record.mailbox.offered = instance.record.mailbox.first;
        while !self.carries_over()
            && let Some((_, message)) = self.mailbox_take(instance)?
        {
            pending.push(message);
        }
        let is_update = |message: &Message| matches!(message.intent, Intent::Emit(..));
        for message in pending.into_iter().filter(|message| !is_update(message)) {
            let cause = left_in_mailbox(&instance.record.address, status.as_str());
            self.dead_letter(message, cause, None)?;
        }
        Ok(())
    }
}

impl Routing {
    fn notify_watcher(
        &mut self,
        instance: &mut Instance,
        status: InstanceStatus,
        result: Option<&Body>,
        error: Option<&Thrown>,
    ) -> Result<(), ShardError> {
        let record = &mut *instance.record;
        let Some(watcher) = record.watcher.clone() else {
            return Ok(());
        };
        let call = self.records.take_caller(record.slot)?;
        if call.is_some() {
            // The instance's next run is not part of this call.
            record.watcher = None;
        }
        let origin = self.records.run_origin(record.run_number);
        let last = origin.message(record.step, u32::MAX - 1);
        let time = self.records.tick();
        let id = MessageId::derived(record.cause.root, &last, time);
        let stamp = record.cause.caused(id, time);
        // An oversized result must not prevent the notice from arriving.
        let fits = |result: &&Body| result.bytes().len() <= BODY_BYTES_MAX / 2;
        // Before version 2 the watcher did not receive the thrown value.
        let with_value = self.records.semantics.notifies_parent_of_failure_value();
        let body = match call {
            None => {
                let error = error.map(|thrown| exit::error(thrown, with_value));
                exit::notice(&record.address, status, result.filter(fits), error)
            }
            // A schedule only needs to know that the run ended, so omit the result.
            Some(call) if is_schedule_call(call) => Body::default(),
            Some(_) if status == InstanceStatus::Completed => exit::reply(result),
            Some(_) => exit::failure_reply(&record.address, error),
        };
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(record.address.clone()),
            watcher,
            body,
            call.map_or(Intent::Send, Intent::Reply),
        )))
    }
}

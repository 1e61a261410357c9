//! Failures of instances that go on: which message is passed over, which instance rests, and when it is too often.
//!
//! Before it: `turn`. After it: the next message, a rest and another try, or the end of the run (`ends`).
//! Guarantees: an instance that goes on has the state that it had before the failing turn; no message whose turn
//! threw ends a run that goes on at its wait.
//! Leaves to others: what `restart` says (`engine`), what a run leaves to the next one (`next_run`).

use std::sync::Arc;

use transport::Address;
use vm::Data;

use crate::engine::{Program, Thrown};
use crate::message::ProgramId;
use crate::record::{InstanceStatus, TurnInput};
use crate::shard::runs::new_records::spawn_again;
use crate::shard::runs::starts::StartedBy;
use crate::shard::state::hot::{Instance, Place};
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::turn::Given;
use crate::shard::{Records, ShardError, Workers};

impl Workers {
    /// Lets an instance go on after a turn that threw, or ends its run. A message is a dead letter then: trying it again
    /// would fail again, so an instance that goes on at its wait takes the next one at once.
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

    /// Lets an instance rest, with the timer or reply that it is to try again. `attempts` failures in a row end its run.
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
            // The new beginning does not meet that message again: this is no row of failures.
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

    /// Whether the script says that the run is over after this error.
    pub(in crate::shard) fn gives_up(
        &self,
        program: &Arc<dyn Program>,
        instance: &Instance,
        thrown: &Thrown,
    ) -> bool {
        let limits = &self.outbox.records.limits.turn;
        program.gives_up(&instance.record.worker, thrown, limits)
    }

    /// The rest of an instance that has failed on an input; none where it stays failed.
    pub(in crate::shard) fn rest_ms(
        program: &Arc<dyn Program>,
        instance: &Instance,
        given: &Given,
    ) -> Option<u64> {
        // A run that fails at its start has no wait to go back to.
        if matches!(
            given.input,
            TurnInput::Start { .. } | TurnInput::Restart { .. }
        ) {
            return None;
        }
        let record = &instance.record;
        program.rest_after_ms(&record.worker, record.failures + 1)
    }

    /// Lets an instance go on after its rest.
    pub(crate) fn rested(&mut self, address: &Address) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let due = instance.record.rests_until_ms;
        let running = instance.record.status == InstanceStatus::Running;
        // A pause outlasts a rest; whoever ends it asks again.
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
            // That the program has the worker was checked just now.
            return self.restart(address, stamp).map(drop);
        }
        self.release(place, instance, timers)?;
        self.answer_again(replies)
    }

    /// Lets an instance go on that was told to hold still: with its timers that came due, its replies, its
    /// mailbox.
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
        // An answer that came in time is worth more than the end of that time. Before version 3 the timers came first.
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

    /// A new run with the configuration of the old, in a program that has its worker; its mailbox stays.
    pub(crate) fn begin_again(
        &mut self,
        place: Place,
        mut instance: Box<Instance>,
        program: ProgramId,
    ) -> Result<(), ShardError> {
        let failures = instance.record.failures;
        self.outbox
            .refuse_held(&mut instance, "its run began anew")?;
        self.outbox.note_replaced(&mut instance)?;
        self.cancel_timers(&mut instance);
        self.outbox.leave_sources(&mut instance)?;
        let record = &instance.record;
        let spawn = spawn_again(record, program, record.cause.clone());
        let address = record.address.clone();
        instance.record.status = InstanceStatus::Failed;
        *instance.run = None;
        self.hot.put(place, instance);
        // The program is held, so the run begins; that its worker is there was checked before.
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
    /// Whether a run failed because its service, or its child, said an error that does not pass: it would fail on the same
    /// answer again. Before version 3 it did.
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

//! Implements the `idle` option, which ends instances that receive no messages for a given time.
//!
//! A message costs nothing, because the timer is reset only when it fires. The end is a history step. Work in progress
//! postpones it. A run that would leave work unfinished is cancelled instead of completed, so that its sagas are undone
//! and it does not look like a success.

use transport::{Address, HopKind, HybridTime};
use vm::activity::Activity;

use crate::engine::WorkerFacts;
use crate::record::{Idle, InstanceRecord, InstanceStatus, TurnInput, TurnOutcome};
use crate::shard::state::cache::Instance;
use crate::shard::state::timers::TimerKind;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{ShardError, Workers};

/// The key of the sender that history shows when `idle` cancels a run.
pub const IDLE_SENDER_KEY: &str = "~idle";

impl Workers {
    pub(in crate::shard) fn start_idle_timer(
        &mut self,
        instance: &mut Instance,
        facts: &WorkerFacts,
    ) {
        // The default idle timeout applies neither to daemons nor to reactive functions, which end without subscribers.
        let ends = !facts.daemon && !facts.reactive;
        let default_ms = if ends {
            self.routing.records.limits.idle_ms
        } else {
            None
        };
        if let Some(after_ms) = facts.idle_ms.or(default_ms) {
            self.reset_idle_timer(instance, after_ms);
        }
    }

    fn reset_idle_timer(&mut self, instance: &mut Instance, after_ms: u64) {
        let due_ms = instance.record.last_input_ms.saturating_add(after_ms);
        self.check_idle_at(&mut instance.record, after_ms, due_ms);
    }

    fn check_idle_at(&mut self, record: &mut InstanceRecord, after_ms: u64, due_ms: u64) {
        record.idle = Some(Idle { after_ms, due_ms });
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::Idle,
            record.slot,
            0,
            due_ms,
            &record.address,
        );
    }

    /// Implements [`Shard::backdate`](crate::shard::Shard::backdate).
    pub(in crate::shard) fn backdate(
        &mut self,
        address: &Address,
        input_ms: u64,
        timers_ms: u64,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        if let Some(idle) = instance.record.idle {
            let records = &mut self.routing.records;
            let record = &mut *instance.record;
            self.timers.cancel(
                &mut *records.store,
                TimerKind::Idle,
                record.slot,
                0,
                idle.due_ms,
            );
            // The run has survived every check since that input, and each has restarted its idle time.
            let since_check_ms = records.now_ms.saturating_sub(input_ms) % idle.after_ms.max(1);
            record.last_input_ms = records.now_ms - since_check_ms;
            for timer in record.timers.iter_mut() {
                timer.cause.time = HybridTime::new(timers_ms, 0);
            }
            self.reset_idle_timer(&mut instance, idle.after_ms);
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Handles the idle timer: ends the instance, or sets the timer again.
    pub(crate) fn end_if_idle(&mut self, address: &Address) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let record = &mut instance.record;
        let running = record.status == InstanceStatus::Running;
        let due = record
            .idle
            .filter(|idle| idle.due_ms <= self.routing.records.now_ms);
        let (true, Some(idle)) = (running, due) else {
            self.cache.put(handle, instance);
            return Ok(());
        };
        record.idle = None;
        let now_ms = self.routing.records.now_ms;
        let activity = self.activity(&mut instance)?;
        let record = &mut *instance.record;
        if record.mailbox.waiting > 0 || record.is_paused || activity.is_working {
            record.last_input_ms = now_ms;
        }
        if record.last_input_ms.saturating_add(idle.after_ms) > now_ms {
            self.reset_idle_timer(&mut instance, idle.after_ms);
        } else if let Some(end_ms) = end_of_long_delay(record, &activity, idle.after_ms) {
            // Restart the idle time when the delay ends. Keep checking until then, as a message may end it early.
            let next_ms = now_ms.saturating_add(idle.after_ms);
            let due_ms = if end_ms <= next_ms {
                end_ms.max(now_ms).saturating_add(idle.after_ms)
            } else {
                next_ms
            };
            self.check_idle_at(record, idle.after_ms, due_ms);
        } else if let Some(unfinished) = activity.unfinished {
            let stamp = self.routing.records.own_stamp(Some(&record.cause));
            if self.routing.cancels_only_handlers(&instance)? {
                let due_ms = now_ms.saturating_add(idle.after_ms);
                self.check_idle_at(&mut instance.record, idle.after_ms, due_ms);
            }
            self.cache.put(handle, instance);
            self.cancel(address, stamp, address.with_key(IDLE_SENDER_KEY).ok())?;
            return self.explain_cancellation(address, unfinished);
        } else {
            self.complete_idle_run(&mut instance)?;
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Returns the run's work in progress, if the active semantics consider it.
    fn activity(&mut self, instance: &mut Instance) -> Result<Activity, ShardError> {
        if !self.routing.records.semantics.idle_considers_work() {
            return Ok(Activity::default());
        }
        self.routing.load_run(instance)?;
        let mut activity = instance.view().activity();
        activity.is_working |= instance.record.holds_inputs();
        Ok(activity)
    }

    /// Appends the reason to the error of a run that `idle` just cancelled, unless the run is still undoing sagas.
    fn explain_cancellation(
        &mut self,
        address: &Address,
        unfinished: &str,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        if let Some(error) = &mut instance.record.error {
            error.message += &format!(" (its `idle` time ran out, and {unfinished})");
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Completes an idle run or a reactive function without subscribers, and records that as a history step.
    pub(in crate::shard) fn complete_idle_run(
        &mut self,
        instance: &mut Instance,
    ) -> Result<(), ShardError> {
        let cause = instance.record.cause.clone();
        let stamp = self
            .routing
            .records
            .input_stamp(&instance.record, &cause, HopKind::Timer);
        instance.record.step += 1;
        instance.record.cause = stamp.clone();
        self.routing.load_run(instance)?;
        let trigger = TurnTrigger::input(stamp, TurnInput::Idle);
        self.routing
            .records
            .note_without_turn(instance, &trigger, &TurnOutcome::Completed)?;
        self.end_run(instance, InstanceStatus::Completed, None, None)
    }
}

/// Returns the end of a loop's delay that is longer than the idle timeout and began before the timeout expired. Only
/// such a delay postpones the idle timeout; otherwise a heartbeat loop would keep its run alive forever.
fn end_of_long_delay(record: &InstanceRecord, activity: &Activity, after_ms: u64) -> Option<u64> {
    let idle_from_ms = record.last_input_ms.saturating_add(after_ms);
    let delays = record.timers.iter().filter(|timer| {
        let started_ms = timer.cause.time.millis();
        activity.loop_timers.contains(&timer.timer)
            && started_ms < idle_from_ms
            && started_ms.saturating_add(after_ms) < timer.due_ms
    });
    delays.map(|timer| timer.due_ms).max()
}

//! Fires due timers.
//!
//! A timer that its instance no longer waits for does nothing. One that fires during a pause or backoff is held.

use transport::{Address, HopKind, Stamp};

use crate::record::{InstanceStatus, TurnInput};
use crate::shard::state::queue::Job;
use crate::shard::state::timers::{DueTimer, TimerKind};
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{ShardError, Workers};

impl Workers {
    /// Fires a timer that was held during a pause or backoff. If an earlier turn failed, the timer is held again.
    pub(in crate::shard) fn fire_again(
        &mut self,
        address: &Address,
        timer: u64,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let record = &mut *instance.record;
        let is_suspended = record.holds_inputs();
        if is_suspended {
            record.retry_timers.push(timer);
        }
        if is_suspended || record.status != InstanceStatus::Running {
            self.cache.put(handle, instance);
            return Ok(());
        }
        if self.routing.records.semantics.suspends_runs() {
            let now_ms = self.routing.records.now_ms;
            record
                .timers
                .retain(|set| set.timer != timer || set.due_ms > now_ms);
        }
        let cause = record.cause.clone();
        let stamp = self
            .routing
            .records
            .input_stamp(&instance.record, &cause, HopKind::Timer);
        let input = TurnInput::Timer { timer };
        self.turn(handle, instance, &TurnTrigger::input(stamp, input))
    }

    /// Fires a worker's timer.
    pub(crate) fn fire(
        &mut self,
        address: &Address,
        timer: u64,
        cause: &Stamp,
    ) -> Result<(), ShardError> {
        self.follow_deploy(address)?;
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let set = instance
            .record
            .timers
            .iter()
            .position(|set| set.timer == timer && set.due_ms <= self.routing.records.now_ms);
        let running = instance.record.status == InstanceStatus::Running;
        let (Some(at), true) = (set, running) else {
            self.cache.put(handle, instance);
            return Ok(());
        };
        // A suspended run needs the due time, to order the timer among its other held inputs.
        if !instance.record.is_suspended() {
            instance.record.timers.remove(at);
        }
        if instance.record.holds_inputs() {
            instance.record.retry_timers.push(timer);
            self.cache.put(handle, instance);
            return Ok(());
        }
        let stamp = self
            .routing
            .records
            .input_stamp(&instance.record, cause, HopKind::Timer);
        let input = TurnInput::Timer { timer };
        self.turn(handle, instance, &TurnTrigger::input(stamp, input))
    }

    pub(crate) fn timer_job(&mut self, due: DueTimer) -> Result<(), ShardError> {
        let job = match due.kind {
            TimerKind::Backoff => Job::BackoffEnded(due.owner),
            TimerKind::Service => Job::Service(due.owner),
            TimerKind::Retire => Job::Retire {
                instance: due.owner,
                ended_ms: due.timer,
            },
            TimerKind::History => Job::Checkpoint(due.owner),
            TimerKind::Tables => Job::RemoveTables { slot: due.slot },
            TimerKind::Idle => Job::Idle(due.owner),
            TimerKind::Tick => Job::Tick(due.owner),
            TimerKind::Unread => Job::Unread(due.owner),
            TimerKind::Limiter => Job::Limiter {
                limiter: due.owner,
                group: due.timer,
            },
            TimerKind::Overdue => Job::Overdue {
                instance: due.owner,
                run: due.timer,
            },
            TimerKind::Message => return self.release_delayed(&due.owner, due.timer),
            TimerKind::Gate => return self.grant_permits(&due.owner),
            TimerKind::Early => return self.expire_early(&due.owner, due.timer),
            TimerKind::StepResult => {
                return self.expire_step_result(&due.owner, [due.slot, due.timer]);
            }
            // No job is needed: after every entry, the leader is asked to continue any deferred jobs that can run.
            TimerKind::Lanes => return Ok(()),
            TimerKind::Worker => {
                let Some((handle, instance)) = self.take(&due.owner)? else {
                    return Ok(());
                };
                let mut set = instance.record.timers.iter();
                let cause = set
                    .find(|set| set.timer == due.timer && set.due_ms == due.due_ms)
                    .map(|set| set.cause.clone());
                self.cache.put(handle, instance);
                let Some(cause) = cause else { return Ok(()) };
                Job::Timer {
                    instance: due.owner,
                    timer: due.timer,
                    cause,
                }
            }
        };
        self.routing.push(job);
        Ok(())
    }
}

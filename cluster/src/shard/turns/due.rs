//! Fires due timers.
//!
//! A timer that its instance no longer waits for does nothing. One that fires during a pause or backoff is held.

use transport::{Address, HopKind, Stamp};

use crate::record::{InstanceStatus, TurnInput};
use crate::shard::state::queue::Job;
use crate::shard::state::timers::{Due, TimerKind};
use crate::shard::turns::turn::Given;
use crate::shard::{ShardError, Workers};

impl Workers {
    /// Fires a timer that was held during a pause or backoff. If an earlier turn failed, the timer is held again.
    pub(in crate::shard) fn fire_again(
        &mut self,
        address: &Address,
        timer: u64,
    ) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let record = &mut *instance.record;
        let rests = record.holds_still();
        if rests {
            record.retry_timers.push(timer);
        }
        if rests || record.status != InstanceStatus::Running {
            self.hot.put(place, instance);
            return Ok(());
        }
        let cause = record.cause.clone();
        let stamp = self
            .outbox
            .records
            .input_stamp(&instance.record, &cause, HopKind::Timer);
        let input = TurnInput::Timer { timer };
        self.turn(place, instance, &Given::input(stamp, input))
    }

    /// Fires a worker's timer.
    pub(crate) fn fire(
        &mut self,
        address: &Address,
        timer: u64,
        cause: &Stamp,
    ) -> Result<(), ShardError> {
        let Some((place, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let set = instance
            .record
            .timers
            .iter()
            .position(|set| set.timer == timer && set.due_ms <= self.outbox.records.now_ms);
        let running = instance.record.status == InstanceStatus::Running;
        let (Some(at), true) = (set, running) else {
            self.hot.put(place, instance);
            return Ok(());
        };
        instance.record.timers.remove(at);
        if instance.record.holds_still() {
            instance.record.retry_timers.push(timer);
            self.hot.put(place, instance);
            return Ok(());
        }
        let stamp = self
            .outbox
            .records
            .input_stamp(&instance.record, cause, HopKind::Timer);
        let input = TurnInput::Timer { timer };
        self.turn(place, instance, &Given::input(stamp, input))
    }

    /// Queues the job for a due timer.
    pub(crate) fn timer_job(&mut self, due: Due) -> Result<(), ShardError> {
        let job = match due.kind {
            TimerKind::Rest => Job::Rested(due.owner),
            TimerKind::Service => Job::Service(due.owner),
            TimerKind::Retire => Job::Retire {
                instance: due.owner,
                ended_ms: due.timer,
            },
            TimerKind::Idle => Job::Idle(due.owner),
            TimerKind::Tick => Job::Tick(due.owner),
            TimerKind::Unread => Job::Unread(due.owner),
            TimerKind::Gate => Job::Gate {
                gate: due.owner,
                group: due.timer,
            },
            TimerKind::Overdue => Job::Overdue {
                instance: due.owner,
                run: due.timer,
            },
            // The entry that fires it asks the leader to continue with the lanes.
            TimerKind::Lanes => return Ok(()),
            TimerKind::Worker => {
                let Some((place, instance)) = self.take(&due.owner)? else {
                    return Ok(());
                };
                let mut set = instance.record.timers.iter();
                let cause = set
                    .find(|set| set.timer == due.timer && set.due_ms == due.due_ms)
                    .map(|set| set.cause.clone());
                self.hot.put(place, instance);
                let Some(cause) = cause else { return Ok(()) };
                Job::Timer {
                    instance: due.owner,
                    timer: due.timer,
                    cause,
                }
            }
        };
        self.outbox.push(job);
        Ok(())
    }
}

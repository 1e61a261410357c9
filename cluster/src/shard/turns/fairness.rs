//! Decides which job runs next, so that the backlog of one worker does not delay the others.
//!
//! Jobs run in the order of the run queue until a command's budget is spent. The rest is deferred to lanes, one queue
//! per worker or service. Later jobs are also deferred if their worker has a lane, is paused, or is over a quota.
//! `Command::Slice` runs the lanes round-robin.
//!
//! All jobs for one worker keep their order. Budgets are counted per command, so batching changes nothing. Without
//! `Command::Share`, as in the sandbox and before semantics version 4, the run queue is strictly FIFO.

use transport::Address;
use vm::Intent;

use crate::keys;
use crate::message::{Message, Parcel};
use crate::record::LaneRecord;
use crate::shard::state::lanes::Lane;
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{Records, Routing, ShardError, Workers};

/// If a turn exceeds this many command budgets (about 10 ms), the worker's further jobs run in the background.
const LONG_TURN_SHARES: u64 = 5;

/// How long an empty lane stays after such a turn, so that a loop around `sleep` also runs in the background.
const LONG_TURN_LINGER_MS: u64 = 1_000;

/// The instructions that a client's message spends on its worker's backlog when it is deferred: a few light turns.
const CATCH_UP_INSTRUCTIONS: u64 = 2_000;

impl Records {
    /// Returns the instructions that the current command may spend on jobs.
    fn spent_max(&self) -> u64 {
        self.budget.limit(self.limits.command_instructions)
    }

    /// Returns whether the current command may run another job.
    pub(in crate::shard) fn has_budget(&self) -> bool {
        self.budget.spent() < self.spent_max()
    }

    fn is_over_quota(&self, name: &Address) -> bool {
        let quota = self.quotas.get(name.namespace());
        quota.is_some_and(|quota| quota.is_full() || quota.is_throttled(self.now_ms))
    }
}

impl Routing {
    fn lane_of(&self, job: &Job) -> Lane {
        // While all callers are being stopped, defer withdrawals: each would free capacity to send another request.
        if let Job::Parcel(Parcel::Message(message)) = job
            && let (Intent::Withdraw(_), Some(caller)) = (message.intent, &message.from)
            && self.is_stopping(caller)
            && self.is_for_service(job)
        {
            return Some(caller.without_key());
        }
        let target = job.target()?;
        // Output uses its owner's lane, so that a child's output and its messages to the same parent stay in order.
        let owner = self.records.output_owner(target);
        Some(owner.as_ref().unwrap_or(target).without_key())
    }

    /// Returns whether a job must wait in its worker's queue of deferred jobs even if the command has budget left.
    pub(crate) fn defers(&self, job: &Job) -> bool {
        if self.lanes.is_empty() && self.controls.is_empty() && self.records.quotas.is_empty() {
            return false;
        }
        let lane = self.lane_of(job);
        let is_held = |name: &Address| {
            self.is_suspended(name) || self.records.is_over_quota(name) && !self.is_for_service(job)
        };
        self.lanes.get(&lane).is_some() || lane.as_ref().is_some_and(is_held)
    }

    /// Returns whether a worker is paused, or all its instances are being stopped. During a stop, a freed `limit` slot
    /// could otherwise go to an instance that has not been stopped yet, which would then perform its side effects.
    fn is_suspended(&self, name: &Address) -> bool {
        self.is_paused(name) || self.is_stopping(name)
    }

    /// Returns whether a lane is empty, and only kept because its last turn was long.
    fn lingers(&self, record: &LaneRecord) -> bool {
        record.has_long_turns
            && record.queued() == 0
            && self.records.now_ms < record.since_ms + LONG_TURN_LINGER_MS
            && self.records.semantics.remembers_long_turns()
    }

    fn can_run(&self, lane: &Lane, record: &LaneRecord) -> bool {
        let Some(name) = lane else { return true };
        if self.lingers(record) {
            return false;
        }
        let is_exempt = !record.is_worker || record.first < record.drain_until;
        !self.is_suspended(name) && (is_exempt || !self.records.is_over_quota(name))
    }

    fn runnable_lanes(&self) -> impl Iterator<Item = (&Lane, &LaneRecord)> {
        let lanes = self.lanes.iter();
        lanes.filter(|(lane, record)| self.can_run(lane, record))
    }

    /// Returns whether the leader must propose `Continue`.
    pub(in crate::shard) fn has_runnable_jobs(&self) -> bool {
        !self.queue.is_empty() || self.runnable_lanes().next().is_some()
    }

    pub(in crate::shard) fn defer(&mut self, job: &Job) {
        let lane = self.lane_of(job);
        self.push_to_lane(&lane, job);
    }
}

impl Workers {
    /// Runs the run queue within the command's budget.
    pub(crate) fn run_queue(&mut self) -> Result<(), ShardError> {
        self.run_queue_until(self.routing.records.spent_max())
    }

    /// Runs the run queue after a batch of deliveries or timers. One entry can hold a batch from every other shard, so
    /// all such commands in one millisecond of shard time share one budget. A budget per entry would make the result
    /// depend on how commands are batched.
    pub(crate) fn run_queue_pooled(&mut self) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        if records.budget.share.is_none() {
            return self.run_queue();
        }
        records.budget.enter_pool(records.now_ms);
        self.run_queue()?;
        let records = &mut self.routing.records;
        records.budget.leave_pool(records.now_ms);
        records
            .store
            .put(&keys::POOL, keys::encode_record(&records.budget.pool()));
        Ok(())
    }

    fn run_queue_until(&mut self, spent_max: u64) -> Result<(), ShardError> {
        loop {
            let routing = &mut self.routing;
            let has_budget = routing.records.budget.spent() < spent_max;
            if !has_budget && routing.records.budget.share.is_none() {
                return Ok(());
            }
            let Some(job) = routing.queue.pop(&mut *routing.records.store) else {
                return Ok(());
            };
            if has_budget && !routing.defers(&job) {
                self.execute(job)?;
            } else {
                routing.defer(&job);
            }
        }
    }

    /// Divides the command's budget among the per-worker queues of deferred jobs, round-robin.
    pub(crate) fn run_backlog(&mut self) -> Result<(), ShardError> {
        self.run_queue()?;
        let budget = self.routing.records.spent_max();
        while self.routing.records.budget.spent() < budget {
            let lanes = self.routing.runnable_lanes();
            let mut round: Vec<_> = lanes.map(|(lane, it)| (it.ticket, lane.clone())).collect();
            if round.is_empty() {
                break;
            }
            round.sort_unstable();
            let quantum =
                (budget - self.routing.records.budget.spent()).div_ceil(round.len() as u64);
            for (_, lane) in round {
                if self.routing.records.budget.spent() < budget {
                    self.routing.rotate_lane(&lane);
                    self.run_lane(&lane, quantum)?;
                }
            }
        }
        Ok(())
    }

    /// Runs jobs of a lane, and the jobs that they cause, for about `instructions`.
    fn run_lane(&mut self, lane: &Lane, instructions: u64) -> Result<(), ShardError> {
        let spent_max = self
            .routing
            .records
            .budget
            .spent()
            .saturating_add(instructions);
        while self.routing.records.budget.spent() < spent_max
            && let Some(record) = self.routing.lanes.get(lane)
            && self.routing.can_run(lane, record)
            && let Some(job) = self.routing.pop_from_lane(lane)?
        {
            // A job that waited in another worker's lane must not overtake the jobs in its own lane.
            if self.routing.lane_of(&job) != *lane && self.routing.defers(&job) {
                self.routing.defer(&job);
            } else {
                self.execute(job)?;
            }
            self.run_queue_until(spent_max)?;
        }
        Ok(())
    }

    fn execute(&mut self, job: Job) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        records
            .budget
            .spend_on_job(records.limits.delivery_instructions);
        let before = records.budget.spent();
        let target = job.target().cloned();
        if let Some(job) = self.screen(job)? {
            self.run_job(job)?;
        }
        let records = &self.routing.records;
        let is_long =
            |share: u64| records.budget.spent() - before > share.saturating_mul(LONG_TURN_SHARES);
        if let Some(target) = target
            && records.budget.share.is_some_and(is_long)
        {
            let lane = Some(target.without_key());
            self.routing.open_lane(&lane).has_long_turns = true;
        }
        Ok(())
    }

    /// Queues and runs the message of a client.
    pub(crate) fn accept(&mut self, message: Message) -> Result<(), ShardError> {
        let job = Job::Parcel(Parcel::Message(message));
        let is_deferred = self.routing.defers(&job);
        let lane = is_deferred.then(|| self.routing.lane_of(&job));
        match job {
            // The client's response names the instance, so compute the key now even though the turn has to wait.
            Job::Parcel(Parcel::Message(message))
                if is_deferred
                    && message.to.key().is_none()
                    && self.routing.programs.active(&message.to).is_some() =>
            {
                self.deliver(message)?;
            }
            job => self.routing.push(job),
        }
        self.run_queue()?;
        // Also run a little of the worker's backlog, or clients could add jobs faster than background work drains them.
        match lane {
            Some(lane)
                if self
                    .routing
                    .lanes
                    .get(&lane)
                    .is_some_and(|it| !it.has_long_turns) =>
            {
                self.run_lane(&lane, CATCH_UP_INSTRUCTIONS)
            }
            _ => Ok(()),
        }
    }

    /// Delivers a message whose instance key was just computed. If [`Workers::accept`] computed the key early for a
    /// worker with a backlog, the message joins that backlog instead.
    pub(in crate::shard) fn deliver_routed(&mut self, message: Message) -> Result<(), ShardError> {
        let watched = self.routing.records.tracked.as_ref();
        if watched.is_some_and(|watched| watched.message == message.stamp.id) {
            let job = Job::Parcel(Parcel::Message(message.clone()));
            if self.routing.defers(&job) {
                self.routing.defer(&job);
                return Ok(());
            }
        }
        self.deliver(message)
    }

    /// Sets a timer for the next second if deferred jobs wait for a quota of turns to reset, or for a worker-wide stop
    /// or an empty lane to expire. When the timer fires, the leader checks whether the jobs can run.
    pub(in crate::shard) fn arm_lane_timer(&mut self) {
        let routing = &self.routing;
        let now_ms = routing.records.now_ms;
        let waiting = routing.lanes.iter().find_map(|(lane, record)| {
            let name = lane.as_ref()?;
            let quota = routing.records.quotas.get(name.namespace());
            let is_throttled = quota.is_some_and(|quota| quota.is_throttled(now_ms));
            (is_throttled || routing.is_stopping(name) || routing.lingers(record)).then_some(name)
        });
        if let Some(name) = waiting.cloned() {
            let due_ms = (now_ms / 1000 + 1) * 1000;
            let store = &mut *self.routing.records.store;
            self.timers
                .set(store, TimerKind::Lanes, 0, 0, due_ms, &name);
        }
    }
}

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
use crate::shard::{Outbox, Records, ShardError, Workers};

/// If a turn exceeds this many command budgets (about 10 ms), the worker's further jobs run in the background.
const LONG_TURN_SHARES: u64 = 5;

/// How long an empty lane stays after such a turn, so that a loop around `sleep` also runs in the background.
const LONG_TURN_LINGER_MS: u64 = 1_000;

/// The instructions that a client's message spends on its worker's backlog when it is deferred: a few light turns.
const CATCH_UP_INSTRUCTIONS: u64 = 2_000;

/// The extra instructions charged for a job from another shard or a timer, whose instance is unlikely to be cached.
/// With this charge, one command's budget covers about fifty such jobs.
const POOLED_SURCHARGE: u64 = 1_800;

/// The instructions of a background command's budget that are charged for each row that it scans.
const ROW_INSTRUCTIONS: u64 = 1_000;

impl Records {
    /// Returns the instructions that the current command may spend on jobs.
    fn budget(&self) -> u64 {
        let most = self.limits.command_instructions;
        self.slice.or(self.share).unwrap_or(most).min(most)
    }

    /// Returns the number of rows that the current command may scan, at most `rows_max`.
    pub(in crate::shard) fn page_rows(&self, rows_max: usize) -> usize {
        let rows = |slice: u64| (slice / ROW_INSTRUCTIONS).clamp(1, rows_max as u64) as usize;
        self.slice.map_or(rows_max, rows)
    }

    fn is_over_quota(&self, name: &Address) -> bool {
        let quota = self.quotas.get(name.namespace());
        quota.is_some_and(|quota| quota.is_full() || quota.is_throttled(self.now_ms))
    }
}

impl Outbox {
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
            && vm::semantics::remembers_long_turns(self.records.semantics)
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
        self.run_queue_until(self.outbox.records.budget())
    }

    /// Runs the run queue after a batch of deliveries or timers. One entry can hold a batch from every other shard, so
    /// all such commands in one millisecond of shard time share one budget. A budget per entry would make the result
    /// depend on how commands are batched.
    pub(crate) fn run_queue_pooled(&mut self) -> Result<(), ShardError> {
        let records = &mut self.outbox.records;
        if records.share.is_none() {
            return self.run_queue();
        }
        if records.pool.0 == records.now_ms {
            records.spent = records.spent.saturating_add(records.pool.1);
        }
        records.surcharge = POOLED_SURCHARGE;
        self.run_queue()?;
        let records = &mut self.outbox.records;
        records.surcharge = 0;
        records.pool = (records.now_ms, records.spent);
        records
            .store
            .put(&keys::POOL, keys::encode_record(&records.pool));
        Ok(())
    }

    fn run_queue_until(&mut self, spent_max: u64) -> Result<(), ShardError> {
        loop {
            let outbox = &mut self.outbox;
            let has_budget = outbox.records.spent < spent_max;
            if !has_budget && outbox.records.share.is_none() {
                return Ok(());
            }
            let Some(job) = outbox.queue.pop(&mut *outbox.records.store) else {
                return Ok(());
            };
            match has_budget && !outbox.defers(&job) {
                true => self.execute(job)?,
                false => outbox.defer(&job),
            }
        }
    }

    /// Divides the command's budget among the per-worker queues of deferred jobs, round-robin.
    pub(crate) fn run_backlog(&mut self) -> Result<(), ShardError> {
        self.run_queue()?;
        let budget = self.outbox.records.budget();
        while self.outbox.records.spent < budget {
            let lanes = self.outbox.runnable_lanes();
            let mut round: Vec<_> = lanes.map(|(lane, it)| (it.ticket, lane.clone())).collect();
            if round.is_empty() {
                break;
            }
            round.sort_unstable();
            let quantum = (budget - self.outbox.records.spent).div_ceil(round.len() as u64);
            for (_, lane) in round {
                if self.outbox.records.spent < budget {
                    self.outbox.rotate_lane(&lane);
                    self.run_lane(&lane, quantum)?;
                }
            }
        }
        Ok(())
    }

    /// Runs jobs of a lane, and the jobs that they cause, for about `instructions`.
    fn run_lane(&mut self, lane: &Lane, instructions: u64) -> Result<(), ShardError> {
        let spent_max = self.outbox.records.spent.saturating_add(instructions);
        while self.outbox.records.spent < spent_max
            && let Some(record) = self.outbox.lanes.get(lane)
            && self.outbox.can_run(lane, record)
            && let Some(job) = self.outbox.pop_from_lane(lane)?
        {
            // A job that waited in another worker's lane must not overtake the jobs in its own lane.
            match self.outbox.lane_of(&job) != *lane && self.outbox.defers(&job) {
                true => self.outbox.defer(&job),
                false => self.execute(job)?,
            }
            self.run_queue_until(spent_max)?;
        }
        Ok(())
    }

    fn execute(&mut self, job: Job) -> Result<(), ShardError> {
        let records = &mut self.outbox.records;
        let charge = records
            .limits
            .delivery_instructions
            .max(1)
            .saturating_add(records.surcharge);
        records.spent = records.spent.saturating_add(charge);
        let (before, target) = (records.spent, job.target().cloned());
        if let Some(job) = self.screen(job)? {
            self.run_job(job)?;
        }
        let records = &self.outbox.records;
        let is_long = |share: u64| records.spent - before > share.saturating_mul(LONG_TURN_SHARES);
        if let Some(target) = target.filter(|_| records.share.is_some_and(is_long)) {
            let lane = Some(target.without_key());
            self.outbox.open_lane(&lane).has_long_turns = true;
        }
        Ok(())
    }

    /// Queues and runs the message of a client.
    pub(crate) fn accept(&mut self, message: Message) -> Result<(), ShardError> {
        let job = Job::Parcel(Parcel::Message(message));
        let is_deferred = self.outbox.defers(&job);
        let lane = is_deferred.then(|| self.outbox.lane_of(&job));
        match job {
            // The client's response names the instance, so compute the key now even though the turn has to wait.
            Job::Parcel(Parcel::Message(message))
                if is_deferred
                    && message.to.key().is_none()
                    && self.outbox.programs.active(&message.to).is_some() =>
            {
                self.deliver(message)?;
            }
            job => self.outbox.push(job),
        }
        self.run_queue()?;
        // Also run a little of the worker's backlog, or clients could add jobs faster than background work drains them.
        match lane {
            Some(lane)
                if self
                    .outbox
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
        let watched = self.outbox.records.tracked.as_ref();
        if watched.is_some_and(|watched| watched.message == message.stamp.id) {
            let job = Job::Parcel(Parcel::Message(message.clone()));
            if self.outbox.defers(&job) {
                self.outbox.defer(&job);
                return Ok(());
            }
        }
        self.deliver(message)
    }

    /// Sets a timer for the next second if deferred jobs wait for a quota of turns to reset, or for a worker-wide stop
    /// or an empty lane to expire. When the timer fires, the leader checks whether the jobs can run.
    pub(in crate::shard) fn arm_lane_timer(&mut self) {
        let outbox = &self.outbox;
        let now_ms = outbox.records.now_ms;
        let waiting = outbox.lanes.iter().find_map(|(lane, record)| {
            let name = lane.as_ref()?;
            let quota = outbox.records.quotas.get(name.namespace());
            let is_throttled = quota.is_some_and(|quota| quota.is_throttled(now_ms));
            (is_throttled || outbox.is_stopping(name) || outbox.lingers(record)).then_some(name)
        });
        if let Some(name) = waiting.cloned() {
            let due_ms = (now_ms / 1000 + 1) * 1000;
            let store = &mut *self.outbox.records.store;
            self.timers
                .set(store, TimerKind::Lanes, 0, 0, due_ms, &name);
        }
    }
}

//! Dispatches a job to the code that handles its kind. `fairness` decides when a job runs.

use crate::message::Parcel;
use crate::shard::state::queue::Job;
use crate::shard::{Routing, ShardError, Workers};

impl Routing {
    pub(crate) fn push(&mut self, job: Job) {
        self.queue.push(&mut self.records.meta, job);
    }
}

impl Workers {
    pub(in crate::shard) fn run_job(&mut self, job: Job) -> Result<(), ShardError> {
        match job {
            Job::Parcel(parcel) => self.run_parcel(parcel),
            Job::Wake(instance) => self.wake(&instance),
            Job::Timer {
                instance,
                timer,
                cause,
            } => self.fire(&instance, timer, &cause),
            Job::BackoffEnded(instance) => self.end_backoff(&instance),
            Job::Service(service) if self.routing.records.uses_dispatchers() => {
                self.process_due_requests(&service)
            }
            Job::Service(service) => self.end_service_backoff(&service),
            Job::Retire { instance, ended_ms } => self.retire(&instance, ended_ms),
            Job::Checkpoint(instance) => self.end_history_window(&instance),
            Job::ExpireHistory(instance) => self.expire_history(&instance),
            Job::EraseFunction { function, steps } => self.remove_function_data(function, steps),
            Job::Idle(instance) => self.end_if_idle(&instance),
            Job::Tick(name) => self.tick_schedule(&name),
            Job::Convert(instance) => self.continue_conversion(&instance),
            Job::RemoveTables { slot } => self.routing.remove_due_tables(slot),
            Job::Count => self.count_more(),
            Job::Index => self.index_more(),
            Job::IndexWaits => self.index_more_waits(),
            Job::Limiter { limiter, group } => self.advance_rate_window(limiter, group),
            Job::Overdue { instance, run } => self.end_overdue(&instance, run),
            reading @ (Job::Unread(_) | Job::Renew(_)) => self.run_reactive_job(reading),
        }
    }

    fn run_parcel(&mut self, mut parcel: Parcel) -> Result<(), ShardError> {
        // The sender's shard may not have known the alias yet, and the stored name can belong to another shard.
        if self.routing.programs.readdress(&mut parcel)
            && !self.routing.records.is_home_of(parcel.target())
        {
            return self.routing.send(parcel);
        }
        match parcel {
            Parcel::Message(message) if self.hold_due_time(&message) => Ok(()),
            Parcel::Message(message) => self.deliver(message),
            Parcel::Spawn(spawn) => self.spawn(spawn),
            Parcel::Kill(kill) => self.kill(kill),
            Parcel::Call(called) => self.start_called(&called),
            Parcel::Cancel(cancel) => self.cancel_within(cancel),
            Parcel::Permit(notice) => self.deliver_permit(notice),
            Parcel::Erasure(notice) => self.erase_derived(notice),
        }
    }
}

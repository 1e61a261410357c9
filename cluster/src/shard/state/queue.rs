//! The run queue: the shard's pending jobs, first in, first out.
//!
//! The order is part of the state. Jobs are stored only if they remain at the end of an entry; under fair scheduling
//! they move to `lanes` instead.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use transport::{Address, Stamp};

use crate::entries::outcome::ErasedSteps;
use crate::keys::{self, decode, number_of};
use crate::message::Parcel;
use crate::record::Meta;
use crate::shard::ShardError;
use crate::store::{StateRead, StateStore};

/// A unit of work within a shard.
#[expect(
    clippy::large_enum_variant,
    reason = "most jobs are parcels: a box would cost each of them an allocation"
)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Job {
    /// Deliver a message, start, kill or cancellation.
    Parcel(Parcel),
    /// Take the next message from a mailbox.
    Wake(Address),
    /// A timer of an instance is due.
    Timer {
        instance: Address,
        /// The timer's number within the run.
        timer: u64,
        /// The stamp of the input whose turn set the timer.
        cause: Stamp,
    },
    /// An instance's backoff has ended.
    BackoffEnded(Address),
    /// A service's backoff has ended, or some of its requests are due.
    Service(Address),
    /// The retention of an ended run has expired.
    Retire {
        instance: Address,
        /// When the run ended, in milliseconds of shard time.
        ended_ms: u64,
    },
    /// An instance's idle timer has fired.
    Idle(Address),
    /// A worker's schedule is due.
    Tick(Address),
    /// End a reactive function if it has had no subscribers for `unread_ms`.
    Unread(Address),
    /// A reactive function with readers was deployed again.
    Renew(Address),
    /// Continue the initial count of instances.
    Count,
    /// A cancelled run's time limit for its undos has expired.
    Overdue { instance: Address, run: u64 },
    /// The oldest start has left a rate limit's window, so queued runs may start.
    Limiter { limiter: Address, group: u64 },
    /// Continue the initial build of the instance indexes.
    Index,
    /// Continue the initial build of the index of waits.
    IndexWaits,
    /// A window of an actor's history has ended.
    Checkpoint(Address),
    /// Continue to remove the expired history of a living actor.
    ExpireHistory(Address),
    /// Continue to remove the data of a reactive function that has read an erased instance.
    EraseFunction {
        function: Address,
        steps: ErasedSteps,
    },
    /// Convert the next slice of an actor's table.
    Convert(Address),
    /// Remove the retired tables of the instance in a slot, which may be gone.
    RemoveTables { slot: u64 },
}

impl Job {
    /// Returns the instance, worker or service that the job is for, whose jobs stay in order; `None` for housekeeping.
    pub(crate) fn target(&self) -> Option<&Address> {
        match self {
            // Retention and erasure have no target, so that they proceed while the worker is paused or over its quota.
            Job::Retire { .. }
            | Job::Checkpoint(_)
            | Job::ExpireHistory(_)
            | Job::Parcel(Parcel::Erasure(_))
            | Job::EraseFunction { .. }
            | Job::RemoveTables { .. }
            | Job::Count
            | Job::Index
            | Job::IndexWaits => None,
            Job::Parcel(parcel) => Some(parcel.target()),
            Job::Wake(target)
            | Job::BackoffEnded(target)
            | Job::Service(target)
            | Job::Convert(target)
            | Job::Idle(target)
            | Job::Tick(target)
            | Job::Unread(target)
            | Job::Renew(target)
            | Job::Timer {
                instance: target, ..
            }
            | Job::Overdue {
                instance: target, ..
            }
            | Job::Limiter {
                limiter: target, ..
            } => Some(target),
        }
    }
}

#[derive(Default)]
pub(crate) struct RunQueue {
    jobs: VecDeque<(u64, Job)>,
    /// Jobs with lower numbers than this have been written to the store.
    stored_below: u64,
}

impl RunQueue {
    pub(crate) fn load(store: &dyn StateRead) -> Result<RunQueue, ShardError> {
        const PAGE: usize = 1000;
        let mut queue = RunQueue::default();
        let mut from = vec![keys::QUEUE];
        loop {
            let page = store.scan(&from, Some(&[keys::QUEUE + 1]), PAGE)?;
            for (key, bytes) in &page {
                let number = number_of(key)?;
                queue.jobs.push_back((number, decode(key, bytes)?));
                queue.stored_below = number + 1;
            }
            match page.last() {
                Some((key, _)) if page.len() == PAGE => from = crate::store::successor(key),
                _ => return Ok(queue),
            }
        }
    }

    pub(crate) fn push(&mut self, meta: &mut Meta, job: Job) {
        self.jobs.push_back((meta.queue_next, job));
        meta.queue_next += 1;
    }

    pub(crate) fn pop(&mut self, store: &mut dyn StateStore) -> Option<Job> {
        let (number, job) = self.jobs.pop_front()?;
        if number < self.stored_below {
            store.delete(&keys::queue(number));
        }
        Some(job)
    }

    /// Stores the jobs that remain at the end of an entry.
    pub(crate) fn write(&mut self, store: &mut dyn StateStore) {
        let fresh = self
            .jobs
            .iter()
            .rev()
            .take_while(|(number, _)| *number >= self.stored_below);
        for (number, job) in fresh {
            store.put_new(&keys::queue(*number), keys::encode_record(job));
        }
        if let Some((number, _)) = self.jobs.back() {
            self.stored_below = number + 1;
        }
    }

    pub(crate) fn len(&self) -> u64 {
        self.jobs.len() as u64
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    pub(crate) fn jobs(&self) -> impl Iterator<Item = &(u64, Job)> {
        self.jobs.iter()
    }
}

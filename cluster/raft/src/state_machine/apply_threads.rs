//! The threads that apply entries, separate from those of raft and the bus.
//!
//! Each group has a job queue ("lane") that runs in order on one thread. A panicking job does not affect other jobs.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use cluster::store::GroupId;
use tokio::sync::oneshot;

use crate::log::{Log, LogConfig, LogError, LogThreads};
use crate::ports::disk::Disk;

/// A job to run on an apply thread.
pub type Job = Box<dyn FnOnce() + Send>;

/// An executor that runs the jobs of each queue ("lane") in order. Each raft group has one lane.
pub trait ApplyThreads: Send + Sync + 'static {
    /// Queues `job` after all earlier jobs of `lane`, and returns immediately.
    fn run(&self, lane: u32, job: Job);

    /// Opens the log and starts its writer. By default the writer gets its own threads; the simulation drives it
    /// instead. May block.
    ///
    /// # Errors
    /// As for `Log::start`.
    fn start_log(
        &self,
        disk: Arc<dyn Disk>,
        config: LogConfig,
    ) -> Result<(Log, LogThreads), LogError> {
        Log::start(disk, config)
    }
}

/// A pool of OS threads, which end when it is dropped. Lane `n` runs on thread `n` modulo the pool size.
pub struct ThreadPool {
    queues: Vec<Sender<Job>>,
}

impl ThreadPool {
    /// Starts `threads` threads, at least one.
    pub fn start(threads: usize) -> io::Result<Arc<Self>> {
        let mut queues = Vec::new();
        for number in 0..threads.max(1) {
            let (queue, jobs) = channel();
            thread::Builder::new()
                .name(format!("apply-{number}"))
                .spawn(move || work(&jobs))?;
            queues.push(queue);
        }
        Ok(Arc::new(Self { queues }))
    }
}

impl ApplyThreads for ThreadPool {
    fn run(&self, lane: u32, job: Job) {
        let queue = &self.queues[lane as usize % self.queues.len()];
        queue
            .send(job)
            .expect("an apply thread lives as long as its pool");
    }
}

fn work(jobs: &Receiver<Job>) {
    while let Ok(job) = jobs.recv() {
        // The caller notices the panic through its closed channel. The thread must keep serving other groups.
        if catch_unwind(AssertUnwindSafe(job)).is_err() {
            tracing::error!("a job on an apply thread panicked; its group stops");
        }
    }
}

/// One group's job queue on the apply threads.
#[derive(Clone)]
pub struct Lane {
    threads: Arc<dyn ApplyThreads>,
    number: u32,
}

impl Lane {
    /// Creates a handle to lane `number`.
    #[must_use]
    pub fn new(threads: Arc<dyn ApplyThreads>, number: u32) -> Self {
        Self { threads, number }
    }

    /// Returns the group that the lane serves. A group uses the lane with its own number.
    pub(super) fn group(&self) -> GroupId {
        GroupId(self.number)
    }

    /// Runs `work` on the lane and returns its result.
    ///
    /// # Errors
    /// Fails if `work` panics.
    pub async fn run<T, F>(&self, work: F) -> io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let job = Box::new(move || {
            // The receiver is gone if the group was dropped.
            let _ = sender.send(work());
        });
        self.threads.run(self.number, job);
        receiver
            .await
            .map_err(|_| io::Error::other("apply panicked (E-apply-panic)"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lane_keeps_the_order_and_survives_a_panic() {
        let pool = ThreadPool::start(2).unwrap();
        let lane = Lane::new(pool, 7);
        let seen = Arc::new(std::sync::Mutex::new(Vec::new()));
        for number in 0..100 {
            let seen = Arc::clone(&seen);
            let run = lane.run(move || seen.lock().unwrap().push(number));
            run.await.unwrap();
        }
        assert!(lane.run(|| panic!("on purpose")).await.is_err());
        assert_eq!(lane.run(|| 1).await.unwrap(), 1);
        assert_eq!(*seen.lock().unwrap(), (0..100).collect::<Vec<_>>());
    }
}

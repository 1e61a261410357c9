//! The threads that apply entries, separate from those of raft and the bus.
//!
//! Each group has a job queue ("lane") that runs in order on one thread. A panicking job does not affect other jobs.
//! A group keeps its thread while it is open.

use std::collections::BTreeMap;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use cluster::shard::group::parallel::{Task, run_in_order};
use cluster::store::GroupId;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::helper_threads::HelperThreads;
use crate::log::{Log, LogConfig, LogError, LogThreads};
use crate::ports::disk::Disk;
use crate::types::SYSTEM;

/// A job to run on an apply thread.
pub type Job = Box<dyn FnOnce() + Send>;

/// An executor that runs the jobs of each queue ("lane") in order. Each raft group has one lane.
pub trait ApplyThreads: Send + Sync + 'static {
    /// Queues `job` after all earlier jobs of `lane`, and returns immediately.
    fn run(&self, lane: u32, job: Job);

    /// Registers a user of `lane`. A lane has jobs only while it has users.
    fn acquire(&self, _lane: u32) {}

    /// Undoes one call of `acquire`.
    fn release(&self, _lane: u32) {}

    /// Returns the number of threads on which [`ApplyThreads::run_all`] can run tasks.
    fn parallelism(&self) -> usize {
        1
    }

    /// Runs the tasks of a parallel entry for the current job, and returns when all have ended.
    fn run_all(&self, tasks: Vec<Task<'_>>) {
        run_in_order(tasks);
    }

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

/// A pool of OS threads, which start on demand and end when it is dropped. A new lane gets the least used thread.
pub struct ThreadPool {
    threads_max: usize,
    state: Mutex<PoolState>,
    helpers: HelperThreads,
}

struct PoolState {
    queues: Vec<Sender<Job>>,
    lanes: BTreeMap<u32, Assignment>,
}

struct Assignment {
    thread: usize,
    users: usize,
}

impl ThreadPool {
    /// Starts a pool that grows to `threads` threads, and to at least two so that a long turn in a node's only group
    /// does not delay the system group. A parallel entry uses up to `threads` threads.
    pub fn start(threads: usize) -> io::Result<Arc<Self>> {
        let state = PoolState {
            queues: vec![start_thread(0)?],
            lanes: BTreeMap::new(),
        };
        Ok(Arc::new(Self {
            threads_max: threads.max(2),
            state: Mutex::new(state),
            helpers: HelperThreads::new(threads.saturating_sub(1)),
        }))
    }
}

impl PoolState {
    /// Returns the lane's assignment, which is created if necessary.
    fn assign(&mut self, lane: u32, threads_max: usize) -> &mut Assignment {
        let known = self.lanes.get(&lane).map(|known| known.thread);
        let thread = known.unwrap_or_else(|| self.least_used(threads_max));
        let new = Assignment { thread, users: 0 };
        self.lanes.entry(lane).or_insert(new)
    }

    /// Returns the thread with the fewest groups, after starting another if all are in use. The system group is mostly
    /// idle, so it only breaks ties.
    fn least_used(&mut self, threads_max: usize) -> usize {
        let mut loads = vec![(0_usize, false); self.queues.len()];
        for (lane, assignment) in &self.lanes {
            let (groups, has_system) = &mut loads[assignment.thread];
            if *lane == SYSTEM.0 {
                *has_system = true;
            } else {
                *groups += 1;
            }
        }
        if loads.len() < threads_max && !loads.contains(&(0, false)) {
            match start_thread(loads.len()) {
                Ok(queue) => {
                    self.queues.push(queue);
                    return loads.len();
                }
                Err(error) => tracing::warn!(%error, "cannot start another apply thread"),
            }
        }
        let least = (0..loads.len()).min_by_key(|thread| loads[*thread]);
        least.unwrap_or(0)
    }
}

impl ApplyThreads for ThreadPool {
    fn run(&self, lane: u32, job: Job) {
        let mut state = self.state.lock();
        let thread = state.assign(lane, self.threads_max).thread;
        let sent = state.queues[thread].send(job);
        drop(state);
        sent.expect("an apply thread lives as long as its pool");
    }

    fn parallelism(&self) -> usize {
        self.helpers.count() + 1
    }

    fn run_all(&self, tasks: Vec<Task<'_>>) {
        self.helpers.run(tasks);
    }

    fn acquire(&self, lane: u32) {
        self.state.lock().assign(lane, self.threads_max).users += 1;
    }

    fn release(&self, lane: u32) {
        let mut state = self.state.lock();
        match state.lanes.get_mut(&lane) {
            Some(assignment) if assignment.users > 1 => assignment.users -= 1,
            _ => drop(state.lanes.remove(&lane)),
        }
    }
}

fn start_thread(number: usize) -> io::Result<Sender<Job>> {
    let (queue, jobs) = channel();
    thread::Builder::new()
        .name(format!("apply-{number}"))
        .spawn(move || work(&jobs))?;
    Ok(queue)
}

fn work(jobs: &Receiver<Job>) {
    while let Ok(job) = jobs.recv() {
        // The caller notices the panic through its closed channel. The thread must keep serving other groups.
        if catch_unwind(AssertUnwindSafe(job)).is_err() {
            tracing::error!("a job on an apply thread panicked; its group stops");
        }
    }
}

/// One group's job queue on the apply threads. It keeps its thread until all handles are dropped and all jobs are done.
#[derive(Clone)]
pub struct Lane(Arc<LaneUser>);

struct LaneUser {
    threads: Arc<dyn ApplyThreads>,
    number: u32,
}

impl Drop for LaneUser {
    fn drop(&mut self) {
        self.threads.release(self.number);
    }
}

impl Lane {
    /// Creates a handle to lane `number`.
    #[must_use]
    pub fn new(threads: Arc<dyn ApplyThreads>, number: u32) -> Self {
        threads.acquire(number);
        Self(Arc::new(LaneUser { threads, number }))
    }

    /// Returns the group that the lane serves. A group uses the lane with its own number.
    pub(super) fn group(&self) -> GroupId {
        GroupId(self.0.number)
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
        let lane = self.clone();
        let job = Box::new(move || {
            let result = work();
            // Held until here, so that a reopened group cannot overtake this job on another thread.
            drop(lane);
            // The receiver is gone if the group was dropped.
            let _ = sender.send(result);
        });
        self.0.threads.run(self.0.number, job);
        receiver
            .await
            .map_err(|_| io::Error::other("apply panicked (E-apply-panic)"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn thread_of(lane: &Lane) -> String {
        let name = lane.run(|| thread::current().name().unwrap().to_owned());
        name.await.unwrap()
    }

    #[tokio::test]
    async fn groups_get_the_least_used_thread_and_return_it() {
        let pool = ThreadPool::start(3).unwrap();
        let open = |number| Lane::new(pool.clone(), number);
        let (system, first) = (open(SYSTEM.0), open(1));
        assert_eq!(pool.state.lock().queues.len(), 2, "threads start on demand");
        // Ids that are equal modulo the pool size, as those of split groups often are.
        let (second, third) = (open(4), open(7));
        assert_eq!(thread_of(&first).await, "apply-1");
        assert_eq!(thread_of(&second).await, "apply-2");
        assert_eq!(thread_of(&third).await, thread_of(&system).await);
        drop(second);
        assert_eq!(thread_of(&open(10)).await, "apply-2");
        assert_eq!(pool.state.lock().queues.len(), 3);
    }

    #[tokio::test]
    async fn a_reopened_lane_waits_for_its_earlier_jobs() {
        let pool = ThreadPool::start(2).unwrap();
        let (other, lane) = (Lane::new(pool.clone(), 1), Lane::new(pool.clone(), 2));
        let before = thread_of(&lane).await;
        let (finish, finished) = channel::<()>();
        let mut job = Box::pin(lane.run(move || finished.recv()));
        assert!(futures::poll!(job.as_mut()).is_pending());
        drop(job);
        drop((other, lane));
        let reopened = Lane::new(pool, 2);
        drop(finish);
        assert_eq!(thread_of(&reopened).await, before);
    }

    #[tokio::test]
    async fn a_lane_keeps_the_order_and_survives_a_panic() {
        let pool = ThreadPool::start(2).unwrap();
        let lane = Lane::new(pool, 7);
        let seen = Arc::new(parking_lot::Mutex::new(Vec::new()));
        for number in 0..100 {
            let seen = Arc::clone(&seen);
            let run = lane.run(move || seen.lock().push(number));
            run.await.unwrap();
        }
        assert!(lane.run(|| panic!("on purpose")).await.is_err());
        assert_eq!(lane.run(|| 1).await.unwrap(), 1);
        assert_eq!(*seen.lock(), (0..100).collect::<Vec<_>>());
    }
}

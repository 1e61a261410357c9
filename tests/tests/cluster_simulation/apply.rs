//! Replaces a node's apply threads and log writer thread with tasks on the simulated machine's single thread.
//!
//! Jobs in the same lane (queue) run in order, with delays chosen by the seed. A slow disk delays the log writer.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster::shard::group::parallel::Task;
use cluster_raft::log::{Log, LogConfig, LogError, LogThreads};
use cluster_raft::ports::disk::Disk;
use cluster_raft::state_machine::apply_threads::{ApplyThreads, Job};
use tests::random::Random;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// One in this many jobs is delayed.
const LATE_ONE_IN: usize = 8;
const LATE_MS_MAX: usize = 4;

/// The delay of a log writer that makes no progress until it gets another delay.
pub(crate) const HUNG: u64 = u64::MAX;

/// The lane whose jobs wait, as behind a long turn.
pub(crate) type Stalled = Arc<Mutex<Option<u32>>>;

pub(crate) struct ApplyTasks {
    random: Arc<Mutex<Random>>,
    slow_ms: Arc<AtomicU64>,
    flush_ms: Arc<AtomicU64>,
    stalled: Stalled,
    lanes: Mutex<BTreeMap<u32, UnboundedSender<Job>>>,
}

impl ApplyTasks {
    /// Each write of the log takes `flush_ms`, and at most `slow_ms` more.
    pub(crate) fn new(
        random: Random,
        slow_ms: Arc<AtomicU64>,
        flush_ms: Arc<AtomicU64>,
        stalled: Stalled,
    ) -> Arc<Self> {
        Arc::new(Self {
            random: Arc::new(Mutex::new(random)),
            slow_ms,
            flush_ms,
            stalled,
            lanes: Mutex::default(),
        })
    }

    fn lane(&self, lane: u32) -> UnboundedSender<Job> {
        let (sender, mut jobs) = unbounded_channel::<Job>();
        let (random, stalled) = (Arc::clone(&self.random), Arc::clone(&self.stalled));
        tokio::spawn(async move {
            while let Some(job) = jobs.recv().await {
                let late_ms = late_ms(&random);
                if late_ms > 0 {
                    tokio::time::sleep(Duration::from_millis(late_ms)).await;
                }
                while *stalled.lock().unwrap() == Some(lane) {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                // The panic hook has already recorded any panic, so continue with the next job.
                let _ = catch_unwind(AssertUnwindSafe(job));
            }
        });
        sender
    }
}

fn late_ms(random: &Mutex<Random>) -> u64 {
    let mut random = random.lock().unwrap();
    match random.below(LATE_ONE_IN) {
        0 => random.below(LATE_MS_MAX) as u64,
        _ => 0,
    }
}

impl ApplyThreads for ApplyTasks {
    fn run(&self, lane: u32, job: Job) {
        let mut lanes = self.lanes.lock().unwrap();
        let queue = lanes.entry(lane).or_insert_with(|| self.lane(lane));
        assert!(queue.send(job).is_ok(), "a lane lives as long as its node");
    }

    fn parallelism(&self) -> usize {
        3
    }

    /// Each replica takes another order, so a result that depends on the order shows as a divergence.
    fn run_all(&self, mut tasks: Vec<Task<'_>>) {
        while !tasks.is_empty() {
            let next = self.random.lock().unwrap().below(tasks.len());
            tasks.swap_remove(next)();
        }
    }

    fn start_log(
        &self,
        disk: Arc<dyn Disk>,
        config: LogConfig,
    ) -> Result<(Log, LogThreads), LogError> {
        let (log, writer) = Log::open(disk, config)?;
        let (random, slow_ms) = (Arc::clone(&self.random), Arc::clone(&self.slow_ms));
        let flush_ms = Arc::clone(&self.flush_ms);
        let pause = move || {
            let flush_ms = flush_ms.load(Ordering::Relaxed);
            let (random, slow_ms) = (Arc::clone(&random), Arc::clone(&slow_ms));
            async move {
                while slow_ms.load(Ordering::Relaxed) == HUNG {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                let slow_ms = slow_ms.load(Ordering::Relaxed) as usize;
                let pause_ms = random.lock().unwrap().below(slow_ms + 1) as u64;
                tokio::time::sleep(Duration::from_millis(flush_ms + pause_ms)).await;
            }
        };
        tokio::spawn(writer.drive(pause));
        let threads = LogThreads::without_threads(&log);
        Ok((log, threads))
    }
}

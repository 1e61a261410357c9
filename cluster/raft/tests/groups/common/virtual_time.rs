//! The ports of a node in a test with `start_paused`, whose clock jumps to the next timer whenever all tasks wait.
//!
//! Tokio cannot see work on other threads and would skip ahead of it, so everything runs as tasks.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use cluster_raft::log::{Log, LogConfig, LogError, LogThreads};
use cluster_raft::ports::disk::Disk;
use cluster_raft::ports::{Clock, SystemClock};
use cluster_raft::state_machine::apply_threads::{ApplyThreads, Job, ThreadPool};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::RwLock;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::Instant;

/// The duration of a log flush. Without it, the clock would stand still while a test writes in a loop.
const FLUSH_TIME: Duration = Duration::from_millis(1);

/// Tokio can pause only a single-threaded runtime, and the tests in real time use the other kind.
fn is_virtual() -> bool {
    Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread
}

/// Returns the clock of the current test.
pub fn clock() -> Arc<dyn Clock> {
    thread_local! {
        // All machines of a test share one origin, and each test has its own thread.
        static CLOCK: OnceLock<Arc<VirtualClock>> = const { OnceLock::new() };
    }
    if !is_virtual() {
        return Arc::new(SystemClock);
    }
    let start = || {
        Arc::new(VirtualClock {
            origin: Instant::now(),
            origin_unix_nanos: SystemClock.unix_nanos(),
        })
    };
    CLOCK.with(|clock| clock.get_or_init(start).clone())
}

/// Returns an executor for the apply jobs and the log writer of one node. In virtual time, jobs wait while `pause` is
/// locked for writing.
pub fn apply_threads(pause: &Arc<RwLock<()>>) -> Arc<dyn ApplyThreads> {
    if is_virtual() {
        Arc::new(ApplyTasks {
            pause: Arc::clone(pause),
            ..ApplyTasks::default()
        })
    } else {
        ThreadPool::start(2).unwrap()
    }
}

/// Delays a heartbeat. Nodes that look for a cluster answer each other's heartbeats, and would never let the clock advance.
pub async fn heartbeat_latency() {
    if is_virtual() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

struct VirtualClock {
    origin: Instant,
    origin_unix_nanos: u64,
}

impl Clock for VirtualClock {
    fn unix_nanos(&self) -> u64 {
        self.origin_unix_nanos + self.monotonic_nanos()
    }

    fn monotonic_nanos(&self) -> u64 {
        self.origin.elapsed().as_nanos() as u64
    }
}

#[derive(Default)]
struct ApplyTasks {
    lanes: Mutex<BTreeMap<u32, UnboundedSender<Job>>>,
    pause: Arc<RwLock<()>>,
}

impl ApplyThreads for ApplyTasks {
    fn run(&self, lane: u32, job: Job) {
        let mut lanes = self.lanes.lock().unwrap();
        let queue = lanes.entry(lane).or_insert_with(|| {
            let (sender, mut jobs) = unbounded_channel::<Job>();
            let pause = Arc::clone(&self.pause);
            tokio::spawn(async move {
                while let Some(job) = jobs.recv().await {
                    drop(tokio::task::unconstrained(pause.read()).await);
                    // Like an apply thread, the lane outlives a job that panics.
                    let _ = catch_unwind(AssertUnwindSafe(job));
                }
            });
            sender
        });
        // The lane is gone only while the runtime shuts down.
        let _ = queue.send(job);
    }

    fn start_log(
        &self,
        disk: Arc<dyn Disk>,
        config: LogConfig,
    ) -> Result<(Log, LogThreads), LogError> {
        let (log, writer) = Log::open(disk, config)?;
        tokio::spawn(writer.drive(|| tokio::time::sleep(FLUSH_TIME)));
        let threads = LogThreads::without_threads(&log);
        Ok((log, threads))
    }
}

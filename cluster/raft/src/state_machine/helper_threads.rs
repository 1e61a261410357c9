//! The threads that help the apply threads with the shards of a parallel entry.
//!
//! An apply thread takes only helpers that are idle, and works on the tasks itself. It therefore never waits for the
//! turn of another group, which may have stalled.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use cluster::shard::group::parallel::{Task, run_in_order};
use parking_lot::Mutex;
use rayon_core::{ThreadPool, ThreadPoolBuilder};

/// More than an apply thread has, so that no turn needs more stack than it finds here.
const STACK_BYTES: usize = 4 << 20;

/// A pool of threads, which start when they are first needed.
pub(super) struct HelperThreads {
    count: usize,
    idle: AtomicUsize,
    pool: OnceLock<Option<ThreadPool>>,
}

/// Helpers that are reserved until this is dropped, also by a panic.
struct Reserved<'h>(&'h AtomicUsize, usize);

impl Drop for Reserved<'_> {
    fn drop(&mut self) {
        self.0.fetch_add(self.1, Ordering::Relaxed);
    }
}

impl HelperThreads {
    pub(super) const fn new(count: usize) -> Self {
        Self {
            count,
            idle: AtomicUsize::new(count),
            pool: OnceLock::new(),
        }
    }

    pub(super) const fn count(&self) -> usize {
        self.count
    }

    /// Runs all tasks, and then resumes the panic of one, if any.
    pub(super) fn run(&self, tasks: Vec<Task<'_>>) {
        let reserved = self.reserve(tasks.len().saturating_sub(1));
        let Some(pool) = (reserved.1 > 0).then(|| self.pool()).flatten() else {
            return run_in_order(tasks);
        };
        let tasks = Mutex::new(tasks.into_iter());
        let next = || tasks.lock().next();
        let work = || {
            while let Some(task) = next() {
                task();
            }
        };
        pool.in_place_scope(|scope| {
            for _ in 0..reserved.1 {
                scope.spawn(|_| work());
            }
            work();
        });
    }

    fn reserve(&self, wanted: usize) -> Reserved<'_> {
        let take = |idle: usize| idle.saturating_sub(wanted);
        let idle = self.idle.update(Ordering::Relaxed, Ordering::Relaxed, take);
        Reserved(&self.idle, idle.min(wanted))
    }

    fn pool(&self) -> Option<&ThreadPool> {
        let start = || {
            let builder = ThreadPoolBuilder::new()
                .num_threads(self.count)
                .stack_size(STACK_BYTES)
                .thread_name(|number| format!("apply-helper-{number}"));
            let warn = |error: &_| tracing::warn!(%error, "cannot start the apply helper threads");
            builder.build().inspect_err(warn).ok()
        };
        self.pool.get_or_init(start).as_ref()
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::sync::Barrier;

    use super::*;

    /// Returns two tasks that call `work` once both have started, which takes two threads.
    fn pair<'a>(started: &'a Barrier, work: &'a (dyn Fn() + Sync)) -> Vec<Task<'a>> {
        let task = || {
            started.wait();
            work();
        };
        vec![Box::new(task), Box::new(task)]
    }

    #[test]
    fn a_group_does_not_wait_for_helpers_that_another_has_stalled() {
        let helpers = HelperThreads::new(1);
        let (started, resumed) = (Barrier::new(3), Barrier::new(3));
        let stall = || {
            resumed.wait();
        };
        std::thread::scope(|scope| {
            scope.spawn(|| helpers.run(pair(&started, &stall)));
            started.wait();
            let (mut first, mut second) = (0, 0);
            helpers.run(vec![Box::new(|| first = 1), Box::new(|| second = 2)]);
            resumed.wait();
            assert_eq!((first, second), (1, 2));
        });
    }

    #[test]
    fn a_panic_reaches_the_caller_and_frees_the_helpers() {
        let (helpers, started) = (HelperThreads::new(1), Barrier::new(2));
        let failing = || helpers.run(pair(&started, &|| panic!("on purpose")));
        assert!(catch_unwind(AssertUnwindSafe(failing)).is_err());
        assert_eq!(helpers.idle.load(Ordering::Relaxed), 1);
        helpers.run(pair(&started, &|| ()));
    }
}

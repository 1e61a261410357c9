//! A clock that tests can advance. It replaces shard time on a single development node.
//!
//! Raft, timeouts between components and spans keep using the real clocks.

use tokio::sync::watch;

/// How a test clock behaves while nobody advances it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestClockMode {
    /// It stands still.
    Manual,
    /// It runs at normal speed.
    Skipping,
}

/// A clock that can be advanced, and never goes backwards.
#[derive(Debug)]
pub struct TestClock {
    mode: TestClockMode,
    started: tokio::time::Instant,
    /// The time at `started`, plus all advances, in Unix milliseconds.
    base_ms: watch::Sender<u64>,
}

impl TestClock {
    /// Creates a clock that shows `now_ms`.
    #[must_use]
    pub fn new(mode: TestClockMode, now_ms: u64) -> Self {
        Self {
            mode,
            started: tokio::time::Instant::now(),
            base_ms: watch::Sender::new(now_ms),
        }
    }

    /// Returns the mode.
    #[must_use]
    pub fn mode(&self) -> TestClockMode {
        self.mode
    }

    /// Returns the time in Unix milliseconds.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        *self.base_ms.borrow() + self.elapsed_ms()
    }

    /// Advances the clock to `time_ms`, unless it is already later.
    pub fn advance_to(&self, time_ms: u64) {
        let wanted_ms = time_ms.saturating_sub(self.elapsed_ms());
        self.base_ms.send_if_modified(|base_ms| {
            let before_ms = std::mem::replace(base_ms, wanted_ms.max(*base_ms));
            before_ms != *base_ms
        });
    }

    /// Returns a receiver that is notified of each advance.
    pub(crate) fn advances(&self) -> watch::Receiver<u64> {
        self.base_ms.subscribe()
    }

    fn elapsed_ms(&self) -> u64 {
        match self.mode {
            TestClockMode::Manual => 0,
            TestClockMode::Skipping => self.started.elapsed().as_millis() as u64,
        }
    }
}

//! The ports for clocks and randomness, with their system implementations. Every time or random value that enters a log
//! comes from these.

use std::time::{SystemTime, UNIX_EPOCH};

use rustix::time::ClockId;

/// The clocks of a machine.
pub trait Clock: Send + Sync + 'static {
    /// Returns the wall clock in Unix nanoseconds. It can be adjusted, so it may go backwards.
    fn unix_nanos(&self) -> u64;

    /// Returns nanoseconds since an arbitrary point. It never goes backwards, and also counts while the machine sleeps.
    fn monotonic_nanos(&self) -> u64;

    /// Returns the wall clock in Unix milliseconds.
    fn unix_ms(&self) -> u64 {
        self.unix_nanos() / 1_000_000
    }
}

/// A source of randomness.
pub trait Entropy: Send + Sync + 'static {
    /// Fills `bytes` with unpredictable values.
    fn fill(&self, bytes: &mut [u8]);

    /// Returns a random number.
    fn number(&self) -> u64 {
        let mut bytes = [0; 8];
        self.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }
}

/// The system's clocks.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn unix_nanos(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        since.map_or(0, |time| time.as_nanos() as u64)
    }

    fn monotonic_nanos(&self) -> u64 {
        #[cfg(target_os = "linux")]
        let id = ClockId::Boottime;
        #[cfg(not(target_os = "linux"))]
        let id = ClockId::Monotonic;
        let time = rustix::time::clock_gettime(id);
        time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
    }
}

/// Randomness from the operating system.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        getrandom::fill(bytes).expect("the operating system provides random bytes");
    }
}

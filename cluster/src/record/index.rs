//! The stored records of problem groups and activity counters.

use serde::{Deserialize, Serialize};
use transport::Address;

use super::DisplayStatus;

/// The properties that the failed or backing-off instances of one group share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProblemKey {
    /// The worker, as an address without a key.
    pub worker: Address,
    /// `Failed` or `BackingOff`.
    pub status: DisplayStatus,
    /// The error code.
    pub code: String,
    /// The file and line of the innermost stack frame, if a script ran.
    pub location: Option<(String, u32)>,
}

/// An instance in a problem group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProblemMember {
    /// The time at which its run failed, or else of the input that it failed on, in milliseconds of shard time.
    pub at_ms: u64,
    /// Its key.
    pub key: String,
    /// The start of its error message.
    pub message: String,
}

/// The work of one minute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// The number of turns.
    pub turns: u64,
    /// The number of turns that started a run.
    pub starts: u64,
    /// The number of turns that threw an error or called `fail`.
    pub failures: u64,
}

impl Activity {
    /// The length of the period that one record covers, in milliseconds.
    pub const MINUTE_MS: u64 = 60_000;
    /// The number of minutes that a shard retains.
    pub const MINUTES_MAX: u64 = 24 * 60;

    /// Adds the counts of another worker or shard.
    pub fn add(&mut self, other: &Activity) {
        self.turns += other.turns;
        self.starts += other.starts;
        self.failures += other.failures;
    }
}

/// A worker's activity in the minute of the shard's last entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OpenActivity {
    pub worker: Address,
    /// The number of minutes since 1970.
    pub minute: u64,
    pub activity: Activity,
}

//! The stored records of problem groups and activity counters.

use serde::{Deserialize, Serialize};
use transport::Address;

use super::DisplayStatus;

/// The reason why the instances of a group need attention. A kind that is also a status has the same discriminant and
/// encoding as that status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u8", into = "u8")]
pub enum ProblemKind {
    /// The run failed and restarts after a backoff.
    BackingOff = 3,
    /// The run failed and will not restart.
    Failed = 5,
    /// A bug has suspended the run.
    Suspended = 7,
    /// A handler ended with an error.
    HandlerFailed = 64,
    /// A side effect was not undone, or its outcome is unknown.
    Unresolved = 65,
    /// A step has failed, and is tried again.
    Retrying = 66,
    /// The run is part of a cycle of calls.
    Deadlocked = 70,
    /// A label is invalid, or the `labels` function has thrown.
    BadLabel = 71,
    /// The run has written to a host that its manifest does not declare. The code is the host.
    UndeclaredHost = 72,
    /// The state or a table is near its size limit. The code is that of the limit.
    NearLimit = 73,
}

impl ProblemKind {
    const ALL: [ProblemKind; 10] = [
        Self::BackingOff,
        Self::Failed,
        Self::Suspended,
        Self::HandlerFailed,
        Self::Unresolved,
        Self::Retrying,
        Self::Deadlocked,
        Self::BadLabel,
        Self::UndeclaredHost,
        Self::NearLimit,
    ];

    /// Returns the kind of problem that every instance with this status has.
    #[must_use]
    pub fn of(status: DisplayStatus) -> Option<ProblemKind> {
        Self::ALL
            .into_iter()
            .find(|kind| *kind as u8 == status as u8)
    }

    /// Returns the kind's name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::BackingOff => "backing-off",
            Self::Failed => "failed",
            Self::Suspended => "suspended",
            Self::HandlerFailed => "handler-failed",
            Self::Unresolved => "unresolved",
            Self::Retrying => "retrying",
            Self::Deadlocked => "deadlocked",
            Self::BadLabel => "bad-label",
            Self::UndeclaredHost => "undeclared-host",
            Self::NearLimit => "near-limit",
        }
    }
}

impl From<ProblemKind> for u8 {
    fn from(kind: ProblemKind) -> u8 {
        kind as u8 - 1
    }
}

impl TryFrom<u8> for ProblemKind {
    type Error = &'static str;

    fn try_from(encoded: u8) -> Result<ProblemKind, Self::Error> {
        Self::ALL
            .into_iter()
            .find(|kind| u8::from(*kind) == encoded)
            .ok_or("unknown kind of problem")
    }
}

/// The properties that the instances of one problem group share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProblemKey {
    /// The worker, as an address without a key.
    pub worker: Address,
    /// The kind of problem.
    pub kind: ProblemKind,
    /// The error code, or the kind of an unresolved side effect.
    pub code: String,
    /// The file and line of the innermost stack frame, if a script ran. A method that was cut off has its name and 0.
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

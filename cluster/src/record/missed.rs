//! The times of a schedule that started no run, kept so that operators can see and backfill them.

use serde::{Deserialize, Serialize};

/// Consecutive times of a schedule that started no run, for one reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissedTimes {
    /// The first missed time, in milliseconds since 1970.
    pub first_ms: u64,
    /// The last missed time.
    pub last_ms: u64,
    /// The number of times. At most 10,000 are counted per outage.
    pub count: u64,
    /// The reason.
    pub reason: MissReason,
}

/// Why a time of a schedule started no run. Variants are only ever appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MissReason {
    /// The shard had no leader or no quorum.
    Unavailable,
    /// An earlier run was still active, and the worker has `overlap: "skip"`.
    Overlap,
    /// The schedule was paused.
    Paused,
}

impl MissReason {
    /// Returns `unavailable`, `overlap` or `paused`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            MissReason::Unavailable => "unavailable",
            MissReason::Overlap => "overlap",
            MissReason::Paused => "paused",
        }
    }
}

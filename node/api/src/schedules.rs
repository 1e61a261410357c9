//! Schedules of workers, as the interface shows them. Before it: the door. After it: `troupe schedules`.

use serde::{Deserialize, Serialize};

/// The schedules of workers that serve names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SchedulePage {
    /// By name.
    pub schedules: Vec<ScheduleView>,
}

/// The schedule of one worker. Times are in UTC, as in the keys of runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScheduleView {
    /// The worker.
    pub name: String,
    /// The cron, as the script has it.
    pub schedule: String,
    /// Whether its times start no runs.
    pub paused: bool,
    /// Its next time, where it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Its last time, where it had one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// What the run of the last time does, or how it ended; absent where there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_status: Option<String>,
    /// `NAME/KEY` of an earlier run that works still, so that the last time started none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out_for: Option<String>,
    /// The latest times that started no run and were not backfilled, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missed: Vec<MissedView>,
}

/// Consecutive times of a schedule that started no run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MissedView {
    /// The first of them.
    pub first: String,
    /// The last of them.
    pub last: String,
    /// How many there were. Of one outage at most 10,000 are counted.
    pub count: u64,
    /// `unavailable`, `overlap` or `paused`.
    pub reason: String,
}

/// For which times runs are started, both included, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackfillRequest {
    /// The first.
    pub from_ms: u64,
    /// The last; none: all until now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
}

/// Runs that were asked for. A time that had a run before keeps that one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScheduledRuns {
    /// `NAME/KEY` of each, in the order of their times.
    pub runs: Vec<String>,
    /// How many of them were there before.
    #[serde(default)]
    pub earlier: usize,
}

//! Types for inspecting, triggering and backfilling schedules.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The schedules of the deployed workers.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SchedulePage {
    /// The schedules, ordered by worker name.
    pub schedules: Vec<ScheduleView>,
}

/// The schedule of a worker. Times are in UTC, such as `2027-02-01T06:00:00Z`; each is also the key of its run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ScheduleView {
    /// The worker's name.
    pub name: String,
    /// The cron expression from the script.
    pub schedule: String,
    /// Whether the schedule is paused and starts no runs.
    pub paused: bool,
    /// The next scheduled time, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The most recent scheduled time, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// The status of the run for `last`, with the values of `InstanceView.status`; absent if there is no such run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_status: Option<String>,
    /// The still-active earlier run that caused `last` to be skipped, as `NAME/KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out_for: Option<String>,
    /// The most recent scheduled times that started no run and were not backfilled, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missed: Vec<MissedView>,
}

/// A range of consecutive scheduled times that started no run.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MissedView {
    /// The first missed time.
    pub first: String,
    /// The last missed time.
    pub last: String,
    /// The number of missed times; at most 10,000 are counted per outage.
    pub count: u64,
    /// Why no run started: `unavailable` (no leader), `overlap` (an earlier run was still active) or `paused`.
    pub reason: String,
}

/// The time range to backfill. One run is started for each scheduled time in the range.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackfillRequest {
    /// The start of the range (inclusive), in Unix milliseconds.
    pub from_ms: u64,
    /// The end of the range (inclusive), in Unix milliseconds. Must not be in the future. Default: now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
}

/// The runs of a trigger or backfill. A scheduled time that already has a run does not get another.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ScheduledRuns {
    /// The runs as `NAME/KEY`, ordered by scheduled time.
    pub runs: Vec<String>,
    /// The number of these runs that already existed.
    #[serde(default)]
    pub earlier: usize,
}

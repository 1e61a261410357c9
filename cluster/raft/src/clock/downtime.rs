//! Stores when this node last ran, so that its next start can judge the clock.
//!
//! A clock that is ahead at a start looks like a downtime, and the cluster's time can never be moved back. A node therefore does
//! not start after an implausible downtime, and reports every long one that it has believed.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ignored_step::IgnoredStep;
use super::{CLOCK_WRONG, DOWNTIME_DOUBTED, NodeTime, span};
use crate::ports::blocking;
use crate::ports::disk::Disk;
use crate::progress::Progress;
use crate::records::record_files;

const FILE: &str = "running";
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The age at which the stored time is renewed. A downtime can appear longer by this much.
const RENEWAL_MS: u64 = 10 * 60 * 1_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The cluster's time at which the node was last known to run, in Unix milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct LastRun(u64);

/// A long downtime that only the clocks vouch for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Downtime {
    from_ms: u64,
    to_ms: u64,
}

impl LastRun {
    pub(crate) fn load(disk: &dyn Disk) -> Option<Self> {
        record_files::read(disk, FILE).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read when this node last ran");
            None
        })
    }

    /// Waits until the downtime is at most `days_max`, or a running node has supplied the cluster's time.
    pub(crate) async fn await_plausible_clock(
        self,
        time: &NodeTime,
        ignored: Option<IgnoredStep>,
        days_max: u32,
        progress: &Progress,
    ) {
        let mut is_logged = false;
        while !time.steady.lock().is_settled() {
            let now_ms = time.wall() / 1_000_000;
            let downtime_ms = now_ms.saturating_sub(self.0);
            if downtime_ms <= u64::from(days_max) * DAY_MS {
                let is_long = downtime_ms > DOWNTIME_DOUBTED / 1_000_000;
                *time.downtime.lock() = is_long.then_some(Downtime {
                    from_ms: self.0,
                    to_ms: now_ms,
                });
                return;
            }
            let days = downtime_ms.div_ceil(DAY_MS);
            let text = format!(
                "{CLOCK_WRONG}: by its clock, this node has been stopped for {days} days; correct the clock, or if \
                 it is right, start the node with the setting `downtime_max_days = {}`",
                days + 1
            );
            if !std::mem::replace(&mut is_logged, true) {
                tracing::error!("{text}");
            }
            progress.wait_for(text);
            tokio::time::sleep(CHECK_INTERVAL).await;
            // The correction is a large step, which would otherwise be ignored.
            time.start_over(ignored);
        }
    }
}

impl Downtime {
    /// Describes the downtime for a day.
    pub(super) fn problem(self, now_ms: u64) -> Option<String> {
        (now_ms < self.to_ms + DAY_MS).then(|| {
            format!(
                "at its start, the cluster's time followed the clocks {} ahead, and all timers of that period \
                 became due",
                span(self.to_ms - self.from_ms)
            )
        })
    }
}

/// Keeps the file current until the node stops. `stored` is its content.
pub(crate) async fn keep(time: Arc<NodeTime>, disk: Arc<dyn Disk>, mut stored: Option<LastRun>) {
    while !time.steady.lock().is_settled() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    if let Some(text) = time.followed_downtime() {
        tracing::warn!("{text}");
    }
    loop {
        let now_ms = time.cluster_ms();
        if stored.is_none_or(|it| now_ms > it.0 + RENEWAL_MS) {
            let disk = Arc::clone(&disk);
            let save = move || {
                record_files::write(&*disk, FILE, &LastRun(now_ms))?;
                disk.sync_directory()
            };
            match blocking::run(save).await.and_then(|saved| saved) {
                Ok(()) => stored = Some(LastRun(now_ms)),
                Err(error) => {
                    tracing::debug!(%error, "cannot store that this node is running; will retry")
                }
            }
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

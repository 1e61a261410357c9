//! Stores when this node last ran, so that its next start can judge the clock.
//!
//! A clock that is ahead at a start looks like a downtime, and the cluster's time can never be moved back. A node therefore does
//! not start after an implausible downtime, and reports every long one that it has believed. Restored or upgraded data
//! does not show when its node last ran. It may rightly be years old, so a jump from its latest timestamp is only reported.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ignored_step::IgnoredStep;
use super::{CLOCK_WRONG, DOWNTIME_DOUBTED, NodeTime, span};
use crate::ports::blocking;
use crate::ports::disk::Disk;
use crate::progress::Progress;
use crate::records::record_files;

const LAST_RUN_FILE: &str = "running";
const DOWNTIMES_FILE: &str = "downtimes";
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The age at which the stored time is renewed. A downtime can appear longer by this much.
const RENEWAL_MS: u64 = 10 * 60 * 1_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The cluster's time at which the node was last known to run, in Unix milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct LastRun(u64);

/// A long downtime that only the clocks vouch for.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Downtime {
    from_ms: u64,
    to_ms: u64,
}

impl LastRun {
    pub(crate) fn load(disk: &dyn Disk) -> Option<Self> {
        record_files::read(disk, LAST_RUN_FILE).unwrap_or_else(|error| {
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
            let downtime_ms = (time.wall() / 1_000_000).saturating_sub(self.0);
            if downtime_ms <= u64::from(days_max) * DAY_MS {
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
    /// Returns the long downtime before this start, unless a running node has vouched for the time.
    fn detect(time: &NodeTime, last_run: Option<LastRun>) -> Option<Self> {
        let (from_ms, usual_ms) = match last_run {
            Some(LastRun(ms)) => (ms, DOWNTIME_DOUBTED / 1_000_000),
            // An idle cluster stamps nothing, and a backup is usually some hours old.
            None => (time.inherited_ms.load(Ordering::Relaxed), DAY_MS),
        };
        let to_ms = time.started_ms.load(Ordering::Relaxed);
        let is_long = from_ms > 0 && to_ms > from_ms + usual_ms;
        let is_own = time.steady.lock().has_settled_by_itself();
        (is_long && is_own).then_some(Downtime { from_ms, to_ms })
    }

    pub(super) fn is_recent(self, now_ms: u64) -> bool {
        now_ms < self.to_ms + DAY_MS
    }

    pub(super) fn describe(self) -> String {
        format!(
            "at a start, the cluster's time followed the clocks {} ahead, and all timers of that period \
             became due",
            span(self.to_ms - self.from_ms)
        )
    }
}

/// Reports the downtime before this start, and keeps the files current until the node stops. The groups must be open.
pub(crate) async fn keep(time: Arc<NodeTime>, disk: Arc<dyn Disk>, mut stored: Option<LastRun>) {
    let earlier = record_files::read(&*disk, DOWNTIMES_FILE).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot read the recent downtimes");
        None
    });
    let mut downtimes: Vec<Downtime> = earlier.unwrap_or_default();
    time.downtimes.lock().clone_from(&downtimes);
    while !time.steady.lock().is_settled() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    if let Some(downtime) = Downtime::detect(&time, stored) {
        tracing::warn!("{}", downtime.describe());
        // A start that ended before it renewed the last run has stored the same downtime.
        downtimes.retain(|it| it.is_recent(downtime.to_ms) && it.from_ms != downtime.from_ms);
        downtimes.push(downtime);
        time.downtimes.lock().clone_from(&downtimes);
        // Renewing the last run erases the evidence, so this comes first.
        while !store(&disk, DOWNTIMES_FILE, downtimes.clone()).await {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
    loop {
        let now = LastRun(time.cluster_ms());
        if stored.is_none_or(|it| now.0 > it.0 + RENEWAL_MS)
            && store(&disk, LAST_RUN_FILE, now).await
        {
            stored = Some(now);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Returns whether the record is durable.
async fn store(
    disk: &Arc<dyn Disk>,
    file: &'static str,
    record: impl Serialize + Send + 'static,
) -> bool {
    let disk = Arc::clone(disk);
    let save = move || {
        record_files::write(&*disk, file, &record)?;
        disk.sync_directory()
    };
    let saved = blocking::run(save).await.and_then(|saved| saved);
    saved
        .inspect_err(|error| tracing::debug!(%error, file, "cannot store a time; will retry"))
        .is_ok()
}

//! Stores a step ahead that the clock is ignoring, so that a restart of all nodes does not confirm it.
//!
//! A step back needs no record, because the log keeps the time from going back.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::NodeTime;
use super::peers::Offset;
use crate::ports::blocking;
use crate::ports::disk::Disk;
use crate::records::{file, record_files};

const FILE: &str = "clock";
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The age at which the stored time is renewed.
const RENEWAL_MS: i64 = 10_000;
/// Allows for the rounding and the drift of the measured step.
const ERROR_MS: i64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IgnoredStep {
    /// How far the machine's clock was ahead.
    step_ms: i64,
    /// The time without the step.
    at_ms: i64,
}

impl IgnoredStep {
    pub(crate) fn load(disk: &dyn Disk) -> Option<Self> {
        record_files::read(disk, FILE).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the step that the clock was ignoring");
            None
        })
    }

    /// Returns the part of the machine's time that is still due to the step.
    ///
    /// A clock that is still ahead looks like a corrected one after a downtime as long as the step. The step therefore
    /// counts only if it leaves a downtime that is much shorter.
    pub(super) fn remaining(self, machine_ms: u64) -> Offset {
        let downtime_ms = machine_ms as i64 - self.step_ms - self.at_ms;
        if (-ERROR_MS..self.step_ms / 10).contains(&downtime_ms) {
            Offset::from(self.step_ms) * 1_000_000
        } else {
            0
        }
    }

    fn replaces(self, stored: Self) -> bool {
        (self.step_ms - stored.step_ms).abs() > ERROR_MS || self.at_ms - stored.at_ms > RENEWAL_MS
    }
}

/// Keeps the file current until the node stops. `stored` is its content.
pub(crate) async fn keep(
    time: Arc<NodeTime>,
    disk: Arc<dyn Disk>,
    mut stored: Option<IgnoredStep>,
) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let step_ms = time.standing().step_ms;
        let current = (step_ms > 0).then(|| IgnoredStep {
            step_ms,
            at_ms: (time.wall() / 1_000_000) as i64,
        });
        let has_changed = match (current, stored) {
            (Some(current), Some(stored)) => current.replaces(stored),
            _ => current != stored,
        };
        if !has_changed {
            continue;
        }
        let disk = Arc::clone(&disk);
        let saved = blocking::run(move || save(&*disk, current)).await;
        match saved.and_then(|saved| saved) {
            Ok(()) => stored = current,
            Err(error) => tracing::debug!(%error, "cannot store the step of the clock; will retry"),
        }
    }
}

fn save(disk: &dyn Disk, step: Option<IgnoredStep>) -> io::Result<()> {
    match step {
        Some(step) => record_files::write(disk, FILE, &step)?,
        None => file::remove(disk, FILE)?,
    }
    disk.sync_directory()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_remains_until_the_clock_is_corrected() {
        const HOUR_MS: i64 = 3_600_000;
        let at_ms = 500_000 * HOUR_MS;
        let step_ms = 24 * HOUR_MS;
        let remaining = |ms: i64| IgnoredStep { step_ms, at_ms }.remaining((at_ms + ms) as u64);
        for downtime_ms in [0, HOUR_MS] {
            let ahead = Offset::from(step_ms) * 1_000_000;
            assert_eq!(remaining(downtime_ms + step_ms), ahead);
        }
        for downtime_ms in [0, HOUR_MS, 36 * HOUR_MS] {
            assert_eq!(remaining(downtime_ms), 0);
        }
    }
}

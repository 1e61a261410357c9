//! Monitors the skew of the local clock, and transfers leadership away while it exceeds the limit.
//!
//! A single delayed report has no effect. Each transition is logged once.

use std::sync::Arc;
use std::time::Duration;

use crate::clock::peers::Offset;
use crate::clock::{CLOCK_WRONG, NodeTime};
use crate::heartbeat::ReportTrigger;
use crate::leadership::transfer::{self, ClockRequirement};
use crate::routing::Router;

/// The number of consecutive checks required to declare the clock skewed, or correct again.
const CONFIRMATIONS: u32 = 3;

/// Debounces skew measurements.
#[derive(Debug, Default)]
struct SkewDetector {
    is_wrong: bool,
    differing: u32,
}

impl SkewDetector {
    /// Compares the measured skew `ahead` with the limit `most`. Returns true if `is_wrong` changes.
    fn observe(&mut self, ahead: Offset, most: Offset) -> bool {
        // Hysteresis keeps a clock near the limit from flapping.
        let bound = if self.is_wrong { most / 2 } else { most };
        if (ahead.abs() > bound) == self.is_wrong {
            self.differing = 0;
            return false;
        }
        self.differing += 1;
        if self.differing < CONFIRMATIONS {
            return false;
        }
        *self = Self {
            is_wrong: !self.is_wrong,
            differing: 0,
        };
        true
    }
}

/// Monitors the clock until the node stops.
pub(crate) async fn watch(router: Arc<Router>, time: Arc<NodeTime>, report: ReportTrigger) {
    let every = Duration::from_millis(router.limits.report_ms);
    let mut detector = SkewDetector::default();
    loop {
        tokio::time::sleep(every).await;
        if let Some((ahead, most)) = time.ahead()
            && detector.observe(ahead, most)
        {
            log_transition(detector.is_wrong, ahead);
            time.set_wrong(detector.is_wrong);
            report.trigger();
        }
        if !detector.is_wrong {
            continue;
        }
        for (group, to, error) in transfer::all(&router, ClockRequirement::Required).await {
            tracing::debug!(group = %group.id(), to, %error, "leadership transfer failed; will retry");
        }
    }
}

fn log_transition(is_wrong: bool, ahead: Offset) {
    let ahead_ms = (ahead / 1_000_000) as i64;
    if is_wrong {
        tracing::error!(
            code = CLOCK_WRONG,
            ahead_ms,
            "this node's clock differs too much from the other nodes'; it transfers its leaderships until the \
             clock is corrected"
        );
    } else {
        tracing::info!(ahead_ms, "this node's clock is back in sync");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_late_report_changes_nothing() {
        let mut detector = SkewDetector::default();
        for ahead in [0, 600, 0, 600, -600, 0, 600, 500] {
            assert!(!detector.observe(ahead, 500));
        }
        let samples = [600, -600, 600];
        assert_eq!(
            samples.map(|ahead| detector.observe(ahead, 500)),
            [false, false, true]
        );
        assert!(detector.is_wrong);
        let samples = [300, -300, 260, 260, 249, -250, 251, 0, 0, 0];
        let changes = samples.map(|ahead| detector.observe(ahead, 500));
        assert_eq!(changes.iter().position(|change| *change), Some(9));
        assert!(!detector.is_wrong);
    }
}

//! Logs why tokens and webhook deliveries are refused. Anyone can send them, so the number of records is limited.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// In each window, a reason is logged once, and at most [`REASONS_MAX`] reasons are.
const WINDOW: Duration = Duration::from_secs(10);
const REASONS_MAX: usize = 20;

/// The start of the current window, and the reasons logged in it.
#[derive(Debug, Default)]
pub struct RefusalLog(Mutex<(Option<Instant>, BTreeSet<String>)>);

impl RefusalLog {
    pub(crate) fn record(&self, kind: &str, reason: &str) {
        if self.admits(reason, Instant::now()) {
            tracing::warn!(target: "audit", "audit: {kind} refused: {reason}");
        }
    }

    fn admits(&self, reason: &str, now: Instant) -> bool {
        let (start, logged) = &mut *self.0.lock();
        if start.is_none_or(|start| now >= start + WINDOW) {
            *start = Some(now);
            logged.clear();
        }
        logged.len() < REASONS_MAX && logged.insert(reason.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_and_excess_reasons_wait_for_the_next_window() {
        let (log, now) = (RefusalLog::default(), Instant::now());
        assert!(log.admits("expired", now) && !log.admits("expired", now));
        let admitted = (0..100).filter(|number| log.admits(&number.to_string(), now));
        assert_eq!(admitted.count(), REASONS_MAX - 1);
        assert!(log.admits("expired", now + WINDOW));
    }
}

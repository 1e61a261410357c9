//! Pauses the requests to a service briefly while a node unsubscribes from it.
//!
//! A message that is in transit when its subscription ends is lost, and would be retried only after the timeout for a
//! silent service. A node therefore announces that it is leaving, and unsubscribes once the leader has confirmed that.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Long enough for the confirmation to reach the node, and for the end of its subscription to reach the bus.
const PAUSE: Duration = Duration::from_millis(100);

/// The ends of the current pauses, by subject.
#[derive(Default)]
pub(super) struct Pauses(Mutex<BTreeMap<String, Instant>>);

impl Pauses {
    pub(super) fn start(&self, subject: &str) {
        let (mut pauses, now) = (self.0.lock(), Instant::now());
        pauses.retain(|_, end| *end > now);
        pauses.insert(subject.to_owned(), now + PAUSE);
    }

    /// Returns the end of the subject's pause, if it is paused.
    pub(super) fn end(&self, subject: &str) -> Option<Instant> {
        let pauses = self.0.lock();
        pauses
            .get(subject)
            .copied()
            .filter(|end| *end > Instant::now())
    }
}

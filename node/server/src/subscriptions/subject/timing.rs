//! The waiting times of a subject's readers that depend on the node's settings.

use std::time::Duration;

const PROPAGATION_MIN: Duration = Duration::from_secs(1);
const PROPAGATION_ROUND_TRIPS: u32 = 5;
/// The part of the stop deadline that is kept for recording a loss and completing the handover.
const CLOSING_RESERVE: Duration = Duration::from_secs(3);

/// The settings that bound how long a subject's reader waits.
#[derive(Clone, Copy, Debug)]
pub struct ReaderTiming {
    /// The longest round trip between two nodes.
    pub round_trip: Duration,
    /// How long a stopping node waits for its readers.
    pub stop_deadline: Duration,
}

impl ReaderTiming {
    /// Returns the time in which a subscription is assumed to reach every NATS server, and a message every subscriber. NATS
    /// confirms neither.
    pub(super) fn propagation(self) -> Duration {
        PROPAGATION_MIN.max(PROPAGATION_ROUND_TRIPS * self.round_trip)
    }

    /// Returns how long after the start of its ending a reader may still commit messages.
    pub(super) fn flush_deadline(self) -> Duration {
        self.stop_deadline.saturating_sub(CLOSING_RESERVE)
    }
}

//! Tracks which services have hosts. Their requests pass through nodes, so the loss of a node can swallow one.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use transport::Address;

/// How long a sign of a host is valid. It outlasts one lost announcement.
const LIFETIME: Duration = Duration::from_secs(5);

/// When a host of each service last reported or was announced.
#[derive(Default)]
pub(super) struct Hosted(Mutex<BTreeMap<Address, Instant>>);

impl Hosted {
    pub(super) fn note(&self, service: Address) {
        self.0.lock().insert(service, Instant::now());
    }

    /// Notes that a host has left. Any other is announced again before a request counts as unanswered.
    pub(super) fn forget(&self, service: &Address) {
        self.0.lock().remove(service);
    }

    /// Returns whether the service has had a host at any time from `since` on.
    pub(super) fn has_had_host(&self, service: &Address, since: Instant) -> bool {
        let seen = self.0.lock().get(service).copied();
        seen.is_some_and(|at| at + LIFETIME >= since)
    }
}

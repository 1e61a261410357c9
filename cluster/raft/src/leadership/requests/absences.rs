//! Lets the requests to an absent service wait while one of them probes for it.
//!
//! If the bus cannot list subscribers, only publishing a request reveals them. That needs a release in the log, and a crash
//! meanwhile leaves the request in doubt. With one probe per service, neither cost grows with the queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use tokio::time::Instant;
use transport::Address;

/// For each service with waiting requests, the time at which a probe last found it.
#[derive(Default)]
pub(super) struct Absences(Mutex<BTreeMap<Address, Arc<AsyncMutex<Option<Instant>>>>>);

/// The right to probe for a service. Dropping it passes it to the next request.
pub(super) struct Probe(OwnedMutexGuard<Option<Instant>>);

impl Absences {
    /// Waits until the caller must probe. Returns `None` if another request finds the service first.
    pub(super) async fn wait(&self, service: &Address) -> Option<Probe> {
        let since = Instant::now();
        let queue = {
            let mut services = self.0.lock();
            services.retain(|_, queue| Arc::strong_count(queue) > 1);
            Arc::clone(services.entry(service.clone()).or_default())
        };
        let found = queue.lock_owned().await;
        found
            .is_none_or(|found| found < since)
            .then(|| Probe(found))
    }
}

impl Probe {
    /// Lets all waiting requests go.
    pub(super) fn succeed(mut self) {
        *self.0 = Some(Instant::now());
    }
}

//! Divides the file descriptors among connections, so that waiting clients cannot lock out probes and operators.
//!
//! Connections use at most half of the descriptors; the log, stores and peers need the rest. The server accepts
//! connections even if all regular slots are taken, because only the request shows whether it is a probe.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use hyper::{Request, header};
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::responses::ResponseCounts;
use crate::http::sse;

/// The number of descriptors to which a lower soft limit is raised. macOS may refuse more than its `OPEN_MAX` even if
/// there is no hard limit, which would leave the default of 256.
const DESCRIPTORS_WANTED: u64 = if cfg!(target_os = "macos") {
    10_240
} else {
    32_768
};
/// The maximum number of brief slots, and of spare ones.
const RESERVED_MAX: usize = 256;
/// How long a connection may keep a spare slot while none is free.
const SPARE_GRACE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Tier {
    /// For any number of requests of any kind.
    Regular,
    /// For one request that waits for no event.
    Brief,
    /// For reading one request, and for responding to a probe or with a rejection.
    Spare,
}

/// The free slots of each tier.
pub(super) struct Slots {
    regular: Arc<Semaphore>,
    brief: Arc<Semaphore>,
    spare: Arc<Semaphore>,
}

/// The slot of one connection, and the state that its requests share with its socket.
pub(super) struct Slot {
    slots: Arc<Slots>,
    held: Mutex<(Tier, OwnedSemaphorePermit)>,
    /// Whether the latest request has a body, which its handler may not have read.
    pub(super) has_body: AtomicBool,
    /// Whether the latest response is charged to the budget of unread responses.
    pub(super) is_charged: AtomicBool,
}

/// Raises the soft limit on descriptors as far as the hard limit allows, and returns the limit.
pub(super) fn raise_descriptor_limit() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.unwrap_or(u64::MAX).min(DESCRIPTORS_WANTED);
    let raised = Rlimit {
        current: Some(wanted),
        maximum: limit.maximum,
    };
    if limit.current.is_some_and(|current| current < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, raised)
    {
        tracing::debug!(%error, "cannot raise the limit on open files");
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

impl Slots {
    pub(super) fn new(descriptors: u64) -> Arc<Slots> {
        let all = usize::try_from(descriptors / 2).unwrap_or(usize::MAX);
        let all = all.clamp(3, Semaphore::MAX_PERMITS);
        let reserved = (all / 8).clamp(1, RESERVED_MAX);
        Arc::new(Slots {
            regular: Arc::new(Semaphore::new(all - 2 * reserved)),
            brief: Arc::new(Semaphore::new(reserved)),
            spare: Arc::new(Semaphore::new(reserved)),
        })
    }

    /// Waits for a spare slot, in which the next connection starts.
    pub(super) async fn next(self: &Arc<Slots>) -> Slot {
        let permit = Arc::clone(&self.spare).acquire_owned().await;
        Slot {
            slots: Arc::clone(self),
            held: Mutex::new((Tier::Spare, permit.expect("slots are never closed"))),
            has_body: AtomicBool::new(false),
            is_charged: AtomicBool::new(false),
        }
    }
}

impl Slot {
    /// Moves the connection to a regular slot if one is free. Returns whether it has one.
    pub(super) fn make_regular(&self) -> bool {
        self.move_to(Tier::Regular, &self.slots.regular)
    }

    /// Returns whether the connection may stay open after a response.
    pub(super) fn is_regular(&self) -> bool {
        self.held.lock().0 == Tier::Regular
    }

    /// Finds a slot for a request. Returns false if the request must be rejected.
    pub(super) fn admit<B>(&self, request: &Request<B>) -> bool {
        self.make_regular()
            || (!may_wait(request) && self.move_to(Tier::Brief, &self.slots.brief))
            || ResponseCounts::is_probe(request.uri().path())
    }

    /// Completes if the connection must be closed, because it occupies a spare slot that others need.
    pub(super) async fn evicted(&self) {
        while self.is_spare() {
            tokio::time::sleep(SPARE_GRACE).await;
            if self.is_spare() && self.slots.spare.available_permits() == 0 {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    fn is_spare(&self) -> bool {
        self.held.lock().0 == Tier::Spare
    }

    fn move_to(&self, tier: Tier, free: &Arc<Semaphore>) -> bool {
        let mut held = self.held.lock();
        if held.0 != tier
            && let Ok(permit) = Arc::clone(free).try_acquire_owned()
        {
            *held = (tier, permit);
        }
        held.0 == tier
    }
}

/// Returns whether a request may keep its connection until an event happens.
fn may_wait<B>(request: &Request<B>) -> bool {
    let query = request.uri().query().unwrap_or_default();
    let mut parameters = url::form_urlencoded::parse(query.as_bytes());
    parameters.any(|(name, value)| name == "wait" && value != "commit" && value != "0")
        || request.headers().contains_key(header::UPGRADE)
        || sse::is_requested(request.headers())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(uri: &str) -> Request<()> {
        Request::get(uri).body(()).unwrap()
    }

    #[tokio::test]
    async fn waiting_clients_leave_slots_for_operators_and_probes() {
        let slots = Slots::new(16);
        let mut held = Vec::new();
        for _ in 0..6 {
            let slot = slots.next().await;
            assert!(slot.admit(&get("/result?wait=60000")));
            held.push(slot);
        }
        let operator = slots.next().await;
        assert!(!operator.admit(&get("/result?wait=60000")));
        assert!(operator.admit(&get("/v1/cluster")));
        assert!(!operator.is_regular());

        let last = slots.next().await;
        assert!(!last.admit(&get("/v1/cluster")));
        assert!(last.admit(&get("/healthz")));
        last.evicted().await;
        held.pop();
        assert!(last.admit(&get("/result?wait=60000")));
        assert!(last.is_regular());
    }
}

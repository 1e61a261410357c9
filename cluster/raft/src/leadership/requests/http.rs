//! Runs the attempts of `Http` requests: each waits for a connection slot, and is aborted when its call ends.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::BuiltIn;
use cluster::dispatch::{Dispatch, RequestEvent, is_long_request};
use tokio::sync::{Semaphore, watch};
use transport::MessageId;

use super::{DriverParts, admission, observe_attempt, perform_once, record};

/// The requests that have an attempt queued or in flight.
pub(super) struct Attempts {
    slots: Arc<Semaphore>,
    /// The slots of long requests, by origin.
    long_slots: BTreeMap<String, Arc<Semaphore>>,
    /// Counts the attempts of each request. Dropping the sender aborts them.
    started: BTreeMap<MessageId, watch::Sender<u64>>,
}

impl Attempts {
    pub(super) fn new(slots: usize) -> Self {
        Self {
            slots: Arc::new(Semaphore::new(slots)),
            long_slots: BTreeMap::new(),
            started: BTreeMap::new(),
        }
    }

    fn slots_for(&mut self, parts: &DriverParts, request: &Dispatch) -> Arc<Semaphore> {
        let Some(body) = request.body.data().ok().filter(is_long_request) else {
            return Arc::clone(&self.slots);
        };
        self.long_slots
            .retain(|_, slots| Arc::strong_count(slots) > 1);
        let url = body.property("url").and_then(vm::Data::as_text);
        let url = url.map(ToString::to_string).unwrap_or_default();
        let origin = url.split(['/', '?']).nth(2).unwrap_or_default();
        let create = || Arc::new(Semaphore::new(parts.limits.http_long_requests_per_host));
        Arc::clone(
            self.long_slots
                .entry(origin.to_owned())
                .or_insert_with(create),
        )
    }

    /// Returns the task that runs one attempt.
    pub(super) fn start(
        &mut self,
        parts: Arc<DriverParts>,
        request: Dispatch,
    ) -> impl Future<Output = ()> + use<> {
        // The shard limits its requests in flight, so removing finished ones bounds the size of the map.
        self.started.retain(|_, started| !started.is_closed());
        let started = self.started.entry(request.stamp.id).or_default();
        started.send_modify(|count| *count += 1);
        let attempt = Attempt {
            number: *started.borrow(),
            started: started.subscribe(),
        };
        let slots = self.slots_for(&parts, &request);
        async move {
            if let Some(report) = attempt.run(&parts, &slots, &request).await {
                record(&parts, request.stamp.id, report).await;
            }
        }
    }

    pub(super) fn abort(&mut self, request: MessageId) {
        self.started.remove(&request);
    }
}

struct Attempt {
    number: u64,
    started: watch::Receiver<u64>,
}

impl Attempt {
    /// Sends the HTTP request once a slot is free. Returns the result to commit, or `None` if it is obsolete.
    async fn run(
        &self,
        parts: &DriverParts,
        slots: &Semaphore,
        request: &Dispatch,
    ) -> Option<RequestEvent> {
        let queued = async {
            (
                slots.acquire().await,
                admission::admit(parts, request).await,
            )
        };
        let (_slot, admitted) = self.unless_aborted(queued).await?;
        if let Err(rejection) = admitted {
            return rejection.report(request);
        }
        if self.is_superseded() {
            return None;
        }
        let start = parts.clock.unix_nanos();
        let performed = perform_once(parts, BuiltIn::Http, request);
        let Some(report) = self.unless_aborted(performed).await else {
            let timed_out = admission::is_expired(parts, request);
            let error = timed_out.then(|| "no response before the call timed out".to_owned());
            // In the program's trace, the span of the call shows the timeout.
            observe_attempt(parts, request, start, error);
            return None;
        };
        // Drop a retryable network error if a newer attempt has started: the shard already counted this one as failed.
        let is_lost = matches!(&report, RequestEvent::Error(error) if error.passing && error.status.is_none());
        (!(is_lost && self.is_superseded())).then_some(report)
    }

    fn is_superseded(&self) -> bool {
        *self.started.borrow() != self.number
    }

    async fn unless_aborted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut started = self.started.clone();
        let aborted = async { while started.changed().await.is_ok() {} };
        tokio::select! {
            biased;
            () = aborted => None,
            done = work => Some(done),
        }
    }
}

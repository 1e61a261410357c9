//! Runs the attempts of `Http` requests: each waits for a connection slot, and is aborted when its call ends.
//!
//! A loss of leadership aborts it too, unless it has been [handed over](crate::group::handover).

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::dispatch::{Dispatch, RequestEvent, ServiceReport, is_long_request};
use cluster::{BuiltIn, Command};
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use transport::MessageId;

use super::admission::{self, Rejection};
use super::{DriverParts, clearance, observe_attempt, perform_once, record};
use crate::group::handover::Ticket;
use crate::leadership::exchange::Exchange;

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

    /// Starts one attempt.
    pub(super) fn start(&mut self, parts: Arc<DriverParts>, mut request: Dispatch) {
        // The shard limits its requests in flight, so removing finished ones bounds the size of the map.
        self.started.retain(|_, started| !started.is_closed());
        let started = self.started.entry(request.stamp.id).or_default();
        started.send_modify(|count| *count += 1);
        let attempt = Attempt {
            number: *started.borrow(),
            started: started.subscribe(),
            exchange: Exchange::default(),
        };
        let slots = self.slots_for(&parts, &request);
        let ticket = admission::ticket_of(&parts, &request);
        drop(tokio::spawn(async move {
            attempt.run(&parts, &slots, &mut request, ticket).await
        }));
    }

    pub(super) fn abort(&mut self, request: MessageId) {
        self.started.remove(&request);
    }
}

struct Attempt {
    number: u64,
    started: watch::Receiver<u64>,
    exchange: Exchange,
}

/// Waits for a connection slot and for the permission to send. A request that must wait counts as unsent meanwhile.
async fn await_slot<'s>(
    parts: &DriverParts,
    slots: &'s Semaphore,
    request: &mut Dispatch,
    mut held: Option<Ticket>,
) -> Result<(Option<SemaphorePermit<'s>>, Ticket), Rejection> {
    let mut slot = slots.try_acquire().ok();
    if slot.is_none() {
        clearance::give_up(parts, request).await?;
        held = None;
        slot = slots.acquire().await.ok();
    }
    let ticket = clearance::admit(parts, request, held).await?;
    clearance::charge_rate(parts, request).await?;
    clearance::obtain(parts, request).await?;
    Ok((slot, ticket))
}

impl Attempt {
    /// Sends the HTTP request once a slot is free, and commits its result.
    async fn run(
        &self,
        parts: &DriverParts,
        slots: &Semaphore,
        request: &mut Dispatch,
        held: Option<Ticket>,
    ) -> Option<()> {
        // The streams that a handover waits for need their acknowledgements, which reach no server.
        if request
            .body
            .data()
            .is_ok_and(|body| body.property("read").is_some())
        {
            drop(held);
            let report = perform_once(parts, BuiltIn::Http, request, &self.exchange).await;
            return self
                .unless_aborted(record(parts, request.stamp.id, report))
                .await
                .map(drop);
        }
        let queued = await_slot(parts, slots, request, held);
        let (slot, ticket) = match self.unless_aborted(queued).await? {
            Ok(admitted) => admitted,
            Err(rejection) => {
                let report = self
                    .unless_aborted(clearance::reject(parts, request, rejection))
                    .await??;
                return self
                    .unless_aborted(record(parts, request.stamp.id, report))
                    .await
                    .map(drop);
            }
        };
        if self.is_superseded() {
            return None;
        }
        let (mut ticket, mut stopping) = (Some(ticket), None);
        let start = parts.clock.unix_nanos();
        let kept = async {
            let stopping = stopping.insert(self.await_handover(parts, ticket.as_ref()?).await?);
            tokio::select! {
                biased;
                () = self.exchange.renew_lease(parts, request.stamp.id, ticket.take()?) => Some(()),
                _ = stopping.wait_for(|has_ended| *has_ended) => Some(()),
            }
        };
        let report = tokio::select! {
            biased;
            _ = kept => None,
            report = perform_once(parts, BuiltIn::Http, request, &self.exchange) => Some(report),
        };
        drop(slot);
        let Some(report) = report else {
            let timed_out = admission::is_expired(parts, request);
            let error = timed_out.then(|| "no response before the call timed out".to_owned());
            // In the program's trace, the span of the call shows the timeout.
            observe_attempt(parts, request, start, error);
            return None;
        };
        // Drop a retryable network error if a newer attempt has started: the shard already counted this one as failed.
        let is_lost = matches!(&report, RequestEvent::Error(error) if error.passing && error.status.is_none());
        if is_lost && self.is_superseded() {
            return None;
        }
        self.commit(parts, request, report, ticket).await
    }

    /// Commits the result. A handover that begins meanwhile waits for that.
    async fn commit(
        &self,
        parts: &DriverParts,
        request: &Dispatch,
        event: RequestEvent,
        ticket: Option<Ticket>,
    ) -> Option<()> {
        let request = request.stamp.id;
        if !self.exchange.is_handed_over() {
            let recorded = self.unless_aborted(record(parts, request, event.clone()));
            let _stopping = tokio::select! {
                biased;
                stopping = self.exchange.await_handover(parts, ticket.as_ref()?) => stopping,
                _ = recorded => return Some(()),
            };
            return self.forward(parts, ServiceReport { request, event }).await;
        }
        self.forward(parts, ServiceReport { request, event }).await
    }

    async fn forward(&self, parts: &DriverParts, report: ServiceReport) -> Option<()> {
        let forwarded = self
            .exchange
            .propose(parts, Command::ServiceReport(report))
            .await;
        let failed = |error| tracing::warn!(shard = %parts.shard, %error, "failed to forward the response to a request");
        forwarded.map(drop).map_err(failed).ok()
    }

    /// Returns `None` if the attempt is aborted first.
    async fn await_handover(
        &self,
        parts: &DriverParts,
        ticket: &Ticket,
    ) -> Option<watch::Receiver<bool>> {
        self.unless_aborted(self.exchange.await_handover(parts, ticket))
            .await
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

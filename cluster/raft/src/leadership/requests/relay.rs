//! Finishes an attempt on the bus whose leader steps down.
//!
//! The shard leases the request to this node, so that the next leader neither sends it again nor gives it up. The next leader
//! receives the response itself once it listens. The relay covers the gap until then, and returns a request that has reached
//! no handler to the shard.

use std::sync::Arc;
use std::time::Duration;

use cluster::dispatch::{Clearance, Dispatch, Lease, RequestEvent, ServiceReport};
use cluster::{Command, Outcome};
use transport::headers::RETURNED;
use transport::{BusMessage, MessageId, SubscribeOptions, Subscription};

use super::{DriverParts, replies};
use crate::group::handover::Ticket;

/// How often the relay asks whether its lease has ended. A service host answers through the log, so no message shows that.
const LEASE_POLL: Duration = Duration::from_millis(500);
/// The time that a leader gets to commit a response which the relay has received too.
const COMMIT_TIME: Duration = Duration::from_millis(100);
/// How long the relay tries to reach a leader.
const SUBMIT_DEADLINE: Duration = Duration::from_secs(10);

/// The wait for the response to one published request.
pub(super) struct Relay {
    parts: Arc<DriverParts>,
    request: MessageId,
    clearance: Clearance,
    lease: Lease,
}

impl Relay {
    pub(super) fn new(parts: &Arc<DriverParts>, request: &Dispatch, until_ms: u64) -> Self {
        Self {
            parts: Arc::clone(parts),
            request: request.stamp.id,
            clearance: request.clearance,
            lease: Lease {
                attempt: request.attempt,
                until_ms,
            },
        }
    }

    /// Subscribes to the responses. Until this has succeeded, the attempt must keep waiting itself.
    pub(super) async fn subscribe(&self) -> Option<Subscription> {
        let endpoint = &self.parts.router.endpoint;
        let id = self.request.to_string();
        let pattern = endpoint.subjects.answer(self.parts.shard, &id).pattern();
        let bus = &endpoint.buses.traffic;
        let subscribed = bus.subscribe(pattern, SubscribeOptions::default());
        subscribed.await.ok()
    }

    /// Continues in a task that outlives the leadership. The handover of `ticket` waits until the lease is committed.
    pub(super) fn start(self, responses: Subscription, ticket: Option<Ticket>) {
        let mut stopping = self.parts.router.handed_over.subscribe();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                _ = stopping.wait_for(|has_ended| *has_ended) => {}
                () = self.run(responses, ticket) => {}
            }
        });
    }

    async fn run(&self, mut responses: Subscription, ticket: Option<Ticket>) {
        if !self.holds_lease().await {
            // The transfer may fail too, and then no other task would end this attempt.
            let silence = RequestEvent::NoResponse {
                attempt: self.lease.attempt,
                reason: "the service did not respond in time".to_owned(),
            };
            self.report(silence).await;
            return;
        }
        drop(ticket);
        loop {
            match tokio::time::timeout(LEASE_POLL, responses.receive()).await {
                Ok(Some(response)) => return self.forward(&response).await,
                Ok(None) => return,
                Err(_) => {}
            }
            if !self.holds_lease().await {
                return;
            }
        }
    }

    async fn holds_lease(&self) -> bool {
        self.parts.time.now_ms() < self.lease.until_ms
            && self.report(RequestEvent::Lease(self.lease)).await
    }

    async fn forward(&self, response: &BusMessage) {
        if response.is_no_responders() || response.headers.get(RETURNED).is_some() {
            let returned = RequestEvent::Returned(self.lease, self.clearance);
            self.report(returned).await;
            return;
        }
        let event = replies::parse_report(response, self.parts.time.now_ms());
        // An error that is committed twice would count as two attempts.
        tokio::time::sleep(COMMIT_TIME).await;
        if self.holds_lease().await {
            self.report(event).await;
        }
    }

    /// Returns whether the event was committed and had its effect.
    async fn report(&self, event: RequestEvent) -> bool {
        let request = self.request;
        let command = Command::ServiceReport(ServiceReport { request, event });
        let router = &self.parts.router;
        let submitted = router.submit(self.parts.shard, vec![command], SUBMIT_DEADLINE);
        let outcomes = submitted.await.unwrap_or_default();
        outcomes.contains(&Outcome::Wanted(true))
    }
}

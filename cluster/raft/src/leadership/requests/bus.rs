//! Runs one attempt of a request to a service on the bus.
//!
//! The request carries the idempotency key, the attempt number, the deadline and a reply subject. While the service has
//! no subscribers, the request is republished every second within the same attempt. A request that a node
//! returns is republished at once, and one that a lost node may have held for its host after a few seconds.
//!
//! At a planned change of leader, a published request continues in a `relay`.
//!
//! A request whose release the shard records waits for an absent service in `absences` instead, and counts as unsent.

use std::sync::Arc;
use std::time::Duration;

use cluster::dispatch::{Clearance, Dispatch, RequestEvent, ServiceError};
use tokio::sync::mpsc;
use tokio::time::Instant;
use vm::Semantics;

use super::absences::Probe;
use super::admission::Rejection;
use super::publication::{PublishError, publish};
use super::relay::Relay;
use super::{
    DriverParts, Notification, PendingRequests, admission, clearance, note_attempt, record,
};
use crate::clock::test_clock::{TestClock, TestClockMode};
use crate::group::handover::Ticket;

/// The time within which a healthy node returns a queued request, or its host sends a first heartbeat.
const HOST_SILENCE_MS: u64 = 5_000;
/// How often an attempt is republished because a node was lost.
const LOSSES_MAX: u32 = 3;
/// The time without a notice from the bus after which a probe has found a subscriber.
const PROBE_MS: u64 = 250;
/// How often in a row the bus may deny that a service has subscribers before a request tests that. Its view can be partial.
const LOOKUPS_MAX: u32 = 60;

/// Publishes the request, again if it finds no subscriber, until the service responds or the attempt times out.
pub(super) async fn run(
    parts: Arc<DriverParts>,
    pending: Arc<PendingRequests>,
    mut notifications: mpsc::UnboundedReceiver<Notification>,
    mut request: Dispatch,
    ticket: Option<Ticket>,
) {
    let mut listens = pending.listens.subscribe();
    if listens.wait_for(|listens| *listens).await.is_err() {
        return;
    }
    let start = parts.clock.unix_nanos();
    let mut attempt = Attempt {
        parts: &parts,
        pending: &pending,
        notifications: &mut notifications,
        request: &mut request,
        losses: 0,
        probe: None,
        ticket,
        charged_until_us: None,
    };
    let ended = attempt.run().await;
    drop(attempt);
    let (report, error) = match ended {
        Ok(ended) => ended,
        Err(rejection) => match clearance::reject(&parts, &mut request, rejection).await {
            Some(report) => (Some(report), None),
            None => return,
        },
    };
    note_attempt(&parts, &request, start, error);
    if let Some(report) = report {
        record(&parts, request.stamp.id, report).await;
    }
}

struct Attempt<'a> {
    parts: &'a Arc<DriverParts>,
    pending: &'a PendingRequests,
    notifications: &'a mut mpsc::UnboundedReceiver<Notification>,
    request: &'a mut Dispatch,
    /// The number of results of [`WaitResult::NodeLost`].
    losses: u32,
    probe: Option<Probe>,
    /// Makes a planned change of leader wait, unless the shard knows that the request has not left.
    ticket: Option<Ticket>,
    /// Under a rate, the end of the interval of the latest publication.
    charged_until_us: Option<u64>,
}

impl Attempt<'_> {
    /// Returns the event to commit (`None` if the reply listener commits it) and the error for the trace span.
    async fn run(&mut self) -> Result<(Option<RequestEvent>, Option<String>), Rejection> {
        let parts = self.parts;
        let subject = parts
            .router
            .endpoint
            .subjects
            .service(&self.request.service);
        loop {
            self.admit().await?;
            if self.request.is_at_most_once() && self.request.may_repeat {
                return Ok(failed(ServiceError::unrepeatable(&self.request.service)));
            }
            if let Some(end) = self.pending.pauses.end(subject.as_str()) {
                self.refund_rate();
                tokio::time::sleep_until(end).await;
                continue;
            }
            let (mut wait_result, mut reason) = match publish(parts, subject.clone(), self.request)
                .await
            {
                Ok(()) => {
                    if std::mem::take(&mut self.request.repeats_attempt) {
                        parts.router.repeats.note(self.request);
                    }
                    (self.await_response().await, None)
                }
                Err(PublishError::Permanent(error)) => return Ok(failed(*error)),
                Err(PublishError::Transient(reason)) => (WaitResult::NoSubscribers, Some(reason)),
            };
            if matches!(wait_result, WaitResult::NoSubscribers) {
                reason.get_or_insert_with(|| "the service's subject has no subscribers".to_owned());
                self.refund_rate();
                clearance::give_up(parts, self.request).await?;
                self.ticket = None;
                let wait_ms = parts.limits.service_retry_ms.min(self.left_ms());
                wait_result = wait_for_notification(self.notifications, wait_ms).await;
            }
            match wait_result {
                WaitResult::Abandoned => return Err(Rejection::Withdrawn),
                WaitResult::Reported(error) => return Ok((None, error)),
                WaitResult::Returned => {
                    self.refund_rate();
                    reason = Some("no process of the service has capacity".to_owned());
                }
                WaitResult::NodeLost => {
                    self.note_loss();
                    reason = Some("a node that may have held the request was lost".to_owned());
                }
                WaitResult::NoSubscribers | WaitResult::TimedOut => {}
            }
            if reason.is_none() || parts.time.now_ms() >= self.request.until_ms {
                let reason =
                    reason.unwrap_or_else(|| "the service did not respond in time".to_owned());
                let report = RequestEvent::NoResponse {
                    attempt: self.request.attempt,
                    reason: reason.clone(),
                };
                return Ok((Some(report), Some(reason)));
            }
        }
    }

    /// Notes that the request may have reached its service through a node that is lost.
    fn note_loss(&mut self) {
        self.losses += 1;
        self.request.clearance = Clearance::Shared;
        (self.request.may_repeat, self.request.repeats_attempt) = (true, true);
        if let Some(permit) = &mut self.request.permit {
            permit.is_used = true;
        }
    }

    fn refund_rate(&mut self) {
        if let Some(end_us) = self.charged_until_us.take()
            && let Some(permit) = &self.request.permit
        {
            self.parts.meters.refund(permit, end_us);
        }
    }

    /// Waits until the request may be published.
    async fn admit(&mut self) -> Result<(), Rejection> {
        if matches!(self.request.clearance, Clearance::Withheld(_)) {
            self.await_service().await?;
        }
        let held = self.ticket.take();
        self.ticket = Some(clearance::admit(self.parts, self.request, held).await?);
        self.charged_until_us = clearance::charge_rate(self.parts, self.request).await?;
        clearance::obtain(self.parts, self.request).await
    }

    /// Waits until the service may be present, or it is this request's turn to find out.
    async fn await_service(&mut self) -> Result<(), Rejection> {
        if self.probe.is_none() {
            let abandoned = async { while self.notifications.recv().await.is_some() {} };
            self.probe = tokio::select! {
                biased;
                () = abandoned => return Err(Rejection::Withdrawn),
                probe = self.pending.absences.wait(&self.request.service) => probe,
            };
        }
        if self.probe.is_some() {
            self.await_subscriber().await?;
        }
        Ok(())
    }

    /// Waits while the bus reports that the service has no subscribers. Unlike publishing, that needs no release.
    async fn await_subscriber(&self) -> Result<(), Rejection> {
        let endpoint = &self.parts.router.endpoint;
        let subject = endpoint.subjects.service(&self.request.service);
        for _ in 0..LOOKUPS_MAX {
            admission::admit(self.parts, self.request).await?;
            let listeners = endpoint.buses.traffic.listeners(subject.clone()).await;
            if listeners.is_ok_and(|known| known.is_none_or(|listeners| !listeners.is_empty())) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(self.parts.limits.service_retry_ms)).await;
        }
        Ok(())
    }

    /// Waits for the response to the published request, and ends a probe that has found the service.
    async fn await_response(&mut self) -> WaitResult {
        let published_ms = self.parts.time.now_ms();
        if self.probe.is_some() {
            let result = wait_for_notification(self.notifications, PROBE_MS).await;
            let is_found = !matches!(result, WaitResult::NoSubscribers | WaitResult::Abandoned);
            if let Some(probe) = self.probe.take_if(|_| is_found) {
                probe.succeed();
            }
            if !matches!(result, WaitResult::TimedOut) {
                return result;
            }
        }
        let parts = self.parts;
        let left_ms = self.left_ms();
        let until_ms = published_ms.saturating_add(left_ms.min(parts.limits.service_silence_ms));
        let request = &*self.request;
        let handover = hand_over(parts, request, until_ms, &mut self.ticket);
        let attempt = (request, self.losses);
        let response = wait_for_response(parts, self.pending, self.notifications, attempt, left_ms);
        tokio::select! {
            biased;
            result = response => result,
            () = handover => WaitResult::Abandoned,
        }
    }

    fn left_ms(&self) -> u64 {
        match self.parts.time.test_clock().map(TestClock::mode) {
            // Waiting brings the deadline no closer.
            Some(TestClockMode::Manual) => u64::MAX,
            _ => self
                .request
                .until_ms
                .saturating_sub(self.parts.time.now_ms()),
        }
    }
}

/// Waits for a planned change of leader, and returns once a relay has taken the published request over.
async fn hand_over(
    parts: &Arc<DriverParts>,
    request: &Dispatch,
    until_ms: u64,
    ticket: &mut Option<Ticket>,
) {
    if let Some(held) = ticket {
        held.requested().await;
    }
    if parts.supports(Semantics::hands_over_requests) {
        let relay = Relay::new(parts, request, until_ms);
        if let Some(responses) = relay.subscribe().await {
            return relay.start(responses, ticket.take());
        }
    }
    *ticket = None;
    std::future::pending::<()>().await;
}

/// Returns the result of an attempt that ends with an error before it is published.
fn failed(error: ServiceError) -> (Option<RequestEvent>, Option<String>) {
    let span_error = error.message.clone();
    (Some(RequestEvent::Error(error)), Some(span_error))
}

enum WaitResult {
    Reported(Option<String>),
    NoSubscribers,
    Returned,
    NodeLost,
    TimedOut,
    Abandoned,
}

/// Waits for the response to a published request. `losses` counts its earlier results of [`WaitResult::NodeLost`].
async fn wait_for_response(
    parts: &DriverParts,
    pending: &PendingRequests,
    notifications: &mut mpsc::UnboundedReceiver<Notification>,
    (request, losses): (&Dispatch, u32),
    left_ms: u64,
) -> WaitResult {
    let (published, mut left_ms) = (Instant::now(), parts.limits.service_silence_ms.min(left_ms));
    loop {
        let wait_ms = left_ms.min(HOST_SILENCE_MS);
        left_ms -= wait_ms;
        match wait_for_notification(notifications, wait_ms).await {
            WaitResult::TimedOut if left_ms > 0 => {}
            result => return result,
        }
        if losses < LOSSES_MAX
            && pending.hosted.has_had_host(&request.service, published)
            && parts.router.board.has_lost_node(published)
        {
            return WaitResult::NodeLost;
        }
    }
}

async fn wait_for_notification(
    notifications: &mut mpsc::UnboundedReceiver<Notification>,
    wait_ms: u64,
) -> WaitResult {
    let wait = Duration::from_millis(wait_ms);
    match tokio::time::timeout(wait, notifications.recv()).await {
        Ok(Some(Notification::Reported(error))) => WaitResult::Reported(error),
        Ok(Some(Notification::NoSubscribers)) => WaitResult::NoSubscribers,
        Ok(Some(Notification::Returned)) => WaitResult::Returned,
        Ok(None) => WaitResult::Abandoned,
        Err(_) => WaitResult::TimedOut,
    }
}

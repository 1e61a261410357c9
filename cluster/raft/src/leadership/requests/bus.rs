//! Runs one attempt of a request to a service on the bus.
//!
//! The request carries the idempotency key, the attempt number, the deadline and a reply subject. While the service has
//! no subscribers, the request is republished every second within the same attempt. A request that a node
//! returns is republished at once, and one that a lost node may have held for its host after a few seconds.
//!
//! A request whose release the shard records waits for an absent service in `absences` instead, and counts as unsent.

use std::sync::Arc;
use std::time::Duration;

use cluster::codes;
use cluster::dispatch::{Clearance, Dispatch, RequestEvent, ServiceError};
use cluster::message::Caller;
use tokio::sync::mpsc;
use tokio::time::Instant;
use transport::headers::{ATTEMPT, DEADLINE, IDEMPOTENCY_KEY};
use transport::{BusError, HeaderError, Headers, Subject};

use super::absences::Probe;
use super::admission::Rejection;
use super::{
    DriverParts, Notification, PendingRequests, admission, clearance, note_attempt, record, replies,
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
    parts: &'a DriverParts,
    pending: &'a PendingRequests,
    notifications: &'a mut mpsc::UnboundedReceiver<Notification>,
    request: &'a mut Dispatch,
    /// The number of results of [`WaitResult::NodeLost`].
    losses: u32,
    probe: Option<Probe>,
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
            let mut ticket = self.admit().await?;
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
                Ok(()) => (self.await_response(&mut ticket).await, None),
                Err(PublishError::Permanent(error)) => return Ok(failed(error)),
                Err(PublishError::Transient(reason)) => (WaitResult::NoSubscribers, Some(reason)),
            };
            if matches!(wait_result, WaitResult::NoSubscribers) {
                reason.get_or_insert_with(|| "the service's subject has no subscribers".to_owned());
                self.refund_rate();
                clearance::give_up(parts, self.request).await?;
                drop(ticket);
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
        self.request.may_repeat = true;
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

    /// Waits until the request may be published. With the ticket, a planned change of leader waits for a probe's result.
    async fn admit(&mut self) -> Result<Option<Ticket>, Rejection> {
        if !matches!(self.request.clearance, Clearance::Withheld(_)) {
            admission::admit(self.parts, self.request).await?;
            self.charged_until_us = clearance::charge_rate(self.parts, self.request).await?;
            return Ok(None);
        }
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
        let ticket = admission::admit_with_ticket(self.parts, self.request).await?;
        self.charged_until_us = clearance::charge_rate(self.parts, self.request).await?;
        clearance::obtain(self.parts, self.request).await?;
        Ok(Some(ticket))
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
    async fn await_response(&mut self, ticket: &mut Option<Ticket>) -> WaitResult {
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
        *ticket = None;
        let left_ms = self.left_ms();
        wait_for_response(
            self.parts,
            self.pending,
            self.notifications,
            (self.request, self.losses),
            left_ms,
        )
        .await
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
            && pending.hosted().contains(&request.service)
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

/// The reason why a request was not published.
enum PublishError {
    /// The request can never be sent.
    Permanent(ServiceError),
    /// The bus is temporarily unavailable.
    Transient(String),
}

async fn publish(
    parts: &DriverParts,
    subject: Subject,
    request: &Dispatch,
) -> Result<(), PublishError> {
    let never = |code: &str, message: String| {
        PublishError::Permanent(ServiceError::new(code, message, false))
    };
    let payload =
        replies::to_json(&request.body).map_err(|message| never(codes::BAD_BODY, message))?;
    let headers =
        headers(parts, request).map_err(|error| never(codes::BAD_BODY, error.to_string()))?;
    let endpoint = &parts.router.endpoint;
    let reply = endpoint
        .subjects
        .answer(parts.shard, &request.stamp.id.to_string());
    let bus = &endpoint.buses.traffic;
    let published = bus.publish_with_reply(subject, reply, headers, payload);
    published.await.map_err(|error| match error {
        BusError::TooLarge { .. } => {
            let service = &request.service;
            let message = format!("cannot send the message to the service {service}: {error}");
            never(codes::TOO_LARGE, message)
        }
        error => PublishError::Transient(error.to_string()),
    })
}

fn headers(parts: &DriverParts, request: &Dispatch) -> Result<Headers, HeaderError> {
    let mut headers =
        crate::leadership::program_spans::headers_of(parts, &request.stamp, &request.body)?;
    let attempt = if request.may_repeat {
        request.overall_attempt().max(2)
    } else {
        request.overall_attempt()
    };
    let key = transport::MessageId(request.key.0).to_string();
    headers.set(IDEMPOTENCY_KEY, key)?;
    headers.set(ATTEMPT, attempt.to_string())?;
    headers.set(DEADLINE, request.until_ms.to_string())?;
    let caller = Caller::new(request.from.as_ref(), request.call, &request.body);
    headers.set(Caller::HEADER, caller.to_header())?;
    Ok(headers)
}

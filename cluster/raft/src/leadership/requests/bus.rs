//! Runs one attempt of a request to a service on the bus.
//!
//! The request carries the idempotency key, the attempt number, the deadline and a reply subject. While the service has
//! no subscribers, the request is republished every second within the same attempt. A request that a node
//! returns is republished at once, and one that a lost node may have held for its host after a few seconds.

use std::sync::Arc;
use std::time::Duration;

use cluster::codes;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::message::Caller;
use tokio::sync::mpsc;
use tokio::time::Instant;
use transport::headers::{ATTEMPT, DEADLINE, IDEMPOTENCY_KEY};
use transport::{BusError, HeaderError, Headers, Subject};

use super::{DriverParts, Notification, PendingRequests, admission, note_attempt, record, replies};
use crate::clock::test_clock::{TestClock, TestClockMode};

/// The time within which a healthy node returns a queued request, or its host sends a first heartbeat.
const HOST_SILENCE_MS: u64 = 5_000;
/// How often an attempt is republished because a node was lost.
const LOSSES_MAX: u32 = 3;

/// Publishes the request, again if it finds no subscriber, until the service responds or the attempt times out.
pub(super) async fn run(
    parts: Arc<DriverParts>,
    pending: Arc<PendingRequests>,
    mut notifications: mpsc::UnboundedReceiver<Notification>,
    request: Dispatch,
) {
    let mut listens = pending.listens.subscribe();
    if listens.wait_for(|listens| *listens).await.is_err() {
        return;
    }
    let start = parts.clock.unix_nanos();
    let Some((report, error)) = attempt(&parts, &pending, &mut notifications, &request).await
    else {
        return;
    };
    note_attempt(&parts, &request, start, error);
    if let Some(report) = report {
        record(&parts, request.stamp.id, report).await;
    }
}

/// Runs one attempt. Returns the event to commit (`None` if the reply listener commits it) and the error for the trace
/// span. Returns `None` altogether if the attempt was abandoned.
async fn attempt(
    parts: &DriverParts,
    pending: &PendingRequests,
    notifications: &mut mpsc::UnboundedReceiver<Notification>,
    request: &Dispatch,
) -> Option<(Option<RequestEvent>, Option<String>)> {
    let limits = &parts.limits;
    let subject = parts.router.endpoint.subjects.service(&request.service);
    let mut losses = 0;
    loop {
        if let Err(rejection) = admission::admit(parts, request).await {
            return rejection.report(request).map(|report| (Some(report), None));
        }
        if request.is_at_most_once() && (request.may_repeat || losses > 0) {
            return Some(failed(ServiceError::unrepeatable(&request.service)));
        }
        if let Some(end) = pending.pauses.end(subject.as_str()) {
            tokio::time::sleep_until(end).await;
            continue;
        }
        let unsent = match publish(parts, subject.clone(), request, losses > 0).await {
            Ok(()) => None,
            Err(PublishError::Permanent(error)) => return Some(failed(error)),
            Err(PublishError::Transient(reason)) => Some(reason),
        };
        let left_ms = match parts.time.test_clock().map(TestClock::mode) {
            // Waiting brings the deadline no closer.
            Some(TestClockMode::Manual) => u64::MAX,
            _ => request.until_ms.saturating_sub(parts.time.now_ms()),
        };
        let mut wait_result = match unsent {
            None => {
                wait_for_response(parts, pending, notifications, (request, losses), left_ms).await
            }
            Some(_) => {
                wait_for_notification(notifications, limits.service_retry_ms.min(left_ms)).await
            }
        };
        let mut reason = unsent.clone();
        if matches!(wait_result, WaitResult::NoSubscribers) {
            reason = Some("the service's subject has no subscribers".to_owned());
            wait_result =
                self::wait_for_notification(notifications, limits.service_retry_ms.min(left_ms))
                    .await;
        }
        match wait_result {
            WaitResult::Abandoned => return None,
            WaitResult::Reported(error) => return Some((None, error)),
            WaitResult::Returned => {
                reason = Some("no process of the service has capacity".to_owned());
            }
            WaitResult::NodeLost => {
                losses += 1;
                reason = Some("a node that may have held the request was lost".to_owned());
            }
            WaitResult::NoSubscribers | WaitResult::TimedOut => {}
        }
        if reason.is_none() || parts.time.now_ms() >= request.until_ms {
            let reason = reason.unwrap_or_else(|| "the service did not respond in time".to_owned());
            let report = RequestEvent::NoResponse {
                attempt: request.attempt,
                reason: reason.clone(),
            };
            return Some((Some(report), Some(reason)));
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
    is_repeat: bool,
) -> Result<(), PublishError> {
    let never = |code: &str, message: String| {
        PublishError::Permanent(ServiceError::new(code, message, false))
    };
    let payload =
        replies::to_json(&request.body).map_err(|message| never(codes::BAD_BODY, message))?;
    let headers = headers(parts, request, is_repeat)
        .map_err(|error| never(codes::BAD_BODY, error.to_string()))?;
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

fn headers(
    parts: &DriverParts,
    request: &Dispatch,
    is_repeat: bool,
) -> Result<Headers, HeaderError> {
    let mut headers =
        crate::leadership::program_spans::headers_of(parts, &request.stamp, &request.body)?;
    let attempt = if request.may_repeat || is_repeat {
        request.overall_attempt().max(2)
    } else {
        request.overall_attempt()
    };
    let key = transport::MessageId(request.key.0).to_string();
    headers.set(IDEMPOTENCY_KEY, key)?;
    headers.set(ATTEMPT, attempt.to_string())?;
    headers.set(DEADLINE, request.until_ms.to_string())?;
    let caller = Caller::new(request.from.as_ref(), request.call);
    headers.set(Caller::HEADER, caller.to_header())?;
    Ok(headers)
}

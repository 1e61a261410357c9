//! Runs one attempt of a request to a service on the bus.
//!
//! The request carries the idempotency key, the attempt number, the deadline and a reply subject. While the service has
//! no subscribers, the request is republished every second within the same attempt. A request that a node
//! returns is republished at once.

use std::sync::Arc;
use std::time::Duration;

use cluster::codes;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use tokio::sync::mpsc;
use transport::headers::{ATTEMPT, DEADLINE, IDEMPOTENCY_KEY};
use transport::{BusError, HeaderError, Headers, Subject};

use super::{DriverParts, Notification, PendingRequests, admission, note_attempt, record, replies};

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
    loop {
        if let Err(rejection) = admission::admit(parts, request).await {
            return rejection.report(request).map(|report| (Some(report), None));
        }
        if let Some(end) = pending.pauses.end(subject.as_str()) {
            tokio::time::sleep_until(end).await;
            continue;
        }
        let unsent = match publish(parts, subject.clone(), request).await {
            Ok(()) => None,
            Err(PublishError::Permanent(error)) => {
                let span_error = error.message.clone();
                return Some((Some(RequestEvent::Error(error)), Some(span_error)));
            }
            Err(PublishError::Transient(reason)) => Some(reason),
        };
        let timeout_ms = match unsent {
            None => limits.service_silence_ms,
            Some(_) => limits.service_retry_ms,
        };
        let left_ms = request.until_ms.saturating_sub(parts.time.now_ms());
        let mut wait_result =
            self::wait_for_notification(notifications, timeout_ms.min(left_ms)).await;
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
                reason = Some("no process of the service has capacity".to_owned())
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

enum WaitResult {
    Reported(Option<String>),
    NoSubscribers,
    Returned,
    TimedOut,
    Abandoned,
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
    let headers = headers(request).map_err(|error| never(codes::BAD_BODY, error.to_string()))?;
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

fn headers(request: &Dispatch) -> Result<Headers, HeaderError> {
    let mut headers = Headers::of_stamp(&request.stamp);
    let attempt = match request.may_repeat {
        true => request.attempt.max(2),
        false => request.attempt,
    };
    let key = transport::MessageId(request.key.0).to_string();
    headers.set(IDEMPOTENCY_KEY, key)?;
    headers.set(ATTEMPT, attempt.to_string())?;
    headers.set(DEADLINE, request.until_ms.to_string())?;
    Ok(headers)
}

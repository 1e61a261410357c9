//! Receives services' responses on the shard's reply subjects while this node is the leader.
//!
//! Any process may respond, at any time. If a response has a reply subject itself, its commit is confirmed there.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::dispatch::RequestEvent;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use transport::{BusError, BusMessage, Headers, MessageId, Route, SubscribeOptions};

use super::pace::Pace;
use super::{DriverParts, Notification, PendingRequests, record, replies};
use crate::group::handover::Ticket;

/// Listens until the bus is closed.
pub(super) async fn run(parts: Arc<DriverParts>, pending: Arc<PendingRequests>) {
    let pattern = parts.router.endpoint.subjects.answers(parts.shard);
    let mut subscription = loop {
        let bus = &parts.router.endpoint.buses.traffic;
        // Not a queue group, because the server sends no "no responders" status to those.
        match bus
            .subscribe(pattern.clone(), SubscribeOptions::default())
            .await
        {
            Ok(subscription) => break subscription,
            Err(BusError::Closed) => return,
            Err(_) => {
                tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
            }
        }
    };
    pending.listens.send_replace(true);
    // Unlike spawned tasks, these futures are first polled in insertion order, so replies are proposed in arrival
    // order.
    let mut records = FuturesUnordered::new();
    let mut pace = Pace::default();
    // Not shard time, which a test clock can stop.
    let elapsed_ms = || parts.clock.monotonic_nanos() / 1_000_000;
    loop {
        let now_ms = elapsed_ms();
        for (request, note) in pace.take_due(now_ms) {
            records.push(record_and_confirm(&parts, request, note, None));
        }
        let due_ms = pace.next_due_ms();
        let wait = Duration::from_millis(due_ms.unwrap_or(0).saturating_sub(now_ms));
        let message = tokio::select! {
            biased;
            Some(()) = records.next() => continue,
            message = subscription.receive() => message,
            () = async { tokio::time::sleep(wait).await }, if due_ms.is_some() => continue,
        };
        let Some(message) = message else { return };
        if take_notice(&parts, &pending, &message).await {
            continue;
        }
        let Some(request) = request_of(&parts, &message) else {
            continue;
        };
        if message.is_no_responders() {
            pending.notify(request, Notification::NoSubscribers);
            continue;
        }
        if message.headers.get(transport::headers::RETURNED).is_some() {
            pending.notify(request, Notification::Returned);
            continue;
        }
        let report = replies::parse_report(&message, parts.time.now_ms());
        let (held, report) = pace.admit(request, report, elapsed_ms());
        let error = match &report {
            RequestEvent::Error(error) => Some(error.message.clone()),
            _ => None,
        };
        // The attempt ends now, so a handover must wait for this commit instead.
        let response = (message, parts.group.handover().ticket());
        pending.notify(request, Notification::Reported(error));
        records.extend(held.map(|note| record_and_confirm(&parts, request, note, None)));
        records.push(record_and_confirm(&parts, request, report, Some(response)));
    }
}

/// Returns whether the message is a node's notice about a service host, and acts on it.
async fn take_notice(parts: &DriverParts, pending: &PendingRequests, message: &BusMessage) -> bool {
    let endpoint = &parts.router.endpoint;
    if let Some(subject) = message.headers.get(transport::headers::LEAVING) {
        pending.pauses.start(subject);
        if let Ok(Route::Service(service)) = endpoint.subjects.parse(subject) {
            pending.hosted.forget(&service);
        }
        // Without a confirmation, the node unsubscribes after a timeout.
        let bus = &endpoint.buses.traffic;
        let _ = bus.respond(message, Headers::new(), Bytes::new()).await;
        return true;
    }
    let hosting = message.headers.get(transport::headers::HOSTING);
    if let Some(Ok(Route::Service(service))) = hosting.map(|it| endpoint.subjects.parse(it)) {
        pending.hosted.note(service);
    }
    hosting.is_some()
}

fn request_of(parts: &DriverParts, message: &BusMessage) -> Option<MessageId> {
    let route = parts
        .router
        .endpoint
        .subjects
        .parse(message.subject.as_str());
    match route {
        Ok(Route::Answer { token, .. }) => token.parse().ok(),
        _ => None,
    }
}

/// Records a report and confirms it if the sender asked for that.
async fn record_and_confirm(
    parts: &DriverParts,
    request: MessageId,
    report: RequestEvent,
    response: Option<(BusMessage, Ticket)>,
) {
    let wanted = record(parts, request, report).await;
    let message = response.map(|(message, _)| message);
    let message = message.filter(|message| message.reply.is_some());
    if let (Some(wanted), Some(message)) = (wanted, message) {
        let payload = Bytes::from(format!("{{\"wanted\":{wanted}}}"));
        let bus = &parts.router.endpoint.buses.traffic;
        if let Err(error) = bus.respond(&message, Headers::new(), payload).await {
            // The service retries and gets the confirmation then.
            tracing::debug!(shard = %parts.shard, %error, "failed to confirm a service reply");
        }
    }
}

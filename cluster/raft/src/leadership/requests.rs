//! Sends a shard's requests to services, and logs what the services report: replies, errors and progress.
//!
//! A request is sent only while its caller still waits. A reply to any attempt is accepted. On request, a service is
//! notified once a quorum has flushed its reply, and learns whether the caller was still waiting. Queueing, ordering
//! and backoff are up to the shard's state machine.

mod absences;
mod admission;
mod bus;
mod clearance;
mod hosted;
mod http;
mod listen;
mod pace;
mod pauses;
mod publication;
mod relay;
mod replies;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::dispatch::{Dispatch, RequestEvent, ServiceReport};
use cluster::{BuiltIn, Command, Outcome};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use transport::{Address, Headers, MessageId};

use super::exchange::Exchange;
use super::{DriverParts, services};
use crate::errors::ProposeError;
use crate::spans;
pub(super) use replies::{from_json, to_json};

/// The service requests of one term of leadership. Dropping it aborts them.
pub(super) struct Requests {
    parts: Arc<DriverParts>,
    pending: Arc<PendingRequests>,
    http: http::Attempts,
    /// The `Bus` and `Log` services have separate queues, so that an outage of the bus does not delay logging.
    bus: mpsc::UnboundedSender<Dispatch>,
    log: mpsc::UnboundedSender<Dispatch>,
    tasks: JoinSet<()>,
}

/// The requests sent over the bus that are waiting for their service to respond.
struct PendingRequests {
    listens: watch::Sender<bool>,
    pauses: pauses::Pauses,
    absences: absences::Absences,
    hosted: hosted::Hosted,
    waiting: Mutex<BTreeMap<MessageId, mpsc::UnboundedSender<Notification>>>,
}

/// An event for the task that waits for a service's response.
enum Notification {
    /// The service responded, and the response is being committed. Contains the error message if it failed.
    Reported(Option<String>),
    /// The request's subject has no subscribers.
    NoSubscribers,
    /// A node returned the request, because its service host is busy or has left.
    Returned,
}

impl Requests {
    pub(super) fn start(parts: &Arc<DriverParts>) -> Self {
        let mut tasks = JoinSet::new();
        let pending = Arc::new(PendingRequests {
            listens: watch::Sender::new(false),
            pauses: pauses::Pauses::default(),
            absences: absences::Absences::default(),
            hosted: hosted::Hosted::default(),
            waiting: Mutex::default(),
        });
        tasks.spawn(listen::run(Arc::clone(parts), Arc::clone(&pending)));
        let mut ordered = |service| {
            let (queue, queued) = mpsc::unbounded_channel();
            tasks.spawn(run_ordered(Arc::clone(parts), service, queued));
            queue
        };
        Self {
            parts: Arc::clone(parts),
            pending,
            http: http::Attempts::new(parts.limits.service_calls_max),
            bus: ordered(BuiltIn::Bus),
            log: ordered(BuiltIn::Log),
            tasks,
        }
    }

    /// Starts an attempt of a request.
    pub(super) fn send(&mut self, request: Dispatch) {
        while self.tasks.try_join_next().is_some() {}
        let parts = Arc::clone(&self.parts);
        match BuiltIn::of(request.service.name()) {
            // Sending cannot fail: the receiving tasks run until this node loses leadership.
            Some(BuiltIn::Bus) => drop(self.bus.send(request)),
            Some(BuiltIn::Log) => drop(self.log.send(request)),
            Some(BuiltIn::Http) => self.http.start(parts, request),
            None => {
                let notifications = self.pending.subscribe(request.stamp.id);
                let pending = Arc::clone(&self.pending);
                let ticket = admission::ticket_of(&parts, &request);
                self.tasks
                    .spawn(bus::run(parts, pending, notifications, request, ticket));
            }
        }
    }

    /// Aborts a request that the shard no longer needs.
    pub(super) fn abort(&mut self, request: MessageId) {
        #[cfg(debug_assertions)]
        if self.parts.limits.sends_withdrawn {
            return;
        }
        self.http.abort(request);
        self.pending.lock().remove(&request);
        // Service hosts cancel the handler. One that misses this notice learns of it at its next heartbeat.
        let parts = Arc::clone(&self.parts);
        self.tasks.spawn(async move {
            let endpoint = &parts.router.endpoint;
            let (subject, id) = (endpoint.subjects.withdrawn(parts.shard), request.to_string());
            if let Err(error) = endpoint.buses.traffic.publish(subject, Headers::new(), id.into()).await {
                tracing::debug!(shard = %parts.shard, %error, "failed to announce a withdrawn request");
            }
        });
    }

    /// Ends the wait for a response to a request, because a service host has committed one itself.
    pub(super) fn end_attempt(&self, service: Address, request: MessageId, error: Option<String>) {
        self.pending.hosted.note(service);
        self.pending.notify(request, Notification::Reported(error));
    }
}

impl PendingRequests {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<MessageId, mpsc::UnboundedSender<Notification>>> {
        self.waiting.lock()
    }

    /// Subscribes to a request's notifications, replacing any earlier attempt.
    fn subscribe(&self, request: MessageId) -> mpsc::UnboundedReceiver<Notification> {
        let (notifications, receiver) = mpsc::unbounded_channel();
        self.lock().insert(request, notifications);
        receiver
    }

    fn notify(&self, request: MessageId, notification: Notification) {
        let mut waiting = self.lock();
        let notifications = match notification {
            Notification::Reported(_) => waiting.remove(&request),
            Notification::NoSubscribers | Notification::Returned => waiting.get(&request).cloned(),
        };
        if let Some(notifications) = notifications {
            // The attempt may have ended already.
            let _ = notifications.send(notification);
        }
    }
}

/// Performs the requests to an ordered built-in service sequentially. Each result is recorded while the next request
/// runs.
async fn run_ordered(
    parts: Arc<DriverParts>,
    service: BuiltIn,
    mut requests: mpsc::UnboundedReceiver<Dispatch>,
) {
    let mut records = JoinSet::new();
    while let Some(request) = requests.recv().await {
        let report = loop {
            if let Err(rejection) = admission::admit(&parts, &request).await {
                break rejection.report(&request);
            }
            if let Some(error) = request.repeat_error(parts.time.now_ms()) {
                break Some(RequestEvent::Error(error));
            }
            let report = perform_once(&parts, service, &request, &Exchange::default()).await;
            let is_over = parts.time.now_ms() >= request.until_ms;
            if is_over || !matches!(report, RequestEvent::NoResponse { .. }) {
                break Some(report);
            }
            // Later requests wait too, which preserves the order.
            tokio::time::sleep(Duration::from_millis(parts.limits.service_retry_ms)).await;
        };
        if let Some(report) = report {
            let parts = Arc::clone(&parts);
            records.spawn(async move {
                record(&parts, request.stamp.id, report).await;
            });
        }
        while records.try_join_next().is_some() {}
    }
}

async fn perform_once(
    parts: &DriverParts,
    service: BuiltIn,
    request: &Dispatch,
    exchange: &Exchange,
) -> RequestEvent {
    let start = parts.clock.unix_nanos();
    let (report, error) = services::perform(parts, service, request, exchange).await;
    note_attempt(parts, request, start, error);
    report
}

/// Records the metrics and the spans of an attempt.
fn note_attempt(parts: &DriverParts, request: &Dispatch, start: u64, error: Option<String>) {
    if let (Some(sink), Some(error)) = (&parts.program_spans, &error) {
        sink.record_failed_attempt(request, (start, parts.clock.unix_nanos()), error);
    }
    observe_attempt(parts, request, start, error);
}

/// Records the metrics and the runtime span of an attempt.
fn observe_attempt(parts: &DriverParts, request: &Dispatch, start: u64, error: Option<String>) {
    if let (Some(from), Some(_)) = (&request.from, &error) {
        parts.activity.note_service_error(from);
    }
    let times = (start, parts.clock.unix_nanos());
    parts
        .latencies
        .observe_service_call(&request.service, times.1.saturating_sub(start));
    if parts.spans.is_enabled() {
        let service = request.service.to_string();
        spans::effect(&request.stamp, &service, times, error, &*parts.spans);
    }
}

/// Commits a service's response. Returns whether the caller was still waiting, or `None` if leadership was lost.
async fn record(parts: &DriverParts, request: MessageId, report: RequestEvent) -> Option<bool> {
    let command = Command::ServiceReport(ServiceReport {
        request,
        event: report,
    });
    loop {
        match parts.try_propose(command.clone()).await {
            Ok(outcomes) => {
                let wanted = |outcome: &Outcome| matches!(outcome, Outcome::Wanted(true));
                return Some(outcomes.iter().any(wanted));
            }
            Err(ProposeError::NotLeader { .. }) if !parts.group.leads() => return None,
            Err(error) => {
                tracing::debug!(shard = %parts.shard, %error, "failed to record a service report; retrying");
                tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
            }
        }
    }
}

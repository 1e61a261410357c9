//! The state of one host's connection: the requests that it is handling, and its reports that are being committed.
//!
//! The reports on one request are committed in order, and those on different requests concurrently. A batch of chunks
//! is acknowledged only once the caller has processed it, so a paused or slow worker slows its service down.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use api::JsonText;
use api::socket::{HostFrame, HostFrameType, NodeFrame, VERSION};
use cluster::Outcome;
use cluster::dispatch::{HostEvent, HostReport, RequestEvent};
use cluster::outcome::Receipt;
use futures::future::{BoxFuture, OptionFuture};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tokio::time::{Interval, MissedTickBehavior};
use transport::headers::{ATTEMPT, DEADLINE, IDEMPOTENCY_KEY, TRACEPARENT, TRACESTATE};
use transport::{Address, BusError, BusMessage, MessageId, SubscribeOptions, Subscription};

use super::ServiceHosts;
use super::intake::Intake;
use super::reports::{Invalid, event_of, rejected_value};
use crate::gateway::GatewayError;

/// The highest concurrency that a host may declare.
const CONCURRENCY_MAX: usize = 65_536;
/// The number and size of uncommitted reports at which the node stops reading from the host.
const BACKLOG_MAX: (usize, usize) = (1_024, 16 << 20);
/// How often queued requests are checked for being overdue.
const QUEUE_CHECK: Duration = Duration::from_millis(50);
/// The delay before a report is proposed again.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long a closed connection keeps trying to commit its reports.
const CLOSE_DEADLINE: Duration = Duration::from_secs(10);

/// The reason why a node closes a connection.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) code: String,
    pub(crate) detail: String,
}

impl Fault {
    pub(crate) fn bad_frame(detail: impl Into<String>) -> Fault {
        Fault {
            code: "E-bad-frame".to_owned(),
            detail: detail.into(),
        }
    }

    fn missing(field: &str) -> Fault {
        Fault::bad_frame(format!("the frame has no valid `{field}`"))
    }
}

/// A request that occupies one of the host's slots.
struct Running {
    is_cancelled: bool,
    _work: Arc<()>,
}

/// The acknowledgement to send once a report is committed.
struct Ack {
    request: MessageId,
    seq: Option<u64>,
    /// The reason, if the report is the error for a value that the node rejected.
    rejection: Option<String>,
    /// The size of the report.
    bytes: usize,
    _work: Arc<()>,
}

/// A finished step in the processing of a report.
enum Step {
    Committed(Ack, Outcome),
    /// The caller has processed a batch of chunks, or (with its receipt) has not yet.
    Followed(Ack, Option<Receipt>),
}

/// One connection of a service host, independent of its transport.
pub(crate) struct Connection {
    hosts: Arc<ServiceHosts>,
    service: Address,
    /// `None` until the host has sent `hello`.
    concurrency: Option<usize>,
    intake: Intake,
    queue_check: Interval,
    withdrawals: Subscription,
    running: HashMap<MessageId, Running>,
    /// For each request with a report that is being committed, the reports that follow it.
    waiting: HashMap<MessageId, VecDeque<(HostReport, Ack)>>,
    steps: FuturesUnordered<BoxFuture<'static, Step>>,
    /// The number and size of the reports that are not committed yet.
    backlog: (usize, usize),
    /// The frames to send, separated by newlines.
    output: String,
}

impl Connection {
    /// Creates a connection that waits for `hello`.
    pub(crate) async fn open(
        hosts: Arc<ServiceHosts>,
        service: Address,
    ) -> Result<Connection, GatewayError> {
        hosts.check_supported()?;
        let gateway = Arc::clone(&hosts.gateway);
        let shard = gateway.shard_of(&service)?;
        let withdrawn = gateway.groups().subjects().withdrawn(shard).pattern();
        let withdrawals = gateway
            .bus()
            .subscribe(withdrawn, SubscribeOptions::default())
            .await;
        let mut queue_check = tokio::time::interval(QUEUE_CHECK);
        queue_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Ok(Connection {
            withdrawals: withdrawals.map_err(|error| unavailable(&error))?,
            intake: Intake::new(gateway, service.clone(), shard),
            hosts,
            service,
            concurrency: None,
            queue_check,
            running: HashMap::new(),
            waiting: HashMap::new(),
            steps: FuturesUnordered::new(),
            backlog: (0, 0),
            output: String::new(),
        })
    }

    /// Returns whether there is room for further frames from the host.
    pub(crate) fn accepts_frames(&self) -> bool {
        self.backlog.0 < BACKLOG_MAX.0 && self.backlog.1 < BACKLOG_MAX.1
    }

    /// Processes the frames of one message from the host.
    pub(crate) async fn receive(&mut self, message: &str) -> Result<(), Fault> {
        for line in message.lines().filter(|line| !line.trim().is_empty()) {
            let frame: HostFrame = serde_json::from_str(line)
                .map_err(|error| Fault::bad_frame(format!("invalid frame: {error}")))?;
            match (frame.r#type, self.concurrency) {
                (HostFrameType::Hello, None) => self.welcome(&frame).await?,
                (HostFrameType::Hello, Some(_)) | (_, None) => {
                    return Err(Fault::bad_frame(
                        "the first frame, and no other, must be `hello`",
                    ));
                }
                (HostFrameType::Drain, _) => {
                    self.intake.leave().await;
                    self.send(&NodeFrame::Drain);
                }
                (HostFrameType::Release, _) => {
                    drop(self.running.remove(&request_id(frame.id.as_deref())?));
                }
                _ => self.report(&frame)?,
            }
        }
        Ok(())
    }

    /// Waits for a request, a withdrawal or a commit. It can be cancelled without losing one. Returns true if
    /// [`Connection::maintain`] is due.
    pub(crate) async fn wait(&mut self) -> bool {
        let has_queue = !self.intake.is_empty();
        // The last message was full.
        if has_queue && self.has_room() {
            return false;
        }
        let announcement = self.intake.next_announcement();
        let announcement = announcement.map(tokio::time::sleep_until);
        tokio::select! {
            Some(()) = OptionFuture::from(announcement) => return true,
            Some(step) = self.steps.next() => self.finish(step),
            () = self.intake.receive() => {}
            Some(notice) = self.withdrawals.receive() => {
                if let Ok(request) = request_id(std::str::from_utf8(&notice.payload).ok()) {
                    self.intake.withdraw(request);
                    self.cancel(request);
                }
            }
            _ = self.queue_check.tick(), if has_queue => return true,
        }
        false
    }

    /// Returns requests that the host has had no room for to the leader, and notifies it of the host.
    pub(crate) async fn maintain(&mut self) {
        self.intake.return_overdue().await;
        self.intake.announce().await;
    }

    /// Returns the frames that are ready to be sent, as one message.
    pub(crate) fn take_output(&mut self) -> Option<String> {
        const MESSAGE_BYTES: usize = 256 << 10;
        while let Some(Some(step)) = self.steps.next().now_or_never() {
            self.finish(step);
        }
        while self.has_room()
            && self.output.len() < MESSAGE_BYTES
            && let Some((id, request)) = self.intake.pop()
        {
            self.deliver(id, &request);
        }
        Some(std::mem::take(&mut self.output)).filter(|output| !output.is_empty())
    }

    /// Returns the queued requests, and commits the remaining reports. The running requests become due after `reclaim`,
    /// unless the host reconnects.
    pub(crate) async fn close(mut self, reclaim: Option<Duration>) {
        self.intake.leave().await;
        for (request, running) in std::mem::take(&mut self.running) {
            if let Some(wait) = reclaim.filter(|_| !running.is_cancelled) {
                let for_ms = wait.as_millis() as u64;
                let event = HostEvent::Request(RequestEvent::Working { for_ms });
                self.submit(request, None, event, None, None);
            }
        }
        let commits = async {
            while self.backlog.0 > 0
                && let Some(step) = self.steps.next().await
            {
                self.finish(step);
            }
        };
        // Whatever remains is resent by the host, or retried after its timeout.
        let _ = tokio::time::timeout(CLOSE_DEADLINE, commits).await;
    }

    async fn welcome(&mut self, hello: &HostFrame) -> Result<(), Fault> {
        let version = hello.version.ok_or_else(|| Fault::missing("version"))?;
        if version != VERSION {
            return Err(Fault::bad_frame(format!(
                "unsupported protocol version {version}; this node supports version {VERSION}"
            )));
        }
        let concurrency = hello
            .concurrency
            .ok_or_else(|| Fault::missing("concurrency"))? as usize;
        if concurrency.max(hello.running.len()) > CONCURRENCY_MAX {
            return Err(Fault::bad_frame(format!(
                "the concurrency exceeds the limit of {CONCURRENCY_MAX}"
            )));
        }
        for id in &hello.running {
            self.occupy(request_id(Some(id))?);
        }
        if concurrency > 0 {
            let joined = self
                .intake
                .join()
                .await
                .map_err(|error| unavailable(&error));
            joined.map_err(|error| Fault {
                code: error.code().to_owned(),
                detail: error.to_string(),
            })?;
        }
        self.concurrency = Some(concurrency);
        self.send(&NodeFrame::Welcome {
            version: VERSION,
            max_bytes: vm::Limits::default().message_bytes,
        });
        Ok(())
    }

    fn has_room(&self) -> bool {
        self.running.len() < self.concurrency.unwrap_or(0)
    }

    fn occupy(&mut self, request: MessageId) {
        let work = self.hosts.work_token(&self.service);
        self.running.insert(
            request,
            Running {
                is_cancelled: false,
                _work: work,
            },
        );
    }

    fn deliver(&mut self, id: MessageId, request: &BusMessage) {
        let Some(body) = std::str::from_utf8(&request.payload)
            .ok()
            .and_then(|json| JsonText::parse(json).ok())
        else {
            return;
        };
        let header = |name| request.headers.get(name);
        let deadline_ms = header(DEADLINE)
            .and_then(|text| text.parse().ok())
            .unwrap_or(0_u64);
        self.occupy(id);
        self.send(&NodeFrame::Request {
            id: &id.to_string(),
            key: header(IDEMPOTENCY_KEY).unwrap_or_default(),
            attempt: header(ATTEMPT)
                .and_then(|text| text.parse().ok())
                .unwrap_or(1),
            // Relative, because the host's clock may differ from the cluster's.
            timeout_ms: deadline_ms.saturating_sub(self.hosts.gateway.groups().wall_ms()),
            traceparent: header(TRACEPARENT),
            tracestate: header(TRACESTATE),
            body,
        });
    }

    fn report(&mut self, frame: &HostFrame) -> Result<(), Fault> {
        let request = request_id(frame.id.as_deref())?;
        match event_of(frame) {
            Ok(event) => self.submit(request, frame.stream, event, frame.seq, None),
            Err(Invalid::Value(reason)) => self.submit(
                request,
                None,
                rejected_value(&reason),
                frame.seq,
                Some(reason),
            ),
            Err(Invalid::Missing(field)) => return Err(Fault::missing(field)),
        }
        if !matches!(frame.r#type, HostFrameType::Working | HostFrameType::Chunks) {
            self.running.remove(&request);
        } else if self.running.len() < CONCURRENCY_MAX && !self.running.contains_key(&request) {
            // A retry that waited for its cancelled predecessor, whose `release` has freed the slot.
            self.occupy(request);
        }
        Ok(())
    }

    fn submit(
        &mut self,
        request: MessageId,
        stream: Option<u64>,
        event: HostEvent,
        seq: Option<u64>,
        rejection: Option<String>,
    ) {
        let ack = Ack {
            request,
            seq,
            rejection,
            bytes: event.bytes(),
            _work: self.hosts.work_token(&self.service),
        };
        self.backlog = (self.backlog.0 + 1, self.backlog.1 + ack.bytes);
        let report = HostReport {
            service: self.service.clone(),
            request,
            stream,
            event,
        };
        if let Some(waiting) = self.waiting.get_mut(&request) {
            return waiting.push_back((report, ack));
        }
        self.waiting.insert(request, VecDeque::new());
        self.commit(report, ack);
    }

    fn commit(&self, report: HostReport, ack: Ack) {
        let hosts = Arc::clone(&self.hosts);
        self.steps.push(Box::pin(async move {
            loop {
                match hosts.commit(report.clone()).await {
                    Ok(outcome) => return Step::Committed(ack, outcome),
                    Err(error) => {
                        tracing::debug!(%error, "failed to commit a host's report; retrying");
                    }
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }));
    }

    fn finish(&mut self, step: Step) {
        match step {
            Step::Committed(ack, outcome) => {
                self.backlog = (self.backlog.0 - 1, self.backlog.1 - ack.bytes);
                match self
                    .waiting
                    .get_mut(&ack.request)
                    .and_then(VecDeque::pop_front)
                {
                    Some((report, ack)) => self.commit(report, ack),
                    None => drop(self.waiting.remove(&ack.request)),
                }
                match outcome {
                    Outcome::Accepted(batch) => self.follow(ack, batch),
                    outcome => self.acknowledge(
                        &ack,
                        matches!(outcome, Outcome::Wanted(true)) && ack.rejection.is_none(),
                    ),
                }
            }
            Step::Followed(ack, None) => self.acknowledge(&ack, true),
            Step::Followed(ack, Some(batch)) => self.follow(ack, batch),
        }
    }

    /// Waits for the caller to process a batch of chunks, as long as the handler runs.
    fn follow(&mut self, ack: Ack, batch: Receipt) {
        if self
            .running
            .get(&ack.request)
            .is_none_or(|running| running.is_cancelled)
        {
            return self.acknowledge(&ack, false);
        }
        let hosts = Arc::clone(&self.hosts);
        self.steps.push(Box::pin(async move {
            let processed = hosts.is_processed(&batch).await;
            if processed.is_err() {
                tokio::time::sleep(RETRY_DELAY).await;
            }
            Step::Followed(ack, (!matches!(processed, Ok(true))).then_some(batch))
        }));
    }

    fn acknowledge(&mut self, ack: &Ack, wanted: bool) {
        if let Some(seq) = ack.seq {
            self.send(&NodeFrame::Ack {
                seq,
                wanted,
                error: ack.rejection.as_deref(),
            });
        }
        if !wanted {
            self.cancel(ack.request);
        }
    }

    fn cancel(&mut self, request: MessageId) {
        if let Some(running) = self.running.get_mut(&request)
            && !std::mem::replace(&mut running.is_cancelled, true)
        {
            self.send(&NodeFrame::Cancel {
                id: request.to_string(),
            });
        }
    }

    fn send(&mut self, frame: &NodeFrame<'_>) {
        if !self.output.is_empty() {
            self.output.push('\n');
        }
        self.output.push_str(
            &serde_json::to_string(frame).expect("frames contain only strings, numbers and JSON"),
        );
    }
}

fn request_id(text: Option<&str>) -> Result<MessageId, Fault> {
    text.and_then(|text| text.parse().ok())
        .ok_or_else(|| Fault::missing("id"))
}

fn unavailable(error: &BusError) -> GatewayError {
    GatewayError::Unavailable {
        detail: format!("cannot subscribe to the service's requests: {error}"),
        unknown: false,
    }
}

//! Commits the messages of a subject to the worker's home shard, wherever its leader is.
//!
//! The reader numbers them like those of a stream. The shard therefore accepts each once and in order, however often a batch is
//! repeated, and accepts none from a reader that has been replaced.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use cluster::Outcome;
use cluster::command::{Command, StreamBatch, StreamMessage, StreamReader};
use cluster::record::{ReaderEpoch, StreamMark, StreamRecord};
use cluster::system::GapCause;
use tokio::time::Instant;
use transport::BusMessage;

use super::inlet::Arrivals;
use super::source::{Source, SubjectError};
use crate::gateway::GatewayError;
use crate::subscriptions::feed::body;
use crate::subscriptions::status::SubscriptionStatus;

/// The limits of a batch, unless its first message is larger.
pub(super) const BATCH_MESSAGES_MAX: usize = 256;
const BATCH_BYTES_MAX: usize = 256 << 10;
const BACKOFF: Duration = Duration::from_millis(50);
/// How long messages must have waited for the subscription to count as failing.
const REPORT_AFTER: Duration = Duration::from_secs(10);
/// How long a reader that ends waits for the next message to be accepted.
const ENDING_PATIENCE: Duration = Duration::from_secs(5);
/// How long it then waits to learn what became of its last batch.
const RECOUNT_DEADLINE: Duration = Duration::from_secs(1);

const NANOS_PER_MS: u64 = 1_000_000;

struct Pending {
    message: StreamMessage,
    /// The span in its `traceparent`.
    publisher: Option<[u8; 8]>,
}

pub(super) struct Delivery<'a> {
    source: &'a Source,
    status: Arc<SubscriptionStatus>,
    epoch: ReaderEpoch,
    /// The last committed message. Its time is where the gap starts if this reader disappears.
    floor: StreamMark,
    /// The last numbered message.
    last: StreamMark,
    pending: VecDeque<Pending>,
}

/// Raises the shard's epoch to `epoch` unless it is higher, and returns its record. The default epoch only reads.
pub(super) async fn open(
    source: &Source,
    epoch: ReaderEpoch,
) -> Result<StreamRecord, SubjectError> {
    let command = Command::OpenStream(reader(source, epoch));
    match source.gateway.propose(source.home, command).await? {
        Outcome::StreamPosition { record, .. } => Ok(*record),
        other => Err(SubjectError::Refused(describe(other))),
    }
}

/// Returns the last message that the shard has accepted.
pub(super) fn last_mark(record: &StreamRecord) -> StreamMark {
    let floor = record.floor.map(|(_, floor)| floor);
    record
        .accepted
        .last()
        .copied()
        .or(floor)
        .unwrap_or_default()
}

pub(super) fn time_ms(mark: StreamMark) -> u64 {
    mark.time_ns / NANOS_PER_MS
}

fn reader(source: &Source, epoch: ReaderEpoch) -> StreamReader {
    StreamReader {
        name: source.name.clone(),
        stream: String::new(),
        epoch,
    }
}

fn describe(outcome: Outcome) -> String {
    match outcome {
        Outcome::Rejected(rejection) => rejection.message,
        other => format!("unexpected outcome {other:?}"),
    }
}

impl<'a> Delivery<'a> {
    /// Continues after the messages in `record`, whose epoch is this node's.
    pub(super) fn new(
        source: &'a Source,
        status: Arc<SubscriptionStatus>,
        record: &StreamRecord,
    ) -> Self {
        Delivery {
            source,
            status,
            epoch: record.epoch,
            floor: last_mark(record),
            last: last_mark(record),
            pending: VecDeque::new(),
        }
    }

    pub(super) fn epoch(&self) -> ReaderEpoch {
        self.epoch
    }

    /// Stores that this reader has been subscribed since `since_ms`, so that a later gap does not start any earlier.
    pub(super) async fn begin(&mut self, since_ms: u64) -> Result<(), SubjectError> {
        self.floor.time_ns = self.floor.time_ns.max(since_ms * NANOS_PER_MS);
        self.last = self.floor;
        // After an obstacle, the first batch stores it.
        self.offer().await.map(drop)
    }

    /// Commits messages for as long as that advances, at most until `deadline`, and reports the others as lost for `cause`.
    pub(super) async fn finish(
        &mut self,
        deadline: Instant,
        cause: GapCause,
    ) -> Result<(), SubjectError> {
        let mut advanced_at = Instant::now();
        while !self.pending.is_empty() {
            let (before, until) = (self.floor, deadline.min(advanced_at + ENDING_PATIENCE));
            let Ok(obstacle) = tokio::time::timeout_at(until, self.offer()).await else {
                break;
            };
            if self.floor != before {
                advanced_at = Instant::now();
            }
            // No later reader would report the backlog of a removed subscription after a crash.
            if let Some(first) = self.pending.front().filter(|_| cause == GapCause::Removed) {
                self.source.report(cause, time_ms(first.message.mark), 0);
            }
            if obstacle?.is_some() {
                tokio::time::sleep(BACKOFF).await;
            }
            // An offer that fails without waiting never times out.
            if Instant::now() >= deadline.min(advanced_at + ENDING_PATIENCE) {
                break;
            }
        }
        if !self.pending.is_empty() {
            self.forget_accepted().await;
            self.abandon(cause);
        }
        Ok(())
    }

    /// Removes the messages of a batch that was committed although its proposal was cancelled.
    async fn forget_accepted(&mut self) {
        let read = open(self.source, ReaderEpoch::default());
        if let Ok(Ok(record)) = tokio::time::timeout(RECOUNT_DEADLINE, read).await
            && record.epoch == self.epoch
        {
            let last = last_mark(&record);
            self.pending.retain(|it| !last.covers(it.message.mark));
        }
    }

    /// Reports the messages that will never be committed.
    fn abandon(&mut self, cause: GapCause) {
        if let Some(first) = self.pending.front() {
            let from_ms = time_ms(first.message.mark);
            self.source
                .report(cause, from_ms, self.pending.len() as u64);
        }
        self.pending.clear();
    }

    pub(super) fn add(&mut self, arrivals: &Arrivals) {
        for message in &arrivals.messages {
            let mark = self.last.followed_by(StreamMark {
                sequence: self.last.sequence + 1,
                time_ns: arrivals.since_ms * NANOS_PER_MS,
            });
            match self.prepare(mark, message) {
                Ok(pending) => {
                    self.pending.push_back(pending);
                    self.last = mark;
                }
                Err(error) => {
                    tracing::warn!(worker = %self.source.name, %error, "cannot deliver a subscription message to the worker");
                    self.status.count_rejected();
                    self.source.report(GapCause::Invalid, arrivals.since_ms, 1);
                }
            }
        }
    }

    fn prepare(&self, mark: StreamMark, message: &BusMessage) -> Result<Pending, GatewayError> {
        let Source { gateway, name, .. } = self.source;
        let trace = message.headers.trace().ok().flatten();
        let body = gateway.body(body(gateway, &message.payload)?)?;
        Ok(Pending {
            message: gateway.message_to_name(name, mark, body, trace.as_ref())?,
            publisher: trace.map(|it| it.span_id),
        })
    }

    /// Commits all added messages, however long that takes. It can be cancelled and called again.
    pub(super) async fn flush(&mut self) -> Result<(), SubjectError> {
        let mut advanced_at = Instant::now();
        while !self.pending.is_empty() {
            let before = self.floor;
            let obstacle = self.offer().await?;
            if self.floor != before {
                advanced_at = Instant::now();
                self.status.set_healthy();
            }
            if let Some(obstacle) = obstacle {
                if advanced_at.elapsed() > REPORT_AFTER {
                    let reason = format!("its messages wait in this node's memory: {obstacle}");
                    self.status.set_failing(&reason);
                }
                tokio::time::sleep(BACKOFF).await;
            }
        }
        Ok(())
    }

    /// Proposes one batch, and returns the reason if the next message must wait.
    async fn offer(&mut self) -> Result<Option<String>, SubjectError> {
        // After a crash, the next reader reports only the time since the last batch.
        if !self.source.store_gaps().await {
            return Ok(Some(
                "the system group has not stored the gap before them".to_owned(),
            ));
        }
        let Source { gateway, name, .. } = self.source;
        let key = (name.namespace().clone(), name.name().to_owned());
        let Some(active) = gateway.system().names.get(&key).copied() else {
            return Ok(Some(format!("{name} is not deployed")));
        };
        let command = Command::StreamBatch(Box::new(StreamBatch {
            reader: reader(self.source, self.epoch),
            program: active.program,
            floor: self.floor,
            created_ns: 0,
            is_retained: false,
            messages: self.next_batch(),
        }));
        let (count, obstacle) = match gateway.propose(self.source.home, command).await {
            Ok(Outcome::StreamAccepted {
                count, obstacle, ..
            }) => (count as usize, obstacle),
            Ok(Outcome::StreamPosition { .. }) => return Err(SubjectError::Replaced),
            Ok(other) => return Ok(Some(describe(other))),
            Err(error) => return Ok(Some(error.to_string())),
        };
        for accepted in self.pending.drain(..count) {
            gateway.trace_accepted(&accepted.message, accepted.publisher);
            self.floor = accepted.message.mark;
        }
        Ok(obstacle.map(|it| it.message))
    }

    fn next_batch(&self) -> Vec<StreamMessage> {
        let (mut messages, mut bytes) = (Vec::new(), 0);
        for Pending { message, .. } in self.pending.iter().take(BATCH_MESSAGES_MAX) {
            bytes += message.bytes();
            if bytes > BATCH_BYTES_MAX && !messages.is_empty() {
                break;
            }
            messages.push(message.clone());
        }
        messages
    }
}

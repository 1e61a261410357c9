//! Sends one shard its messages of a stream, and acknowledges those that it accepts.
//!
//! One batch is in flight at a time, and each starts with the oldest message that is not known to be accepted. Lost, repeated and
//! late batches therefore cannot change the order.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use cluster::command::{Command, StreamBatch, StreamMessage, StreamReader};
use cluster::{Outcome, ProgramId};
use tokio::sync::mpsc;
use tokio::time::Instant;
use transport::{ShardId, Subject};

use super::consumer::StreamError;
use super::position::{replaced, unexpected};
use super::stored_message::acknowledge;
use super::window::Window;
use crate::gateway::{Gateway, GatewayError};
use crate::subscriptions::status::SubscriptionStatus;

/// The limits of a batch, unless its first message is larger.
const BATCH_MESSAGES_MAX: usize = 256;
const BATCH_BYTES_MAX: usize = 256 << 10;
/// The size of the first batch, before it is known how many turns fit into a command.
const BATCH_MESSAGES_FIRST: usize = 32;
/// The bounds of the delay before a message is offered again. A busy mailbox has work for much longer.
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// How long a message must have held up the stream for the subscription to count as failing.
const REPORT_AFTER: Duration = Duration::from_secs(10);

/// A message on its way to a shard.
pub(super) struct Routed {
    pub(super) message: StreamMessage,
    /// The subject for its acknowledgement.
    pub(super) reply: Option<Subject>,
    /// The span in its `traceparent`.
    pub(super) publisher: Option<[u8; 8]>,
}

/// The state shared by the deliveries to all shards.
pub(super) struct Delivery<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) reader: StreamReader,
    pub(super) program: ProgramId,
    /// When the stream was created.
    pub(super) created_ns: u64,
    pub(super) window: Window,
    pub(super) status: &'a SubscriptionStatus,
}

/// The result of a batch.
struct Progress {
    count: usize,
    /// The reason that the next message must wait.
    obstacle: Option<String>,
}

impl Delivery<'_> {
    /// Delivers the messages of a shard until another reader takes over.
    pub(super) async fn serve(
        &self,
        shard: ShardId,
        mut arrivals: mpsc::UnboundedReceiver<Routed>,
    ) -> Result<Infallible, StreamError> {
        let mut queue = VecDeque::new();
        let (mut limit, mut backoff) = (BATCH_MESSAGES_FIRST, BACKOFF_MIN);
        let (mut advanced_at, mut is_reported) = (Instant::now(), false);
        loop {
            if queue.is_empty() {
                let first = arrivals.recv().await;
                queue.push_back(first.expect("the reader outlives its deliveries"));
                advanced_at = Instant::now();
            }
            queue.extend(std::iter::from_fn(|| arrivals.try_recv().ok()));
            let messages = next_batch(&queue, limit);
            let offered = messages.len();
            let Progress { count, obstacle } = self.offer(shard, messages, &mut queue).await?;
            // Logging messages that the shard does not accept is wasted work.
            let fitting = (count + count / 4 + 1).min(BATCH_MESSAGES_MAX);
            limit = if count < offered {
                count.max(1)
            } else {
                limit.max(fitting)
            };
            if count > 0 {
                (advanced_at, backoff) = (Instant::now(), BACKOFF_MIN);
                if std::mem::take(&mut is_reported) {
                    self.status.set_healthy();
                }
            }
            if let Some((obstacle, next)) = obstacle.zip(queue.front()) {
                let mark = next.message.mark;
                if advanced_at.elapsed() > REPORT_AFTER && self.window.is_oldest(mark) {
                    let reason =
                        format!("message {} waits in the stream: {obstacle}", mark.sequence);
                    self.status.set_failing(&reason);
                    is_reported = true;
                }
                tokio::time::sleep(backoff).await;
                backoff = (2 * backoff).min(BACKOFF_MAX);
            }
        }
    }

    /// Stores the floor in the worker's home shard, so that it no longer depends on a consumer.
    pub(super) async fn store_floor(&self) -> Result<(), StreamError> {
        let shard = self.gateway.shard_of(&self.reader.name)?;
        match self.propose(shard, Vec::new()).await? {
            Outcome::StreamAccepted { .. } => Ok(()),
            Outcome::StreamPosition { .. } => Err(replaced()),
            other => Err(unexpected(other)),
        }
    }

    async fn propose(
        &self,
        shard: ShardId,
        messages: Vec<StreamMessage>,
    ) -> Result<Outcome, GatewayError> {
        let (floor, cut) = self.window.floor();
        let command = Command::StreamBatch(Box::new(StreamBatch {
            reader: self.reader.clone(),
            program: self.program,
            floor,
            created_ns: self.created_ns,
            is_retained: true,
            messages,
        }));
        self.gateway.propose_after_cut(shard, cut, command).await
    }

    /// Proposes a batch, and removes the accepted messages from `queue`.
    async fn offer(
        &self,
        shard: ShardId,
        messages: Vec<StreamMessage>,
        queue: &mut VecDeque<Routed>,
    ) -> Result<Progress, StreamError> {
        let none = |reason: String| Progress {
            count: 0,
            obstacle: Some(reason),
        };
        let (count, obstacle, cut) = match self.propose(shard, messages).await {
            Ok(Outcome::StreamAccepted {
                count,
                obstacle,
                cut,
            }) => (count as usize, obstacle, cut),
            Ok(Outcome::StreamPosition { .. }) => return Err(replaced()),
            Ok(other) => return Ok(none(unexpected(other).to_string())),
            Err(error) => return Ok(none(error.to_string())),
        };
        let accepted: Vec<Routed> = queue.drain(..count).collect();
        let marks = accepted.iter().map(|it| it.message.mark);
        self.window.finish(marks, cut);
        for routed in accepted {
            self.gateway
                .trace_accepted(&routed.message, routed.publisher);
            if let Some(reply) = routed.reply {
                acknowledge(self.gateway, reply, "+ACK").await;
            }
        }
        let obstacle = obstacle.map(|it| it.message);
        Ok(Progress { count, obstacle })
    }
}

fn next_batch(queue: &VecDeque<Routed>, limit: usize) -> Vec<StreamMessage> {
    let (mut messages, mut bytes) = (Vec::new(), 0);
    for routed in queue.iter().take(limit) {
        bytes += routed.message.bytes();
        if bytes > BATCH_BYTES_MAX && !messages.is_empty() {
            break;
        }
        messages.push(routed.message.clone());
    }
    messages
}

//! Reads the messages of a stream in order and without gaps, from any position.
//!
//! A pull consumer supplies most of them, and bounds the bytes in transit. A message that it delivered to an earlier reader or over
//! a broken connection is fetched by sequence number. Waiting for its redelivery would be slow, and would change the order.

use std::collections::VecDeque;
use std::time::Duration;

use cluster::record::StreamMark;
use futures::future::try_join_all;
use futures::{FutureExt, StreamExt};
use serde_json::json;
use tokio::time::Instant;
use transport::{Address, Pattern, Subject, SubscribeOptions, Subscription};

use super::consumer::{Consumer, ConsumerInfo, StreamError, stream_info};
use super::stored_message::{StoredMessage, acknowledge};

/// The limits of one pull. The bytes are well below those at which NATS disconnects a slow client.
const PULL_MESSAGES: usize = 1024;
const PULL_BYTES: usize = 16 << 20;
/// How long the server holds a pull, and when a pull that it has not answered counts as lost.
const PULL_EXPIRY: Duration = Duration::from_secs(2);
const PULL_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum time between two pulls if the server refuses them.
const PULL_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The number of messages that are fetched at once.
const FETCH_MESSAGES: u64 = 16;

/// A request for messages that the server has not finished.
struct Pull {
    /// Unique, because the server's notice that a pull has ended names only this subject.
    inbox: Subject,
    started: Instant,
    messages_left: usize,
    is_empty: bool,
}

pub(super) struct Source<'a> {
    consumer: &'a Consumer<'a>,
    /// The creation time of the consumer, which does not outlast its stream.
    created: String,
    deliveries: Subscription,
    /// The deliveries that follow a gap.
    received: VecDeque<StoredMessage>,
    inbox_prefix: String,
    pulls: u64,
    pull: Option<Pull>,
    /// Whether the last pull returned nothing, perhaps because the next message exceeds [`PULL_BYTES`].
    was_empty: bool,
    /// All messages up to this one have been returned.
    read: StreamMark,
    /// The consumer will not deliver messages up to this number for the first time.
    delivered: u64,
}

impl<'a> Source<'a> {
    /// Starts reading after `floor`.
    pub(super) async fn open(
        consumer: &'a Consumer<'a>,
        info: ConsumerInfo,
        (name, epoch): (&Address, u64),
        floor: StreamMark,
    ) -> Result<Source<'a>, StreamError> {
        let subject = consumer.gateway.groups().subjects().stream(name);
        let pattern = Pattern::new(&format!("{subject}.*")).map_err(StreamError::refused)?;
        let bus = consumer.gateway.bus();
        let deliveries = bus.subscribe(pattern, SubscribeOptions::default()).await;
        Ok(Source {
            consumer,
            deliveries: deliveries.map_err(StreamError::refused)?,
            inbox_prefix: format!("{subject}.{epoch}-"),
            received: VecDeque::new(),
            pulls: 0,
            pull: None,
            was_empty: false,
            read: floor,
            delivered: info.delivered_through(),
            created: info.created,
        })
    }

    /// Waits for the next messages, of which there may be none. Redeliveries at or below `floor` are acknowledged.
    pub(super) async fn next(
        &mut self,
        floor: StreamMark,
    ) -> Result<Vec<StoredMessage>, StreamError> {
        if self.read.sequence < self.delivered {
            return self.fetch_missing().await;
        }
        if self.received.is_empty() {
            self.received = self.receive().await?.into();
        }
        let mut messages = Vec::new();
        while let Some(delivery) = self.received.pop_front() {
            let mark = delivery.mark;
            if mark.sequence == self.read.sequence + 1 {
                self.advance(mark);
                messages.push(delivery);
            } else if mark.sequence > self.read.sequence {
                // The stream has deleted messages, or a delivery was lost.
                self.delivered = mark.sequence - 1;
                self.received.push_front(delivery);
                break;
            } else if !self.read.covers(mark) {
                let reason = "the stream has lost messages, and reuses their numbers";
                return Err(StreamError::Gone(reason.to_owned()));
            } else if let Some(reply) = delivery.message.reply.filter(|_| floor.covers(mark)) {
                acknowledge(self.consumer.gateway, reply, "+ACK").await;
            }
        }
        Ok(messages)
    }

    /// Returns the number up to which all messages have been returned, or have been deleted.
    pub(super) fn read_through(&self) -> u64 {
        self.read.sequence
    }

    fn advance(&mut self, mark: StreamMark) {
        self.read = self.read.followed_by(mark);
    }

    async fn fetch_missing(&mut self) -> Result<Vec<StoredMessage>, StreamError> {
        let last = self.delivered.min(self.read.sequence + FETCH_MESSAGES);
        let numbers = self.read.sequence + 1..=last;
        let fetches = numbers.map(|number| StoredMessage::fetch(self.consumer, number));
        let fetched = try_join_all(fetches).await?;
        let mut messages = Vec::new();
        for found in fetched {
            // A later message cannot be acknowledged before the consumer has delivered it.
            match found.filter(|it| it.mark.sequence <= self.delivered) {
                Some(found) if found.mark.sequence > self.read.sequence => {
                    self.advance(found.mark);
                    messages.push(found);
                }
                Some(_) => {}
                None => {
                    self.read.sequence = self.delivered;
                    break;
                }
            }
        }
        // The numbers may belong to a new stream by now.
        self.consumer_info().await?;
        Ok(messages)
    }

    /// Returns the status of the consumer, unless it is gone.
    async fn consumer_info(&mut self) -> Result<ConsumerInfo, StreamError> {
        let info = self.consumer.info().await?;
        if info.created != self.created {
            return Err(StreamError::Gone("the consumer was recreated".to_owned()));
        }
        Ok(info)
    }

    /// Waits for a delivery or the end of a pull, and returns all deliveries that have arrived.
    async fn receive(&mut self) -> Result<Vec<StoredMessage>, StreamError> {
        let mut pull = match self.pull.take() {
            Some(pull) => pull,
            None => self.start_pull().await?,
        };
        let mut next = match tokio::time::timeout(PULL_TIMEOUT, self.deliveries.next()).await {
            Ok(None) => return Err(StreamError::refused("the bus ended the subscription")),
            first => first.ok().flatten(),
        };
        let (mut received, mut has_ended) = (Vec::new(), next.is_none());
        while let Some(message) = next {
            has_ended |= message.subject == pull.inbox && message.reply.is_none();
            received.extend(StoredMessage::delivered(message, self.consumer.stream));
            next = self.deliveries.next().now_or_never().flatten();
        }
        pull.messages_left = pull.messages_left.saturating_sub(received.len());
        pull.is_empty &= received.is_empty();
        self.was_empty = pull.is_empty;
        if has_ended && pull.is_empty {
            // On a quiet stream, no later message reveals those that were deleted.
            let stream = stream_info(self.consumer.gateway, self.consumer.stream).await?;
            let delivered = self.consumer_info().await?.delivered_through();
            self.delivered = delivered.max(stream.deleted_through());
            tokio::time::sleep_until(pull.started + PULL_INTERVAL_MIN).await;
        } else if !has_ended && pull.messages_left > 0 {
            self.pull = Some(pull);
        }
        Ok(received)
    }

    async fn start_pull(&mut self) -> Result<Pull, StreamError> {
        self.pulls += 1;
        let inbox = format!("{}{}", self.inbox_prefix, self.pulls);
        let inbox = Subject::new(&inbox).map_err(StreamError::refused)?;
        // A limit of 0 bytes means no limit.
        let (batch, max_bytes) = if self.was_empty {
            (1, 0)
        } else {
            (PULL_MESSAGES, PULL_BYTES)
        };
        let expires = PULL_EXPIRY.as_nanos() as u64;
        let request = json!({ "batch": batch, "max_bytes": max_bytes, "expires": expires });
        self.consumer.pull(inbox.clone(), &request).await?;
        Ok(Pull {
            inbox,
            started: Instant::now(),
            messages_left: batch,
            is_empty: true,
        })
    }
}

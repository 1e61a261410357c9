//! The `Bus` trait: publish, request and subscribe.
//!
//! One publisher's messages reach a subscription in order, a request ends within its deadline, and dropped messages are
//! counted; the `conformance` suite checks this. Delivery is at most once. The `cluster` crate adds sequence numbers,
//! acknowledgements and resends for messages between shards.

use std::time::Duration;

use bytes::Bytes;
use futures_core::future::BoxFuture;
use futures_core::stream::BoxStream;

use crate::headers::Headers;
use crate::ids::NodeId;
use crate::limits::SUBSCRIPTION_CAPACITY;
pub use crate::message::BusMessage;
use crate::subject::{Pattern, Subject};
use crate::subscription::Subscription;

/// The future that bus operations return.
pub type BusFuture<'a, T> = BoxFuture<'a, Result<T, BusError>>;

/// An error of a bus operation. Scripts can see its text in the errors of service calls.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BusError {
    /// The subject has no subscriber. The request was not processed.
    #[error("no subscriber on {subject}")]
    NoResponders {
        /// The subject of the request.
        subject: Subject,
    },
    /// No reply arrived in time. The request may or may not have been processed.
    #[error("no reply from {subject} within {} ms", deadline.as_millis())]
    Deadline {
        /// The subject of the request.
        subject: Subject,
        /// The timeout.
        deadline: Duration,
    },
    /// The connection is lost and being restored. A request may or may not have been processed.
    #[error("there is no connection to the bus")]
    Disconnected,
    /// The message exceeds the size limit. Nothing was sent.
    #[error("the message has {bytes} bytes, but the bus accepts at most {max}")]
    TooLarge {
        /// Size of payload and headers in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// The message to reply to has no reply subject.
    #[error("the message on {subject} has no reply subject")]
    NoReply {
        /// The subject of that message.
        subject: Subject,
    },
    /// The bus was closed by this node.
    #[error("the bus is closed")]
    Closed,
    /// The server rejected the operation, or the connection settings are invalid.
    #[error("{reason}")]
    Refused {
        /// The reason.
        reason: String,
    },
}

impl BusError {
    /// Returns the stable error code, documented under `docs/errors`.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NoResponders { .. } => "E-bus-no-responders",
            Self::Deadline { .. } => "E-bus-deadline",
            Self::Disconnected => "E-bus-disconnected",
            Self::TooLarge { .. } => "E-bus-too-large",
            Self::NoReply { .. } => "E-bus-no-reply",
            Self::Closed => "E-bus-closed",
            Self::Refused { .. } => "E-bus-refused",
        }
    }

    /// Returns whether the message was certainly not delivered, so that a retry cannot duplicate it.
    #[must_use]
    pub const fn is_unsent(&self) -> bool {
        !matches!(self, Self::Deadline { .. } | Self::Disconnected)
    }
}

/// The connection state of a bus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BusState {
    /// Messages can be sent and received.
    Connected,
    /// The connection is lost, and the bus is reconnecting.
    Disconnected,
    /// The bus is closed permanently.
    Closed,
}

/// Options of a subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubscribeOptions {
    /// The queue group. Each message goes to only one subscription of a group.
    pub queue_group: Option<String>,
    /// Maximum number of queued messages. Further messages are dropped and counted.
    pub capacity: usize,
}

impl Default for SubscribeOptions {
    fn default() -> Self {
        Self {
            queue_group: None,
            capacity: SUBSCRIPTION_CAPACITY,
        }
    }
}

impl SubscribeOptions {
    /// Joins a queue group.
    #[must_use]
    pub fn queue_group(mut self, group: impl Into<String>) -> Self {
        self.queue_group = Some(group.into());
        self
    }

    /// Sets the queue capacity, which is at least 1.
    #[must_use]
    pub fn capacity(mut self, messages: usize) -> Self {
        self.capacity = messages.max(1);
        self
    }
}

/// The subscribers of a subject.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listeners {
    /// The number of subscriptions outside queue groups.
    pub ungrouped: usize,
    /// The names of the queue groups.
    pub groups: Vec<String>,
}

impl Listeners {
    /// Returns whether there are no subscribers.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ungrouped == 0 && self.groups.is_empty()
    }
}

/// A node's connection to the bus.
pub trait Bus: Send + Sync + 'static {
    /// Sends a message to all subscribers. Success means queued, not received: the message is lost if there is no
    /// subscriber or the connection breaks. Fails with `Disconnected` while the bus is known to be disconnected.
    fn publish(&self, subject: Subject, headers: Headers, payload: Bytes) -> BusFuture<'_, ()>;

    /// Like `publish`, but with a reply subject. If `subject` has no subscriber, `reply` receives a message with the
    /// header [`NO_RESPONDERS`](crate::headers::NO_RESPONDERS).
    fn publish_with_reply(
        &self,
        subject: Subject,
        reply: Subject,
        headers: Headers,
        payload: Bytes,
    ) -> BusFuture<'_, ()>;

    /// Sends a request and waits up to `deadline` for the first reply. Fails immediately with `Disconnected` if the
    /// connection is or gets lost.
    fn request(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
        deadline: Duration,
    ) -> BusFuture<'_, BusMessage>;

    /// Subscribes to a pattern. All messages published after this returns are received. The subscription is restored
    /// after a reconnect, but clients that reconnect sooner may briefly get `NoResponders`.
    fn subscribe(&self, pattern: Pattern, options: SubscribeOptions)
    -> BusFuture<'_, Subscription>;

    /// Replies to a request.
    fn respond(&self, to: &BusMessage, headers: Headers, payload: Bytes) -> BusFuture<'_, ()> {
        match &to.reply {
            Some(reply) => self.publish(reply.clone(), headers, payload),
            None => {
                let error = BusError::NoReply {
                    subject: to.subject.clone(),
                };
                Box::pin(std::future::ready(Err(error)))
            }
        }
    }

    /// Returns the subscribers of a subject without sending them anything, or `None` if this bus cannot determine them.
    fn listeners(&self, subject: Subject) -> BusFuture<'_, Option<Listeners>> {
        drop(subject);
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Returns the current connection state.
    fn state(&self) -> BusState;

    /// Returns whether the node is currently believed to be reachable.
    fn reaches(&self, _node: NodeId) -> bool {
        self.state() == BusState::Connected
    }

    /// Returns a number that grows whenever subscriptions may have lost messages that they could not count, as at a reconnect.
    fn interruptions(&self) -> u64 {
        0
    }

    /// Returns the patterns whose subscriptions the server currently rejects. The bus retries them until they are
    /// accepted.
    fn rejected_patterns(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns a stream of the current state and all later changes. Rapid changes may be coalesced, but the last one is
    /// always reported.
    fn watch_state(&self) -> BoxStream<'static, BusState>;

    /// Returns the maximum size of a message in bytes, including its headers (see `Headers::wire_bytes`).
    fn max_payload(&self) -> usize;

    /// Ends all subscriptions. Later calls fail with `Closed`. Messages already published are still sent if the bus is
    /// connected.
    fn close(&self) -> BusFuture<'_, ()>;
}

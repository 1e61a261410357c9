//! The receiving end of a subscription: a stream of messages in order of arrival.
//!
//! The adapter manages the queue and counts its drops.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use futures_core::Stream;
use futures_core::stream::BoxStream;

use crate::message::BusMessage;

/// Counts the messages that a subscription dropped. Clones share the count.
#[derive(Debug, Clone, Default)]
pub struct DropCounter(Arc<AtomicU64>);

impl DropCounter {
    /// Counts one drop.
    pub fn add_one(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the count.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Messages of one subscription. Ends when the bus is closed; dropping it unsubscribes.
pub struct Subscription {
    messages: BoxStream<'static, BusMessage>,
    drops: DropCounter,
}

impl Subscription {
    /// Creates a subscription for an adapter. Dropping `messages` must unsubscribe.
    #[must_use]
    pub fn new(messages: BoxStream<'static, BusMessage>, drops: DropCounter) -> Self {
        Self { messages, drops }
    }

    /// Returns the next message, or `None` once the bus is closed.
    pub async fn receive(&mut self) -> Option<BusMessage> {
        poll_fn(|context| self.messages.as_mut().poll_next(context)).await
    }

    /// Waits for a message, then appends up to `limit` queued messages to `batch`. Returns the number appended, which
    /// is 0 once the bus is closed.
    pub async fn receive_many(&mut self, batch: &mut Vec<BusMessage>, limit: usize) -> usize {
        let before = batch.len();
        poll_fn(|context| self.poll_many(context, batch, before, limit)).await;
        batch.len() - before
    }

    fn poll_many(
        &mut self,
        context: &mut Context<'_>,
        batch: &mut Vec<BusMessage>,
        before: usize,
        limit: usize,
    ) -> Poll<()> {
        while batch.len() - before < limit {
            match self.messages.as_mut().poll_next(context) {
                Poll::Ready(Some(message)) => batch.push(message),
                Poll::Ready(None) => return Poll::Ready(()),
                Poll::Pending if batch.len() == before => return Poll::Pending,
                Poll::Pending => return Poll::Ready(()),
            }
        }
        Poll::Ready(())
    }

    /// Returns the number of messages dropped because the queue was full.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        self.drops.get()
    }

    /// Returns the drop counter, for metrics.
    #[must_use]
    pub fn drop_counter(&self) -> DropCounter {
        self.drops.clone()
    }
}

impl Stream for Subscription {
    type Item = BusMessage;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<BusMessage>> {
        self.messages.as_mut().poll_next(context)
    }
}

impl std::fmt::Debug for Subscription {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Subscription(dropped {})", self.dropped())
    }
}

//! A NATS subscription that resubscribes after the server has rejected it.

use async_nats::{Client, Message, SubscribeError, Subscriber};
use futures::StreamExt;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::limits::RESUBSCRIBE_DELAY;
use crate::rejections::{RejectionTimes, Rejections};

/// A subscription that is retried whenever the server rejects it. Dropping it unsubscribes.
pub(crate) struct Resubscriber {
    client: Client,
    pattern: String,
    queue_group: Option<String>,
    rejections: watch::Receiver<RejectionTimes>,
    subscriber: Subscriber,
    subscribed_at: Instant,
    /// Whether `subscriber` was unsubscribed and will be replaced once it is drained.
    is_ending: bool,
}

impl Resubscriber {
    pub(crate) async fn new(
        client: &Client,
        (pattern, queue_group): (String, Option<String>),
        rejections: &Rejections,
    ) -> Result<Self, SubscribeError> {
        // Start watching for rejections and note the time before subscribing, so that no rejection is missed.
        let (rejections, subscribed_at) = (rejections.watch(), Instant::now());
        Ok(Self {
            subscriber: subscribe(client, pattern.clone(), queue_group.clone()).await?,
            client: client.clone(),
            pattern,
            queue_group,
            rejections,
            subscribed_at,
            is_ending: false,
        })
    }

    /// Returns the next message, or `None` once the connection is closed.
    pub(crate) async fn next(&mut self) -> Option<Message> {
        loop {
            if self.is_ending {
                // A reconnect may have restored the old subscription, so deliver its messages first.
                if let Some(message) = self.subscriber.next().await {
                    return Some(message);
                }
                (self.is_ending, self.subscribed_at) = (false, Instant::now());
                let subscribing =
                    subscribe(&self.client, self.pattern.clone(), self.queue_group.clone());
                self.subscriber = subscribing.await.ok()?;
            }
            let (pattern, since) = (&self.pattern, self.subscribed_at);
            let is_rejected =
                |all: &RejectionTimes| all.get(pattern).is_some_and(|at| *at >= since);
            let rejected = async { self.rejections.wait_for(is_rejected).await.is_ok() };
            tokio::select! {
                biased;
                message = self.subscriber.next() => return message,
                true = rejected => {}
            }
            tokio::time::sleep(RESUBSCRIBE_DELAY).await;
            self.subscriber.unsubscribe().await.ok()?;
            self.is_ending = true;
        }
    }
}

async fn subscribe(
    client: &Client,
    pattern: String,
    queue_group: Option<String>,
) -> Result<Subscriber, SubscribeError> {
    match queue_group {
        Some(group) => client.queue_subscribe(pattern, group).await,
        None => client.subscribe(pattern).await,
    }
}

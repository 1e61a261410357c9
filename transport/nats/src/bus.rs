//! The `Bus` implementation over a NATS connection.
//!
//! No call outlasts its deadline. While the connection is known to be lost, publishes and requests fail immediately
//! instead of being buffered. Messages in flight during a disconnect may be lost, or sent after the reconnect.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_nats::Client;
use async_nats::client::{PublishError, PublishErrorKind};
use async_nats::connection::State;
use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use tokio::time::{Instant, timeout, timeout_at};
use transport::{
    Bus, BusError, BusFuture, BusMessage, BusState, Headers, Listeners, Pattern, Subject,
    SubscribeOptions, Subscription,
};

use crate::convert;
use crate::inbox::Inbox;
use crate::listeners;
use crate::options::NatsOptions;
use crate::pending::Response;
use crate::resubscribe::Resubscriber;
use crate::state::Shared;
use crate::subscriber;

/// How often a waiting call polls the connection state, in case an event was lost.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A connection to NATS. Dropping it closes it.
pub struct NatsBus {
    client: Client,
    shared: Arc<Shared>,
    inbox: Inbox,
    call_deadline: Duration,
}

impl NatsBus {
    /// Starts connecting in the background. The bus is `Disconnected` and keeps retrying until the server is available.
    /// Fails only if the options are invalid.
    pub async fn connect(options: &NatsOptions) -> Result<Self, BusError> {
        let shared = Arc::new(Shared::default());
        let servers = options.servers()?;
        let client = options.connect_options(&shared)?.connect(servers).await;
        let client = client.map_err(|error| BusError::Refused {
            reason: error.to_string(),
        })?;
        let inbox = Inbox::open(&client, &shared).await?;
        Ok(Self {
            client,
            shared,
            inbox,
            call_deadline: options.call_deadline,
        })
    }

    /// Waits until the bus is connected. After the deadline, fails with the last connection error; the bus keeps
    /// retrying.
    pub async fn wait_connected(&self, deadline: Duration) -> Result<(), BusError> {
        match self.connected_by(Instant::now() + deadline).await {
            Err(BusError::Disconnected) => Err(match self.shared.last_error() {
                Some(reason) => BusError::Refused { reason },
                None => BusError::Disconnected,
            }),
            Ok(()) => {
                self.sync_watchers().await;
                Ok(())
            }
            other => other,
        }
    }

    /// Waits until the state that `watch_state` reports is no longer `Disconnected`.
    async fn sync_watchers(&self) {
        let mut state = self.shared.watch();
        let notified = state.wait_for(|state| *state != BusState::Disconnected);
        if timeout(POLL_INTERVAL, notified).await.is_err()
            && self.current_state() == BusState::Connected
        {
            // The client library can drop its `Connected` event under load, so set the state here.
            self.shared.set(BusState::Connected);
        }
    }

    /// Returns the number of messages that the client library dropped before they reached a subscription's queue.
    /// Nonzero only if the runtime cannot keep up. Under heavy load the library reports only some drops, so this is a
    /// lower bound.
    #[must_use]
    pub fn overruns(&self) -> u64 {
        self.shared.overruns()
    }

    /// Returns the current connection state, which may be newer than the last event.
    fn current_state(&self) -> BusState {
        if self.shared.is_closed() {
            return BusState::Closed;
        }
        match self.client.connection_state() {
            State::Connected => BusState::Connected,
            State::Pending | State::Disconnected => BusState::Disconnected,
        }
    }

    fn check_state(&self) -> Result<(), BusError> {
        match self.current_state() {
            BusState::Connected => Ok(()),
            BusState::Disconnected => Err(BusError::Disconnected),
            BusState::Closed => Err(BusError::Closed),
        }
    }

    /// Fails if the bus is not connected or the message is too large.
    fn check(&self, headers: &Headers, payload: &Bytes) -> Result<(), BusError> {
        self.check_state()?;
        let bytes = headers.wire_bytes() + payload.len();
        let max = self.client.max_payload();
        if bytes > max {
            return Err(BusError::TooLarge { bytes, max });
        }
        Ok(())
    }

    async fn connected_by(&self, until: Instant) -> Result<(), BusError> {
        let mut state = self.shared.watch();
        loop {
            match self.check_state() {
                Err(BusError::Disconnected) => {}
                other => return other,
            }
            if Instant::now() >= until {
                return Err(BusError::Disconnected);
            }
            let _ = timeout_at(until.min(Instant::now() + POLL_INTERVAL), state.changed()).await;
        }
    }

    /// Waits until the server has processed everything sent so far, by sending a message to this client's own inbox.
    /// The library's `flush` is not enough, because it only empties the client's buffer.
    async fn barrier(&self, until: Instant) -> Result<(), BusError> {
        loop {
            self.connected_by(until).await?;
            let (mut ticket, inbox) = self.inbox.register(&self.shared.pending);
            self.client
                .publish(inbox, Bytes::new())
                .await
                .map_err(|error| self.failed(&error))?;
            match timeout_at(until, &mut ticket.response).await {
                Ok(Ok(_)) => return Ok(()),
                // The connection was lost; retry after the reconnect.
                Ok(Err(_)) => tokio::task::yield_now().await,
                Err(_) => return Err(BusError::Disconnected),
            }
        }
    }

    fn failed(&self, error: &PublishError) -> BusError {
        match error.kind() {
            // `Send` means that the library's connection task has ended, which happens only after a close.
            PublishErrorKind::Send => BusError::Closed,
            PublishErrorKind::MaxPayloadExceeded | PublishErrorKind::InvalidSubject => {
                BusError::Refused {
                    reason: error.to_string(),
                }
            }
        }
    }

    async fn send(
        &self,
        subject: &Subject,
        reply: Option<String>,
        headers: &Headers,
        payload: Bytes,
    ) -> Result<(), BusError> {
        let to = subject.as_str().to_owned();
        let client = &self.client;
        let sent = match (reply, convert::headers_to_send(headers)) {
            (None, None) => client.publish(to, payload).await,
            (None, Some(headers)) => client.publish_with_headers(to, headers, payload).await,
            (Some(reply), None) => client.publish_with_reply(to, reply, payload).await,
            (Some(reply), Some(headers)) => {
                client
                    .publish_with_reply_and_headers(to, reply, headers, payload)
                    .await
            }
        };
        sent.map_err(|error| self.failed(&error))
    }

    async fn send_message(
        &self,
        subject: Subject,
        reply: Option<Subject>,
        headers: Headers,
        payload: Bytes,
    ) -> Result<(), BusError> {
        self.check(&headers, &payload)?;
        let deadline = self.call_deadline;
        let reply = reply.map(|reply| reply.as_str().to_owned());
        match timeout(deadline, self.send(&subject, reply, &headers, payload)).await {
            Ok(sent) => sent,
            Err(_) => Err(BusError::Deadline { subject, deadline }),
        }
    }

    async fn send_request(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
        deadline: Duration,
    ) -> Result<BusMessage, BusError> {
        self.check(&headers, &payload)?;
        let (mut ticket, reply) = self.inbox.register(&self.shared.pending);
        let response = timeout(deadline, async {
            self.send(&subject, Some(reply), &headers, payload).await?;
            (&mut ticket.response).await.map_err(|_| {
                if self.shared.is_closed() {
                    BusError::Closed
                } else {
                    BusError::Disconnected
                }
            })
        });
        match response.await {
            Ok(Ok(Response::Message(message))) => Ok(message),
            Ok(Ok(Response::NoResponders)) => Err(BusError::NoResponders { subject }),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(BusError::Deadline { subject, deadline }),
        }
    }

    async fn listen(
        &self,
        pattern: Pattern,
        options: SubscribeOptions,
    ) -> Result<Subscription, BusError> {
        let until = Instant::now() + self.call_deadline;
        self.connected_by(until).await?;
        let subject = pattern.as_str().to_owned();
        let wanted = (subject, options.queue_group);
        let resubscriber = Resubscriber::new(&self.client, wanted, &self.shared.rejections).await;
        let resubscriber = resubscriber.map_err(|error| {
            if self.shared.is_closed() {
                BusError::Closed
            } else {
                BusError::Refused {
                    reason: error.to_string(),
                }
            }
        })?;
        let subscription =
            subscriber::subscription(resubscriber, options.capacity, self.shared.watch());
        self.barrier(until).await?;
        Ok(subscription)
    }
}

impl Bus for NatsBus {
    fn publish(&self, subject: Subject, headers: Headers, payload: Bytes) -> BusFuture<'_, ()> {
        Box::pin(self.send_message(subject, None, headers, payload))
    }

    fn publish_with_reply(
        &self,
        subject: Subject,
        reply: Subject,
        headers: Headers,
        payload: Bytes,
    ) -> BusFuture<'_, ()> {
        Box::pin(self.send_message(subject, Some(reply), headers, payload))
    }

    fn request(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
        deadline: Duration,
    ) -> BusFuture<'_, BusMessage> {
        Box::pin(self.send_request(subject, headers, payload, deadline))
    }

    fn subscribe(
        &self,
        pattern: Pattern,
        options: SubscribeOptions,
    ) -> BusFuture<'_, Subscription> {
        Box::pin(self.listen(pattern, options))
    }

    fn listeners(&self, subject: Subject) -> BusFuture<'_, Option<Listeners>> {
        Box::pin(async move {
            self.check_state()?;
            listeners::of(&self.client, &subject).await
        })
    }

    fn state(&self) -> BusState {
        self.current_state()
    }

    fn interruptions(&self) -> u64 {
        // Unlike the events of the connection, this counter cannot be dropped or coalesced.
        let connects = self.client.statistics().connects.load(Ordering::Relaxed);
        connects + self.overruns()
    }

    fn rejected_patterns(&self) -> Vec<String> {
        self.shared.rejections.current()
    }

    fn watch_state(&self) -> BoxStream<'static, BusState> {
        let watched = (self.shared.watch(), None);
        stream::unfold(watched, |(mut state, mut last)| async move {
            loop {
                if last == Some(BusState::Closed) {
                    return None;
                }
                let current = *state.borrow_and_update();
                if last != Some(current) {
                    last = Some(current);
                    return Some((current, (state, last)));
                }
                state.changed().await.ok()?;
            }
        })
        .boxed()
    }

    fn max_payload(&self) -> usize {
        self.client.max_payload()
    }

    fn close(&self) -> BusFuture<'_, ()> {
        Box::pin(async move {
            // Errors here only mean that the connection has already ended.
            if self.check_state().is_ok() {
                let _ = timeout(self.call_deadline, self.client.flush()).await;
            }
            self.shared.close();
            let _ = timeout(self.call_deadline, self.client.drain()).await;
            Ok(())
        })
    }
}

impl Drop for NatsBus {
    fn drop(&mut self) {
        self.shared.close();
    }
}

//! The `Bus` implementation that sends requests addressed to a node over a direct TCP connection, and everything else
//! over the underlying bus.
//!
//! A request passed to a connection is never retried on the underlying bus, because it may have been processed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use transport::{
    Bus, BusError, BusFuture, BusMessage, BusState, Headers, Listeners, NodeId, Pattern, Route,
    Subject, SubscribeOptions, Subscription,
};

use crate::accept;
use crate::connection::{Connection, RequestError};
use crate::frame::{Content, Frame};
use crate::lane::Lane;
use crate::shared::Shared;

/// A bus for one kind of traffic (see [`LaneKind`](crate::LaneKind)) that uses direct connections where possible.
pub struct DirectBus {
    shared: Arc<Shared>,
    lane: Arc<Lane>,
    underlying: Arc<dyn Bus>,
}

impl DirectBus {
    pub(crate) fn new(shared: Arc<Shared>, lane: Arc<Lane>, underlying: Arc<dyn Bus>) -> DirectBus {
        DirectBus {
            shared,
            lane,
            underlying,
        }
    }

    #[cfg(test)]
    pub(crate) fn shared_for_tests(&self) -> &Shared {
        &self.shared
    }

    #[cfg(test)]
    pub(crate) fn lane_for_tests(&self) -> &Lane {
        &self.lane
    }

    fn node_of(&self, subject: &str) -> Option<NodeId> {
        match self.shared.subjects.parse(subject) {
            Ok(Route::Node { node, .. } | Route::Raft { node, .. }) => Some(node),
            _ => None,
        }
    }

    /// Returns the open connection to the node that a subject addresses.
    fn connection(&self, subject: &Subject) -> Option<Arc<Connection>> {
        self.lane.connection(self.node_of(subject.as_str())?)
    }

    fn check(&self, headers: &Headers, payload: &Bytes) -> Result<(), BusError> {
        let bytes = headers.wire_bytes() + payload.len();
        let max = self.underlying.max_payload();
        if bytes > max {
            return Err(BusError::TooLarge { bytes, max });
        }
        Ok(())
    }

    async fn send_message(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
    ) -> Result<(), BusError> {
        let content = Content {
            subject: subject.clone(),
            headers: headers.clone(),
            payload: payload.clone(),
        };
        if let Some((connection, request)) = accept::reply(&self.lane, &subject) {
            self.check(&headers, &payload)?;
            // If the connection has closed, drop the reply, as NATS does for a disconnected client.
            if let Some(connection) = connection {
                let _ = connection.send(Frame::Reply(request, content)).await;
            }
            return Ok(());
        }
        let published = self
            .underlying
            .publish(subject.clone(), headers, payload)
            .await;
        if published == Err(BusError::Disconnected) && subject == self.shared.subjects.hello() {
            // The underlying bus is down, so send the discovery message (`hello`) over the direct connections.
            let open = self.lane.open();
            for connection in &open {
                let _ = connection.send(Frame::Message(content.clone())).await;
            }
            if !open.is_empty() {
                return Ok(());
            }
        }
        published
    }

    async fn send_request(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
        deadline: Duration,
    ) -> Result<BusMessage, BusError> {
        let Some(connection) = self.connection(&subject) else {
            return self
                .underlying
                .request(subject, headers, payload, deadline)
                .await;
        };
        self.check(&headers, &payload)?;
        let content = Content {
            subject: subject.clone(),
            headers: headers.clone(),
            payload: payload.clone(),
        };
        match connection.request(content, deadline).await {
            Ok(reply) => Ok(BusMessage {
                subject: reply.subject,
                reply: None,
                headers: reply.headers,
                payload: reply.payload,
            }),
            Err(RequestError::Unsent) => {
                self.underlying
                    .request(subject, headers, payload, deadline)
                    .await
            }
            Err(RequestError::NoResponders) => Err(BusError::NoResponders { subject }),
            Err(RequestError::Deadline) => Err(BusError::Deadline { subject, deadline }),
            Err(RequestError::Ended) => Err(BusError::Disconnected),
        }
    }

    async fn listen(
        &self,
        pattern: Pattern,
        options: SubscribeOptions,
    ) -> Result<Subscription, BusError> {
        let capacity = options.capacity;
        let underlying = self.underlying.subscribe(pattern.clone(), options).await?;
        let node = self.node_of(pattern.as_str());
        let is_hello = pattern == self.shared.subjects.hello().pattern();
        if node.is_none() && !is_hello {
            return Ok(underlying);
        }
        let drops = underlying.drop_counter();
        let listener = self.lane.routes.listen(pattern, capacity, drops.clone());
        if let Some(node) = node
            && self.shared.book.add_own(node)
        {
            self.shared.id_added.notify_waiters();
        }
        let direct = stream::unfold(listener, |mut listener| async move {
            let message = listener.next().await?;
            Some((message, listener))
        });
        // The subscription ends when the underlying one does.
        let underlying = underlying.map(Some).chain(stream::once(async { None }));
        let both = stream::select(underlying, direct.map(Some));
        let messages = both
            .take_while(|message| std::future::ready(message.is_some()))
            .filter_map(std::future::ready);
        Ok(Subscription::new(messages.boxed(), drops))
    }
}

impl Bus for DirectBus {
    fn publish(&self, subject: Subject, headers: Headers, payload: Bytes) -> BusFuture<'_, ()> {
        Box::pin(self.send_message(subject, headers, payload))
    }

    fn publish_with_reply(
        &self,
        subject: Subject,
        reply: Subject,
        headers: Headers,
        payload: Bytes,
    ) -> BusFuture<'_, ()> {
        self.underlying
            .publish_with_reply(subject, reply, headers, payload)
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
        self.underlying.listeners(subject)
    }

    fn state(&self) -> BusState {
        self.underlying.state()
    }

    fn reaches(&self, node: NodeId) -> bool {
        self.lane.connection(node).is_some() || self.underlying.reaches(node)
    }

    fn interruptions(&self) -> u64 {
        self.underlying.interruptions()
    }

    fn rejected_patterns(&self) -> Vec<String> {
        self.underlying.rejected_patterns()
    }

    fn watch_state(&self) -> BoxStream<'static, BusState> {
        self.underlying.watch_state()
    }

    fn max_payload(&self) -> usize {
        self.underlying.max_payload()
    }

    fn close(&self) -> BusFuture<'_, ()> {
        self.underlying.close()
    }
}

//! Implements `Bus` on the simulated network. After a machine crashes, its old bus sends and receives nothing.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use tokio::sync::mpsc;
use transport::{
    Bus, BusError, BusFuture, BusMessage, BusState, DropCounter, Headers, Pattern, Subject,
    SubscribeOptions, Subscription,
};

use crate::network::{Incarnation, Network, Route};

const PAYLOAD_BYTES_MAX: usize = 1 << 20;

/// The bus connection of a machine, from one start until the next crash.
pub(crate) struct SimulatedBus {
    pub(crate) network: Network,
    pub(crate) incarnation: Incarnation,
}

/// Unsubscribes on drop.
struct Listening {
    network: Network,
    route: u64,
    queue: mpsc::Receiver<BusMessage>,
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.network.unlisten(self.route);
    }
}

/// Cancels a pending request on drop.
struct Ticket<'n>(&'n Network, u64);

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.0.cancel_request(self.1);
    }
}

impl SimulatedBus {
    fn check(&self, payload: &Bytes) -> Result<(), BusError> {
        let (bytes, max) = (payload.len(), PAYLOAD_BYTES_MAX);
        if !self.network.is_live(self.incarnation) {
            Err(BusError::Closed)
        } else if bytes > max {
            Err(BusError::TooLarge { bytes, max })
        } else {
            Ok(())
        }
    }

    async fn send_request(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
        deadline: Duration,
    ) -> Result<BusMessage, BusError> {
        self.check(&payload)?;
        let (request, reply, answered) = self.network.open_request(self.incarnation);
        let _ticket = Ticket(&self.network, request);
        let message = BusMessage {
            subject: subject.clone(),
            reply: Some(reply),
            headers,
            payload,
        };
        self.network.send(self.incarnation, message)?;
        match tokio::time::timeout(deadline, answered).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(_)) => Err(BusError::Disconnected),
            Err(_) => Err(BusError::Deadline { subject, deadline }),
        }
    }

    fn listen(&self, pattern: Pattern, options: &SubscribeOptions) -> Subscription {
        assert!(
            options.queue_group.is_none(),
            "queue groups are not simulated"
        );
        let (sender, queue) = mpsc::channel(options.capacity.max(1));
        let drops = DropCounter::default();
        let route = self.network.next_id();
        self.network.listen(Route {
            id: route,
            incarnation: self.incarnation,
            pattern,
            queue: sender,
            drops: drops.clone(),
        });
        let mut listening = Listening {
            network: self.network.clone(),
            route,
            queue,
        };
        let messages = stream::poll_fn(move |context| -> Poll<Option<BusMessage>> {
            listening.queue.poll_recv(context)
        });
        Subscription::new(messages.boxed(), drops)
    }
}

impl Bus for SimulatedBus {
    fn publish(&self, subject: Subject, headers: Headers, payload: Bytes) -> BusFuture<'_, ()> {
        Box::pin(async move {
            self.check(&payload)?;
            let message = BusMessage {
                subject,
                reply: None,
                headers,
                payload,
            };
            match self.network.send(self.incarnation, message) {
                // Publishing without subscribers is not an error.
                Ok(()) | Err(BusError::NoResponders { .. }) => Ok(()),
                Err(error) => Err(error),
            }
        })
    }

    fn publish_with_reply(
        &self,
        subject: Subject,
        reply: Subject,
        headers: Headers,
        payload: Bytes,
    ) -> BusFuture<'_, ()> {
        Box::pin(async move {
            self.check(&payload)?;
            let message = BusMessage {
                subject,
                reply: Some(reply.clone()),
                headers,
                payload,
            };
            match self.network.send(self.incarnation, message) {
                Err(BusError::NoResponders { .. }) => {
                    let notice = BusMessage::no_responders(reply);
                    self.network.send(self.incarnation, notice)
                }
                sent => sent,
            }
        })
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
        Box::pin(async move {
            self.check(&Bytes::new())?;
            Ok(self.listen(pattern, &options))
        })
    }

    fn state(&self) -> BusState {
        if self.network.is_live(self.incarnation) {
            BusState::Connected
        } else {
            BusState::Closed
        }
    }

    fn watch_state(&self) -> BoxStream<'static, BusState> {
        let state = self.state();
        stream::once(async move { state })
            .chain(stream::pending())
            .boxed()
    }

    fn max_payload(&self) -> usize {
        PAYLOAD_BYTES_MAX
    }

    fn close(&self) -> BusFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

/// Returns a node's three bus connections, which share one network.
pub(crate) fn buses(network: &Network, incarnation: Incarnation) -> cluster_raft::rpc::Buses {
    cluster_raft::rpc::Buses::shared(Arc::new(SimulatedBus {
        network: network.clone(),
        incarnation,
    }))
}

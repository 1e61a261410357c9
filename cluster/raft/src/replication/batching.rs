//! Batches the raft requests of all groups to one node into few bus messages.
//!
//! Requests are sent in order, and each gets its own response. The number of messages in flight is limited, and
//! requests that arrive meanwhile share the next message.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::{mpsc, oneshot};
use transport::RaftChannel;

use super::eager::{PendingFuture, poll_once};
use super::messages::{ReplicaAddress, Request, Response};
use super::{CallError, Network};
use crate::types::NodeId;

/// The maximum size of the entries in a message with several requests. A bus message holds 1 MiB, and one request has
/// at most half of that or a single entry.
const MESSAGE_BYTES: usize = 256 << 10;

/// The batching options for one kind of request.
#[derive(Debug, Clone)]
pub(super) struct BatchOptions {
    /// The subject and connection to use.
    pub(super) channel: RaftChannel,
    /// How long the first request waits for others.
    pub(super) linger: Duration,
    /// The timeout of a message, including its responses.
    pub(super) deadline: Duration,
    /// The maximum number of messages in flight.
    pub(super) in_flight: usize,
}

struct QueuedRequest {
    group: ReplicaAddress,
    request: Request,
    reply: oneshot::Sender<Result<Response, CallError>>,
}

/// The queue of one kind of requests to one node.
#[derive(Clone)]
pub(super) struct Batcher {
    queue: mpsc::UnboundedSender<QueuedRequest>,
}

impl Batcher {
    /// Starts the task that sends to `target`. It ends when `network` is dropped.
    pub(super) fn start(network: &Arc<Network>, target: NodeId, options: BatchOptions) -> Self {
        let (queue, queued) = mpsc::unbounded_channel();
        let pump = Pump {
            network: Arc::downgrade(network),
            target,
            options,
            queued,
            waiting: VecDeque::new(),
            in_flight: FuturesUnordered::new(),
        };
        tokio::spawn(pump.run());
        Self { queue }
    }

    /// Queues a request for the next message and waits for its response.
    pub(super) async fn call(
        &self,
        group: ReplicaAddress,
        request: Request,
    ) -> Result<Response, CallError> {
        let (reply, receiver) = oneshot::channel();
        let queued = QueuedRequest {
            group,
            request,
            reply,
        };
        self.queue.send(queued).map_err(|_| CallError::Closed)?;
        receiver.await.map_err(|_| CallError::Closed)?
    }
}

struct Pump {
    network: Weak<Network>,
    target: NodeId,
    options: BatchOptions,
    queued: mpsc::UnboundedReceiver<QueuedRequest>,
    waiting: VecDeque<QueuedRequest>,
    in_flight: FuturesUnordered<PendingFuture<()>>,
}

impl Pump {
    async fn run(mut self) {
        while self.next().await {
            if !self.options.linger.is_zero() {
                tokio::time::sleep(self.options.linger).await;
            }
            while let Ok(queued) = self.queued.try_recv() {
                self.waiting.push_back(queued);
            }
            let Some(network) = self.network.upgrade() else {
                return;
            };
            let batch = take(&mut self.waiting);
            // Polling once here makes messages leave in order.
            if let Err(sending) = poll_once(send(network, self.target, &self.options, batch)).await
            {
                self.in_flight.push(sending);
            }
        }
    }

    /// Waits until a request is queued and a message may be sent, while driving the messages in flight. Returns false
    /// once the queue is closed.
    async fn next(&mut self) -> bool {
        loop {
            let may_send = self.in_flight.len() < self.options.in_flight;
            if may_send && !self.waiting.is_empty() {
                return true;
            }
            tokio::select! {
                biased;
                Some(()) = self.in_flight.next(), if !self.in_flight.is_empty() => {}
                queued = self.queued.recv(), if may_send => match queued {
                    Some(queued) => self.waiting.push_back(queued),
                    None => return false,
                },
            }
        }
    }
}

/// Takes at least one request, and more while the message stays within its size limit.
fn take(waiting: &mut VecDeque<QueuedRequest>) -> Vec<QueuedRequest> {
    let mut bytes = 0;
    let mut batch = Vec::new();
    while let Some(next) = waiting.front() {
        bytes += next.request.entry_bytes();
        if bytes > MESSAGE_BYTES && !batch.is_empty() {
            break;
        }
        batch.extend(waiting.pop_front());
    }
    batch
}

fn send(
    network: Arc<Network>,
    target: NodeId,
    options: &BatchOptions,
    batch: Vec<QueuedRequest>,
) -> impl Future<Output = ()> + Send + use<> {
    let (channel, deadline) = (options.channel, options.deadline);
    async move {
        let mut requests = Vec::with_capacity(batch.len());
        let mut replies = Vec::with_capacity(batch.len());
        for queued in batch {
            requests.push((queued.group, queued.request));
            replies.push(queued.reply);
        }
        // Callers that stopped waiting are ignored.
        match network.call(target, channel, &requests, deadline).await {
            Ok(responses) => {
                for (reply, response) in replies.into_iter().zip(responses) {
                    let _ = reply.send(Ok(response));
                }
            }
            Err(error) => {
                for reply in replies {
                    let _ = reply.send(Err(error.clone()));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replication::messages::WireAppend;
    use crate::types::{Entry, EntryData, LeaderId, LogId, Payload, Vote};
    use bytes::Bytes;
    use cluster::store::GroupId;
    use openraft::raft::AppendEntriesRequest;
    use transport::Incarnation;

    fn queued(bytes: usize) -> QueuedRequest {
        let leader = LeaderId {
            term: 1,
            node_id: 1.into(),
        };
        let request = AppendEntriesRequest::<crate::types::Config> {
            vote: Vote::new_committed(1, 1.into()),
            prev_log_id: None,
            entries: vec![Entry {
                log_id: LogId::new(leader, 0),
                payload: Payload::Normal(EntryData(Bytes::from(vec![0; bytes]))),
            }],
            leader_commit: None,
        };
        QueuedRequest {
            group: ReplicaAddress::new(GroupId(1), Incarnation(1)),
            request: Request::Append(WireAppend::new(request)),
            reply: oneshot::channel().0,
        }
    }

    #[test]
    fn a_message_stays_within_its_bytes_but_always_has_a_request() {
        let sizes = [1 << 20, 100, 100, MESSAGE_BYTES, 10];
        let mut waiting: VecDeque<QueuedRequest> = sizes.into_iter().map(queued).collect();
        let mut counts = Vec::new();
        while !waiting.is_empty() {
            counts.push(take(&mut waiting).len());
        }
        assert_eq!(counts, [1, 2, 1, 1]);
    }
}

//! Batches the proposals that this node forwards to a group's leader.
//!
//! A bus request costs more CPU than the command in it. A few requests may be in flight singly, so light traffic has no
//! delay. Further proposals wait a moment, and share a request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::{Command, Outcome};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;
use transport::ShardId;

use crate::errors::ProposeError;
use crate::rpc::{self, Endpoint, Request, Response};
use crate::types::NodeId;

/// The maximum size of a proposal that may share a request. Larger ones would delay the others.
pub(super) const PROPOSAL_BYTES_MAX: usize = 8 << 10;
/// The maximum number of proposals in a request.
const PROPOSALS_MAX: usize = 128;
/// The number of unanswered proposals from which further ones are batched.
const SINGLES_MAX: usize = 3;
/// How long a batch collects proposals.
const LINGER: Duration = Duration::from_millis(1);
/// How long a node counts as congested after the last sign of it.
const CONGESTION_LINGER: Duration = Duration::from_secs(3);

/// A leader, and the first shard of its group. Groups do not share requests, or a slow one would delay the others.
pub(super) type Destination = (NodeId, ShardId);

type Proposed = Result<Vec<Outcome>, ProposeError>;

struct Queued {
    proposal: (ShardId, Vec<Command>),
    reply: oneshot::Sender<Proposed>,
}

#[derive(Default)]
struct Queue {
    /// The number of callers that wait for a response.
    callers: usize,
    waiting: Vec<Queued>,
}

/// The proposals on their way to other nodes.
#[derive(Default)]
pub(crate) struct Forwarder {
    queues: Mutex<BTreeMap<Destination, Queue>>,
    /// When each node last answered slowly, or rejected a proposal for overload.
    congested_at: Mutex<BTreeMap<NodeId, Instant>>,
}

/// Counts a caller until it returns or is cancelled.
struct Caller<'a>(&'a Forwarder, Destination);

impl Drop for Caller<'_> {
    fn drop(&mut self) {
        let mut queues = self.0.queues.lock();
        if let Some(queue) = queues.get_mut(&self.1) {
            queue.callers -= 1;
            if queue.callers == 0 {
                queues.remove(&self.1);
            }
        }
    }
}

impl Forwarder {
    pub(super) fn note_congestion(&self, node: NodeId) {
        self.congested_at.lock().insert(node, Instant::now());
    }

    pub(super) fn is_congested(&self, node: NodeId) -> bool {
        let congested_at = self.congested_at.lock().get(&node).copied();
        congested_at.is_some_and(|at| at.elapsed() < CONGESTION_LINGER)
    }

    /// Sends a proposal, and returns the response as if it had been sent alone. A batch has the `deadline` of its first
    /// proposal.
    pub(super) async fn forward(
        self: &Arc<Self>,
        endpoint: &Arc<Endpoint>,
        to: Destination,
        (shard, commands): (ShardId, Vec<Command>),
        deadline: Duration,
    ) -> Result<Response, ProposeError> {
        let callers = {
            let mut queues = self.queues.lock();
            let queue = queues.entry(to).or_default();
            queue.callers += 1;
            queue.callers
        };
        let _caller = Caller(self, to);
        if callers <= SINGLES_MAX {
            let request = Request::Propose { shard, commands };
            return rpc::call(endpoint, to.0, &request, deadline).await;
        }
        let (reply, response) = oneshot::channel();
        let proposal = (shard, commands);
        if self.enqueue(to, Queued { proposal, reply }) {
            tokio::spawn(Arc::clone(self).flush(Arc::clone(endpoint), to, deadline));
        }
        let proposed = response.await.map_err(|_| ProposeError::Unknown {
            reason: format!("node {:016x} did not respond to a proposal", to.0),
        })?;
        proposed.map(Response::Outcomes)
    }

    /// Adds a proposal to the next batch. Returns whether it is the first.
    fn enqueue(&self, to: Destination, queued: Queued) -> bool {
        let mut queues = self.queues.lock();
        let waiting = &mut queues.entry(to).or_default().waiting;
        waiting.push(queued);
        waiting.len() == 1
    }

    async fn flush(self: Arc<Self>, endpoint: Arc<Endpoint>, to: Destination, deadline: Duration) {
        tokio::time::sleep(LINGER).await;
        let take = |queue: &mut Queue| std::mem::take(&mut queue.waiting);
        let mut waiting = self
            .queues
            .lock()
            .get_mut(&to)
            .map(take)
            .unwrap_or_default();
        waiting.retain(|queued| !queued.reply.is_closed());
        while waiting.len() > PROPOSALS_MAX {
            let batch = waiting.drain(..PROPOSALS_MAX).collect();
            tokio::spawn(send(Arc::clone(&endpoint), to.0, batch, deadline));
        }
        if !waiting.is_empty() {
            send(endpoint, to.0, waiting, deadline).await;
        }
    }
}

async fn send(endpoint: Arc<Endpoint>, leader: NodeId, batch: Vec<Queued>, deadline: Duration) {
    let (proposals, replies): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|it| (it.proposal, it.reply)).unzip();
    let request = Request::ProposeMany(proposals);
    let results = match rpc::call(&endpoint, leader, &request, deadline).await {
        Ok(Response::ManyOutcomes(results)) => results,
        Ok(Response::Failed(error)) | Err(error) => vec![Err(error); replies.len()],
        // Dropping the replies reports an unknown outcome.
        Ok(_) => return,
    };
    for (reply, result) in replies.into_iter().zip(results) {
        // The caller may have turned to a new leader.
        let _ = reply.send(result);
    }
}

//! Requests between nodes: forwarded proposals, reads, cluster formation, payloads, backups and HTTP server calls.
//!
//! A request ends within its deadline, which grows for large requests, and gets at most one response. Large requests
//! and responses are sent in pieces. Callers handle retries.

pub mod encoding;
mod endpoint;
pub mod pieces;

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use cluster::system::Member;
use cluster::{Command, Outcome, SystemCommand, SystemOutcome};
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use transport::{
    Bus, BusError, BusMessage, ClusterId, Headers, ShardId, SubscribeOptions, Subscription,
};

use crate::errors::ProposeError;
use crate::limits::PIECE_BYTES;
use crate::types::{HoldRequest, NodeId, NodeInfo, Proposal, Reference};
pub use endpoint::{Buses, Endpoint, subscribe_with_retry};
use pieces::{Piece, Pieces, Reassembly};

/// The subject suffix of these requests.
const KIND: &str = "shard";

/// A request from one node to another.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Request {
    /// Propose to a shard that the other node leads.
    Propose {
        /// The shard.
        shard: ShardId,
        /// The commands, in order.
        commands: Vec<Command>,
    },
    /// Propose to the system group, which the other node leads.
    ProposeSystem(Vec<SystemCommand>),
    /// Return the number of entries that a linearisable read must have applied.
    ReadIndex(ShardId),
    /// Make the sender a member.
    Join {
        /// The sender.
        member: Member,
        /// The cluster that it wants to join.
        cluster: ClusterId,
    },
    /// Agree to join the proposed new cluster, and no other.
    Promise(Proposal),
    /// A call to the server's `CallHandler`.
    Call(Bytes),
    /// A step of a backup, from its coordinator.
    Hold(HoldRequest),
    /// Check whether the node has a payload.
    HasPayload(Reference),
    /// Store a payload.
    PutPayload {
        /// Its hash and length.
        reference: Reference,
        /// Its content.
        bytes: Bytes,
    },
    /// Return a payload.
    GetPayload(Reference),
    /// A piece of a large request.
    Piece(Piece),
    /// Return a piece of a large response.
    FetchPiece {
        /// The id of the response.
        transfer: u64,
        /// The offset of the piece.
        offset: u64,
    },
    /// Identify the process that runs under this node id.
    Identify,
    /// Several [`Request::Propose`] at once. Requires semantics version 4.
    ProposeMany(Vec<(ShardId, Vec<Command>)>),
    /// Report on the requested compaction of the state files.
    Compaction {
        /// Whether to start one first.
        start: bool,
    },
}

/// The response to a `Request`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Response {
    /// A shard's outcomes, one for each command.
    Outcomes(Vec<Outcome>),
    /// The system group's outcomes, one for each command.
    SystemOutcomes(Vec<SystemOutcome>),
    /// The read index, as a number of entries.
    ReadIndex(u64),
    /// The sender is a member.
    Joined,
    /// The node has agreed to join the proposed cluster.
    Promised,
    /// The node has already agreed to join a cluster proposed by the given node.
    PromisedElsewhere(NodeId),
    /// The node is already a member of this cluster.
    Member(ClusterId),
    /// The response of the server's `CallHandler`.
    CallResult(Bytes),
    /// The request failed.
    Failed(ProposeError),
    /// A backup step succeeded. Contains the data of a read.
    Held(Bytes),
    /// Whether the node has the payload on its disk.
    HasPayload(bool),
    /// The payload, if the node has it.
    Payload(Option<Bytes>),
    /// The piece was accepted.
    Part,
    /// The response is too large for a message and must be fetched in pieces.
    Large {
        /// The id of the response.
        transfer: u64,
        /// Its size.
        length: u64,
    },
    /// A piece of a large response.
    Piece(Bytes),
    /// The name and address of the responding process.
    Identity(NodeInfo),
    /// The result of each proposal of a [`Request::ProposeMany`].
    ManyOutcomes(Vec<Result<Vec<Outcome>, ProposeError>>),
    /// The state of the requested compaction.
    Compaction(cluster::store::Compaction),
}

/// A handler for requests from other nodes.
pub trait RpcHandler: Send + Sync + 'static {
    /// Handles one request.
    fn handle(self: Arc<Self>, request: Request) -> BoxFuture<'static, Response>;
}

/// The server's handler for calls from other nodes.
pub trait CallHandler: Send + Sync + 'static {
    /// Handles one call. The future must complete; the caller has its own deadline.
    fn handle(&self, body: Bytes) -> BoxFuture<'static, Bytes>;
}

/// The task that receives requests, which is aborted on drop.
pub struct RpcServer {
    task: JoinHandle<()>,
}

impl RpcServer {
    /// Aborts the task and waits until it has released its resources.
    pub async fn stop(mut self) {
        self.task.abort();
        // The expected result is a cancellation error.
        let _ = (&mut self.task).await;
    }
}

impl Drop for RpcServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Starts handling requests to this node.
pub async fn serve(
    endpoint: &Endpoint,
    requests: Arc<dyn RpcHandler>,
) -> Result<RpcServer, BusError> {
    let local = transport::NodeId(endpoint.local);
    let pattern = endpoint.subjects.node(local, KIND).pattern();
    let bus = Arc::clone(&endpoint.buses.traffic);
    let subscription = subscribe_with_retry(&*bus, pattern, SubscribeOptions::default()).await?;
    let receiver = Receiver {
        local: endpoint.local,
        bus,
        requests,
        pieces: Pieces::default(),
    };
    let task = tokio::spawn(receive(Arc::new(receiver), subscription));
    Ok(RpcServer { task })
}

struct Receiver {
    local: NodeId,
    bus: Arc<dyn Bus>,
    requests: Arc<dyn RpcHandler>,
    pieces: Pieces,
}

async fn receive(receiver: Arc<Receiver>, mut subscription: Subscription) {
    while let Some(message) = subscription.receive().await {
        let receiver = Arc::clone(&receiver);
        drop(tokio::spawn(async move { receiver.handle(message).await }));
    }
}

impl Receiver {
    async fn handle(&self, message: BusMessage) {
        let response = self.respond(&message.payload).await;
        let mut payload = encoding::encode(&response);
        if payload.len() > PIECE_BYTES && !matches!(response, Response::Piece(_)) {
            let length = payload.len() as u64;
            payload = encoding::encode(&match self.pieces.offer(self.local, &payload) {
                Some(transfer) => Response::Large { transfer, length },
                None => Response::Failed(ProposeError::Unknown {
                    reason: "too many large responses are waiting to be fetched".to_owned(),
                }),
            });
        }
        let sent = self.bus.respond(&message, Headers::default(), payload);
        if let Err(error) = sent.await {
            tracing::debug!(%error, "failed to send a response to another node");
        }
    }

    async fn respond(&self, payload: &[u8]) -> Response {
        match encoding::decode(payload) {
            Ok(Request::Piece(piece)) => match self.pieces.accept(&piece) {
                Reassembly::Part => Response::Part,
                Reassembly::Whole(request) => match encoding::decode(&request) {
                    Ok(request) => Arc::clone(&self.requests).handle(request).await,
                    Err(error) => unavailable(error.to_string()),
                },
                Reassembly::Lost => {
                    unavailable("the node cannot buffer a large request right now".to_owned())
                }
            },
            Ok(Request::FetchPiece { transfer, offset }) => {
                match self.pieces.fetch(self.local, transfer, offset) {
                    Some(bytes) => Response::Piece(bytes),
                    None => unavailable("the response has expired".to_owned()),
                }
            }
            Ok(request) => Arc::clone(&self.requests).handle(request).await,
            Err(error) => unavailable(error.to_string()),
        }
    }
}

fn unavailable(reason: String) -> Response {
    Response::Failed(ProposeError::Unavailable { reason })
}

/// Sends a request to another node and waits for its response.
///
/// # Errors
/// `Unknown` if the request may have been executed, otherwise `Unavailable` or `TooLarge`.
pub async fn call(
    endpoint: &Endpoint,
    node: NodeId,
    request: &Request,
    deadline: Duration,
) -> Result<Response, ProposeError> {
    let payload = encoding::encode(request);
    let response = if payload.len() <= PIECE_BYTES {
        exchange(endpoint, node, payload, deadline).await?
    } else {
        call_in_pieces(endpoint, node, &payload, deadline).await?
    };
    match response {
        Response::Large { transfer, length } => {
            fetch(endpoint, node, (transfer, length), deadline).await
        }
        response => Ok(response),
    }
}

/// Sends one message and decodes the response.
async fn exchange(
    endpoint: &Endpoint,
    node: NodeId,
    payload: Bytes,
    deadline: Duration,
) -> Result<Response, ProposeError> {
    let subject = endpoint.subjects.node(transport::NodeId(node), KIND);
    let bus = &endpoint.buses.traffic;
    let result = bus
        .request(subject, Headers::default(), payload, deadline)
        .await;
    let reply = result.map_err(|error| bus_error(node, &error))?;
    encoding::decode(&reply.payload).map_err(|error| ProposeError::Unknown {
        reason: format!("cannot decode the response of node {node:016x}: {error}"),
    })
}

/// Sends a large request in pieces. Only the last piece can have an effect, so earlier failures are reported as
/// `Unavailable`.
async fn call_in_pieces(
    endpoint: &Endpoint,
    node: NodeId,
    request: &Bytes,
    deadline: Duration,
) -> Result<Response, ProposeError> {
    let not_executed = |why: String| ProposeError::Unavailable { reason: why };
    for piece in pieces::split(endpoint.local, request) {
        let is_last = piece.offset as usize + piece.bytes.len() == request.len();
        let payload = encoding::encode(&Request::Piece(piece));
        if is_last {
            let deadline = deadline + pieces::extra_time(request.len());
            return exchange(endpoint, node, payload, deadline).await;
        }
        match exchange(endpoint, node, payload, deadline).await {
            Ok(Response::Part) => {}
            Ok(Response::Failed(error)) => return Err(error),
            Ok(other) => {
                return Err(not_executed(format!(
                    "unexpected response from node {node:016x}: {other:?}"
                )));
            }
            Err(error) => return Err(not_executed(error.to_string())),
        }
    }
    Err(not_executed("the request is empty".to_owned()))
}

async fn fetch(
    endpoint: &Endpoint,
    node: NodeId,
    (transfer, length): (u64, u64),
    deadline: Duration,
) -> Result<Response, ProposeError> {
    let lost = |why: String| ProposeError::Unknown {
        reason: format!("the response of node {node:016x} arrived incomplete: {why}"),
    };
    let mut whole = BytesMut::new();
    while (whole.len() as u64) < length {
        let offset = whole.len() as u64;
        let request = encoding::encode(&Request::FetchPiece { transfer, offset });
        match exchange(endpoint, node, request, deadline).await {
            Ok(Response::Piece(bytes)) if !bytes.is_empty() => whole.extend_from_slice(&bytes),
            Ok(other) => return Err(lost(format!("{other:?}"))),
            Err(error) => return Err(lost(error.to_string())),
        }
    }
    encoding::decode(&whole).map_err(|error| lost(error.to_string()))
}

fn bus_error(node: NodeId, error: &BusError) -> ProposeError {
    match error {
        BusError::TooLarge { bytes, max } => ProposeError::TooLarge {
            bytes: *bytes,
            bytes_max: *max,
        },
        error if error.is_unsent() => ProposeError::Unavailable {
            reason: format!("node {node:016x} cannot be reached: {error}"),
        },
        error => ProposeError::Unknown {
            reason: format!("node {node:016x} did not respond: {error}"),
        },
    }
}

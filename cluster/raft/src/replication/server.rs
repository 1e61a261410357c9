//! Receives raft requests from the bus and dispatches them to the groups.
//!
//! A sender's requests reach openraft in arrival order, without waiting for each other's responses.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, VoteResponse};
use tokio::task::JoinHandle;
use transport::{BusError, BusMessage, Headers, RaftChannel, SubscribeOptions, Subscription};

use super::eager::{PendingFuture, poll_once};
use super::messages::{
    ReplicaAddress, Request, Response, WireChunk, WireVoteRequest, WireVoteResponse,
};
use super::repairs::{Confirmation, FORKED};
use super::{Member, Network};
use crate::rpc::{encoding, subscribe_with_retry};
use crate::state_machine::host::{Host, Raft};
use crate::types::{Config, LogId, Reference};

/// The maximum number of messages taken from a subscription at a time.
const BATCH: usize = 256;

/// The receiving tasks, which are aborted on drop.
pub struct Server {
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for Server {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Starts receiving raft requests for this node.
pub async fn serve(network: &Arc<Network>) -> Result<Server, BusError> {
    let mut tasks = Vec::new();
    let channels = [
        RaftChannel::Vote,
        RaftChannel::Append,
        RaftChannel::Snapshot,
    ];
    for channel in channels {
        let local = transport::NodeId(network.endpoint.local);
        let pattern = network.endpoint.subjects.raft(local, channel).pattern();
        let bus = network.bus(channel);
        let subscription =
            subscribe_with_retry(&**bus, pattern, SubscribeOptions::default()).await?;
        tasks.push(tokio::spawn(receive(
            Arc::clone(network),
            channel,
            subscription,
        )));
    }
    Ok(Server { tasks })
}

async fn receive(network: Arc<Network>, channel: RaftChannel, mut subscription: Subscription) {
    let mut batch = Vec::new();
    while subscription.receive_many(&mut batch, BATCH).await > 0 {
        for message in batch.drain(..) {
            dispatch(&network, channel, message).await;
        }
    }
}

/// Starts the requests of a message in order, and spawns a task to wait for their responses.
async fn dispatch(network: &Arc<Network>, channel: RaftChannel, message: BusMessage) {
    let requests: Vec<(ReplicaAddress, Request)> = match encoding::decode(&message.payload) {
        Ok(requests) => requests,
        Err(error) => {
            tracing::warn!(subject = %message.subject, %error, "failed to decode a raft request");
            return;
        }
    };
    let mut started = Vec::with_capacity(requests.len());
    for (group, request) in requests {
        started.push(Started::new(network, channel, group, request).await);
    }
    let all_done = started.iter().all(|one| matches!(one, Started::Done(_)));
    let responding = respond(Arc::clone(network), channel, message, started);
    if all_done {
        responding.await;
    } else {
        tokio::spawn(responding);
    }
}

async fn respond(
    network: Arc<Network>,
    channel: RaftChannel,
    message: BusMessage,
    started: Vec<Started>,
) {
    let mut responses = Vec::with_capacity(started.len());
    for one in started {
        responses.push(one.finish().await);
    }
    let payload = encoding::encode(&responses);
    let bus = network.bus(channel);
    if let Err(error) = bus.respond(&message, Headers::default(), payload).await {
        tracing::debug!(%error, "failed to send a raft response");
    }
}

/// A request that is queued in openraft or already complete.
enum Started {
    Done(Response),
    Waiting(PendingFuture<Response>),
}

impl Started {
    /// Queues the request in openraft before returning, so that requests keep their order.
    async fn new(
        network: &Arc<Network>,
        channel: RaftChannel,
        group: ReplicaAddress,
        request: Request,
    ) -> Self {
        let Some(member) = network.member(group) else {
            return Self::Done(Response::NoGroup);
        };
        match poll_once(handle(Arc::clone(network), channel, group, member, request)).await {
            Ok(response) => Self::Done(response),
            Err(waiting) => Self::Waiting(waiting),
        }
    }

    async fn finish(self) -> Response {
        match self {
            Self::Done(response) => response,
            Self::Waiting(future) => future.await,
        }
    }
}

async fn handle(
    network: Arc<Network>,
    channel: RaftChannel,
    group: ReplicaAddress,
    member: Member,
    request: Request,
) -> Response {
    let Member { raft, host, .. } = &member;
    if network.repairs.has_forked(group) {
        return Response::Failed(FORKED.to_owned());
    }
    match request {
        Request::Append(append) => {
            member.renew_lease(append.vote());
            match append.into_request() {
                Ok(request) => {
                    append_entries(&network, (channel, group), raft, host, request).await
                }
                Err(error) => Response::Failed(error.to_string()),
            }
        }
        Request::Vote(request) => vote(&network, (group, &member), request, false).await,
        Request::PreVote(request) => vote(&network, (group, &member), request, true).await,
        Request::Transfer(_) if network.repairs.is_running(group) => {
            Response::Transfer(Err("the replica is being rebuilt".to_owned()))
        }
        Request::Transfer(transfer) => {
            member.lease.release(transfer.vote());
            match raft.handle_transfer_leader(transfer.into_request()).await {
                Ok(result) => Response::Transfer(result.map_err(|error| error.to_string())),
                Err(error) => Response::Failed(error.to_string()),
            }
        }
        Request::Chunk(chunk) => receive_chunk(&network, (group, &member), chunk).await,
        Request::ListChunks(after) => {
            Response::Chunks(super::snapshots::list(&network, group, &after))
        }
        Request::InstallResult(transfer) => {
            super::snapshots::install_result(&network, group, transfer)
        }
        Request::ReusedChunk(chunk, reused) => {
            super::snapshots::receive(&network, group, &member.raft, (chunk, Some(reused))).await
        }
        Request::Piece(piece) => match network.accept_piece(&piece) {
            Ok((whole, Request::Chunk(chunk))) if whole == group => {
                receive_chunk(&network, (group, &member), chunk).await
            }
            Ok(_) => Response::Failed("only snapshot chunks may be sent in pieces".to_owned()),
            Err(response) => response,
        },
    }
}

async fn receive_chunk(
    network: &Arc<Network>,
    (group, member): (ReplicaAddress, &Member),
    chunk: WireChunk,
) -> Response {
    // The leader counts an installed snapshot as an acknowledgement. Only the last chunk reaches openraft.
    if chunk.is_last {
        member.renew_lease(chunk.vote.into());
        // A snapshot from a later term does not show whether it includes the tail.
        let end: Option<LogId> = chunk.last.map(Into::into);
        let is_later = |last: LogId| end.is_some_and(|it| it.leader_id > last.leader_id);
        let applied = member.host.last_applied();
        network.repairs.check_tail(group.group(), applied, is_later);
    }
    super::snapshots::receive(network, group, &member.raft, (chunk, None)).await
}

async fn vote(
    network: &Network,
    (group, member): (ReplicaAddress, &Member),
    request: WireVoteRequest,
    is_pre_vote: bool,
) -> Response {
    let (raft, respects_leases) = (&member.raft, !request.is_transfer());
    let candidate = request.vote().leader_id.node_id;
    let is_bound = || {
        respects_leases && network.is_bound(member)
            || is_pre_vote && member.campaign.backs_rival_of(candidate)
    };
    if is_bound()
        || (respects_leases && member.holds_lease())
        || !network.flush_marks.has_compared(candidate.node())
        || !network.repairs.allows_vote(group, request.last())
    {
        return reject_vote(raft);
    }
    let response = if is_pre_vote {
        raft.pre_vote(request.into_request()).await
    } else {
        let Some(mut ballot) = member.campaign.cast(request.vote()) else {
            return reject_vote(raft);
        };
        let response = raft.vote(request.into_request()).await;
        ballot.is_granted = response.as_ref().is_ok_and(|it| it.vote_granted);
        if ballot.is_granted {
            network.repairs.note_vote(group.group());
        }
        response
    };
    match response {
        // An append or another candidate may have overtaken the request.
        Ok(_) if is_bound() => reject_vote(raft),
        Ok(response) => Response::Vote(WireVoteResponse::new(&response)),
        Err(error) => Response::Failed(error.to_string()),
    }
}

/// Rejects a vote request on behalf of a replica that may not vote yet.
fn reject_vote(raft: &Raft) -> Response {
    let vote = raft.server_metrics().borrow_watched().vote;
    let refused = VoteResponse::<Config>::new(vote, None, false);
    Response::Vote(WireVoteResponse::new(&refused))
}

/// Appends entries. If one of their payloads is missing, the append fails and the sender retries, so the log never
/// refers to a payload that this node did not have.
async fn append_entries(
    network: &Network,
    (channel, replica): (RaftChannel, ReplicaAddress),
    raft: &Raft,
    host: &Host,
    request: AppendEntriesRequest<Config>,
) -> Response {
    // Raft assumes that this cannot happen, and would skip those entries. A majority with a restored disk can cause it.
    let applied = host.last_applied();
    let offered = request.entries.iter().map(|entry| entry.log_id);
    let offered = offered.chain(request.prev_log_id);
    let is_replaced = |last: LogId| {
        let replaces = |id: LogId| id.index() <= last.index() && id > last;
        offered.clone().any(replaces)
    };
    let repairs = &network.repairs;
    if applied.is_some_and(is_replaced) {
        repairs.note_fork(replica);
        return Response::Failed(FORKED.to_owned());
    }
    repairs.check_tail(replica.group(), applied, is_replaced);
    let references = request.entries.iter().filter_map(Reference::of_entry);
    let Some(_claims) = network.payloads.store.claim(references) else {
        return Response::Failed(
            "E-payload-missing: an entry arrived without its payload".to_owned(),
        );
    };
    let (previous, committed) = (request.prev_log_id, request.leader_commit);
    let leader = request.vote.leader_id;
    let last = request.entries.last().map(|entry| entry.log_id);
    let response = match raft.append_entries(request).await {
        Ok(result) => Response::appended(&result, host.is_watched()),
        Err(error) => return Response::Failed(error.to_string()),
    };
    match response {
        // Appends on the vote channel are heartbeats, which refer to the last entry that this replica acknowledged, so
        // a conflict means that it lost entries. Record that before responding, because the leader then forgets the
        // position.
        Response::Conflict if channel == RaftChannel::Vote => {
            if let Err(error) = repairs.begin_after_reversion(replica, previous, committed) {
                return Response::Failed(error.to_string());
            }
        }
        Response::Appended | Response::AppendedAwaited => {
            let flushed = last.or(previous);
            // With an entry of this leader, the replica has every entry that earlier leaders committed.
            if flushed.is_some_and(|it| it.leader_id == leader) {
                let confirmation = Confirmation {
                    through: flushed,
                    may_have_lost: false,
                };
                repairs.confirm(replica, flushed, confirmation);
            }
            repairs.advance(replica, flushed);
        }
        _ => {}
    }
    response
}

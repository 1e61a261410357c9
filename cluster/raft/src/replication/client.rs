//! Implements openraft's network client, one per group, peer and purpose. Appends are pipelined, and their responses
//! are returned in request order.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendError,
    StreamAppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
use transport::RaftChannel;

use super::batching::Batcher;
use super::commit_notices::{self, Awaited};
use super::failures::{call_error, network_error, refused};
use super::messages::{
    ReplicaAddress, Request, Response, WireAppend, WireTransfer, WireVoteRequest,
};
use super::release::without_unrequested_vote;
use super::repairs::LOG_REVERTED;
use super::{CallError, Network, snapshots};
use crate::errors::group_name;
use crate::state_machine::host::{Snapshot, SnapshotData};
use crate::types::{Config, LogId, NodeInfo, Reference, ReplicaId, SYSTEM, Vote, units};

/// The client factory of one group.
pub struct Clients {
    network: Arc<Network>,
    group: ReplicaAddress,
    awaited: Awaited,
    acknowledged: BTreeMap<ReplicaId, Acknowledged>,
}

/// The kind of traffic that a client carries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Log,
    Heartbeat,
}

/// The client for one group and peer.
pub struct Client {
    network: Arc<Network>,
    /// The local replica.
    group: ReplicaAddress,
    /// The remote replica.
    peer: ReplicaId,
    purpose: Purpose,
    awaited: Awaited,
    acknowledged: Acknowledged,
}

impl Clients {
    /// Creates the factory for `group`. `awaited` tracks the entries that other nodes are waiting for.
    #[must_use]
    pub(crate) fn new(network: Arc<Network>, group: ReplicaAddress, awaited: Awaited) -> Self {
        Self {
            network,
            group,
            awaited,
            acknowledged: BTreeMap::new(),
        }
    }

    fn client(&mut self, peer: ReplicaId, purpose: Purpose) -> Client {
        Client {
            acknowledged: Acknowledged::of(peer, &mut self.acknowledged),
            network: Arc::clone(&self.network),
            group: self.group,
            peer,
            purpose,
            awaited: self.awaited.clone(),
        }
    }
}

impl RaftNetworkFactory<Config> for Clients {
    type Network = Client;

    async fn new_client(&mut self, peer: ReplicaId, _node: &NodeInfo) -> Client {
        self.client(peer, Purpose::Log)
    }

    async fn new_heartbeat_client(&mut self, peer: ReplicaId, _node: &NodeInfo) -> Client {
        self.client(peer, Purpose::Heartbeat)
    }
}

/// The parts of a `Client` that an append needs, owned so that several appends can be in flight.
#[derive(Clone)]
struct Appender {
    network: Arc<Network>,
    group: ReplicaAddress,
    peer: ReplicaId,
    purpose: Purpose,
    batcher: Batcher,
    awaited: Awaited,
}

impl Appender {
    /// Ensures that the peer has the entries' external payloads. A failure fails the append, so that openraft resends
    /// these entries.
    async fn prepare(
        &self,
        request: AppendEntriesRequest<Config>,
    ) -> Result<AppendEntriesRequest<Config>, RPCError<Config>> {
        for reference in request.entries.iter().filter_map(Reference::of_entry) {
            let nodes = self.network.nodes(self.group);
            let ensured = self
                .network
                .payloads
                .ensure(self.peer.node(), &nodes, reference)
                .await;
            ensured.map_err(|error| {
                RPCError::Unreachable(Unreachable::from_string(error.to_string()))
            })?;
        }
        Ok(request)
    }

    async fn append(
        self,
        request: AppendEntriesRequest<Config>,
    ) -> Result<StreamAppendResult<Config>, RPCError<Config>> {
        if !self.network.has_quorum_contact(self.group, None) {
            return Err(self.suspend(request.vote));
        }
        let (vote, previous) = (request.vote, request.prev_log_id);
        let last = request
            .entries
            .last()
            .map(|entry| entry.log_id)
            .or(previous);
        let append = Request::Append(WireAppend::new(request));
        let address = self.group.numbered(self.peer.number());
        let response = self.batcher.call(address, append).await;
        let response = response.map_err(|error| self.error(error, RPCTypes::AppendEntries))?;
        Ok(match self.read(response, previous, last)? {
            Err(StreamAppendError::HigherVote(higher)) => Err(StreamAppendError::HigherVote(
                without_unrequested_vote(vote, higher, self.peer),
            )),
            other => other,
        })
    }

    /// Fails an append while no quorum is responding. The leader sends only probes, because heartbeats or entries would
    /// keep the followers that it still reaches from electing a new leader. After a while it steps down and notifies
    /// them, so that they need not wait for its lease.
    fn suspend(&self, vote: Vote) -> RPCError<Config> {
        self.network.probe(self.peer.node());
        if self.purpose == Purpose::Heartbeat {
            self.network.release(self.group, self.peer, vote);
        }
        RPCError::Unreachable(Unreachable::from_string(
            "the leader has lost contact with its quorum",
        ))
    }

    fn read(
        &self,
        response: Response,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Result<StreamAppendResult<Config>, RPCError<Config>> {
        if response == Response::AppendedAwaited {
            self.awaited.raise(units(last));
        }
        if response == Response::Conflict && self.purpose == Purpose::Heartbeat {
            tracing::warn!(
                code = LOG_REVERTED,
                group = group_name(self.group.group()),
                node = self.peer.node(),
                index = previous.map(|id| id.index()),
                "a replica no longer has entries that it acknowledged; resending them"
            );
            self.network.payloads.invalidate(self.peer.node());
        }
        match response {
            Response::NoGroup | Response::Failed(_) => {
                self.network.payloads.invalidate(self.peer.node());
                Err(refused(&response))
            }
            other => match other.into_append_result(previous, last) {
                Some(result) => Ok(result),
                None => Err(network_error("unexpected response to an append")),
            },
        }
    }

    fn error(&self, error: CallError, action: RPCTypes) -> RPCError<Config> {
        call_error(error, action, self.network.endpoint.local, self.peer.node())
    }
}

/// The last entry that a peer acknowledged, with the leader's vote. All of a group's clients for that peer share it.
#[derive(Clone, Default)]
struct Acknowledged(Arc<Mutex<(Option<Vote>, Option<LogId>)>>);

impl Acknowledged {
    /// Returns the record that the clients of `peer` share. Peers without a client are forgotten, because under
    /// semantics version 1 a removed replica can return with the same id and an empty log.
    fn of(peer: ReplicaId, all: &mut BTreeMap<ReplicaId, Self>) -> Self {
        all.retain(|_, known| Arc::strong_count(&known.0) > 1);
        all.entry(peer).or_default().clone()
    }

    /// Filters a response to the leader of `vote` before openraft sees it.
    ///
    /// A conflict about an acknowledged entry makes openraft reset the peer's progress and resend the log. For a
    /// pipelined append such a conflict proves nothing, because the append may have overtaken its predecessor, so it is
    /// retried. A heartbeat is sent after the acknowledgement that it refers to, so its conflict proves the loss.
    fn check(
        &self,
        (vote, purpose): (Vote, Purpose),
        response: Result<StreamAppendResult<Config>, RPCError<Config>>,
    ) -> Result<StreamAppendResult<Config>, RPCError<Config>> {
        let mut known = self.0.lock();
        if known.0 != Some(vote) {
            *known = (Some(vote), None);
        }
        match response {
            Ok(Err(StreamAppendError::Conflict(_))) if purpose == Purpose::Heartbeat => {
                known.1 = None;
                response
            }
            Ok(Err(StreamAppendError::Conflict(previous))) if Some(previous) <= known.1 => {
                Err(network_error("an append overtook its predecessor"))
            }
            Ok(Ok(last)) => {
                known.1 = last.max(known.1);
                Ok(Ok(last))
            }
            other => other,
        }
    }
}

impl Client {
    fn appender(&self) -> Appender {
        let channel = match self.purpose {
            Purpose::Heartbeat => RaftChannel::Vote,
            Purpose::Log => RaftChannel::Append,
        };
        Appender {
            network: Arc::clone(&self.network),
            group: self.group,
            peer: self.peer,
            purpose: self.purpose,
            batcher: self.network.batcher(self.peer.node(), channel),
            awaited: self.awaited.clone(),
        }
    }

    async fn control(
        &self,
        request: Request,
        deadline: Duration,
    ) -> Result<Response, RPCError<Config>> {
        let target = self.peer.node();
        let requests = [(self.group.numbered(self.peer.number()), request)];
        let result = self
            .network
            .call(target, RaftChannel::Vote, &requests, deadline)
            .await;
        let responses = result.map_err(|error| {
            call_error(error, RPCTypes::Vote, self.network.endpoint.local, target)
        })?;
        match responses.into_iter().next() {
            Some(response @ (Response::NoGroup | Response::Failed(_))) => Err(refused(&response)),
            Some(response) => Ok(response),
            None => Err(network_error("empty response")),
        }
    }

    async fn request_vote(
        &self,
        own: Vote,
        request: Request,
        option: &RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        // A candidate counts its own vote, so its lease binds it like any other voter.
        let is_transfer = matches!(&request, Request::Vote(vote) if vote.is_transfer());
        let member = self.network.member(self.group);
        if !is_transfer && member.is_some_and(|member| self.network.is_bound(&member)) {
            return Err(network_error("the leader's lease has not expired"));
        }
        if !self.network.flush_marks.has_compared(self.peer.node())
            || self.network.repairs.is_running(self.group)
        {
            return Err(network_error("this replica may have lost entries"));
        }
        match self.control(request, option.soft_ttl()).await? {
            Response::Vote(response) => {
                let mut response: VoteResponse<Config> = response.into_response();
                if !response.vote_granted {
                    response.vote = without_unrequested_vote(own, response.vote, self.peer);
                }
                Ok(response)
            }
            _ => Err(network_error("unexpected response to a vote request")),
        }
    }
}

impl RaftNetworkV2<Config> for Client {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Config>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<Config>, RPCError<Config>> {
        let appender = self.appender();
        let request = appender.prepare(request).await?;
        let result = appender.append(request).await?;
        Ok(result.into())
    }

    /// Pipelines appends without waiting for earlier responses.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<
            BoxStream<'s, Result<StreamAppendResult<Config>, RPCError<Config>>>,
            RPCError<Config>,
        >,
    >
    where
        S: Stream<Item = AppendEntriesRequest<Config>> + OptionalSend + Unpin + 'static,
    {
        let appender = self.appender();
        let in_flight = self.network.timing.appends_in_flight;
        let preparing = appender.clone();
        // Every node waits for changes to the system state, so the system group never delays its commit index.
        let linger = if self.group.group() == SYSTEM {
            Duration::ZERO
        } else {
            self.network.timing.commit_linger
        };
        let coalesced = commit_notices::coalesce(input, &self.awaited, linger);
        let prepared = coalesced.then(move |request| {
            let appender = preparing.clone();
            async move { appender.prepare(request).await }
        });
        let responses = prepared
            .map(move |request| {
                let appender = appender.clone();
                async move {
                    let request = request?;
                    Ok((request.vote, appender.append(request).await))
                }
            })
            .buffered(in_flight);
        let (acknowledged, purpose) = (self.acknowledged.clone(), self.purpose);
        let responses = responses.map(move |response: Result<_, RPCError<Config>>| {
            let (vote, response) = response?;
            acknowledged.check((vote, purpose), response)
        });
        let responses: BoxStream<'s, _> = Box::pin(responses);
        Box::pin(std::future::ready(Ok(responses)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Config>,
        option: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        let own = request.vote;
        let request = Request::Vote(WireVoteRequest::new(&request));
        self.request_vote(own, request, &option).await
    }

    /// Reports a pre-vote as granted only once the peer has also flushed its real vote; see [`super::campaign`].
    async fn pre_vote(
        &mut self,
        request: VoteRequest<Config>,
        option: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        // A pre-vote request carries the next term, so the sender's actual term is one lower.
        let next = request.vote.leader_id;
        let own = Vote::new(next.term.saturating_sub(1), next.node_id);
        let wire = WireVoteRequest::new(&request);
        let response = self
            .request_vote(own, Request::PreVote(wire.clone()), &option)
            .await?;
        let Some(member) = self
            .network
            .member(self.group)
            .filter(|_| response.vote_granted)
        else {
            return Ok(response);
        };
        let membership = Arc::clone(
            &member
                .raft
                .server_metrics()
                .borrow_watched()
                .membership_config,
        );
        let voters = membership.membership().get_joint_config();
        member
            .campaign
            .await_majority(self.peer, request.vote, voters)
            .await;
        if !member.campaign.stand(request.vote) {
            return Err(network_error("this replica votes for another candidate"));
        }
        self.request_vote(own, Request::Vote(wire), &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Config>, StreamingError<Config>> {
        let address = self.group.numbered(self.peer.number());
        let target = self.peer.node();
        let send = snapshots::send(&self.network, address, target, vote, snapshot);
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = send => Ok(SnapshotResponse::new(without_unrequested_vote(vote, sent?, self.peer))),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Config>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Config>, RPCError<Config>> {
        let request = Request::Transfer(WireTransfer::new(&request));
        match self.control(request, option.soft_ttl()).await? {
            Response::Transfer(Ok(())) => Ok(Ok(())),
            Response::Transfer(Err(reason)) => Err(network_error(&reason)),
            _ => Err(network_error(
                "unexpected response to a leadership transfer",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    #[test]
    fn only_a_heartbeat_proves_that_a_peer_lost_acknowledged_entries() {
        let leader = LeaderId {
            term: 1,
            node_id: 1.into(),
        };
        let id = |index| LogId::new(leader, index);
        let vote = |term| (Vote::new_committed(term, 1.into()), Purpose::Log);
        let (acknowledged, conflict) = (Acknowledged::default(), |index| {
            Ok(Err(StreamAppendError::Conflict(id(index))))
        });
        let is_conflict = |response| matches!(response, Ok(Err(StreamAppendError::Conflict(_))));
        assert!(is_conflict(acknowledged.check(vote(1), conflict(3))));
        assert!(acknowledged.check(vote(1), Ok(Ok(Some(id(3))))).is_ok());
        let other = acknowledged.clone();
        assert!(other.check(vote(1), conflict(3)).is_err());
        assert!(is_conflict(other.check(vote(1), conflict(4))));
        let heartbeat = (vote(1).0, Purpose::Heartbeat);
        assert!(is_conflict(other.check(heartbeat, conflict(3))));
        assert!(is_conflict(acknowledged.check(vote(1), conflict(2))));
        assert!(acknowledged.check(vote(1), Ok(Ok(Some(id(3))))).is_ok());
        // In a later term, another leader may have replaced the acknowledged entries.
        assert!(is_conflict(acknowledged.check(vote(3), conflict(3))));
    }

    #[test]
    fn a_removed_peer_can_return_with_an_empty_log() {
        let vote = Vote::new_committed(1, 1.into());
        let (last, log) = (LogId::new(vote.leader_id, 3), (vote, Purpose::Log));
        let mut all = BTreeMap::new();
        let mut client = || Acknowledged::of(2.into(), &mut all);
        let conflict = || Ok(Err(StreamAppendError::Conflict(last)));
        let first = client();
        assert!(first.check(log, Ok(Ok(Some(last)))).is_ok());
        assert!(client().check(log, conflict()).is_err());
        drop(first);
        assert!(client().check(log, conflict()).is_ok());
    }
}

//! Handles RPC requests from other nodes. Every request gets a response, and only a leader accepts proposals.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster::store::{Compaction, StoreProvider};
use cluster::{SystemCommand, SystemOutcome};
use futures::future::{BoxFuture, FutureExt, join_all};
use transport::ClusterId;

use crate::backup::Holds;
use crate::errors::ProposeError;
use crate::log::Log;
use crate::membership::discovery;
use crate::payloads::Payloads;
use crate::records::identity::IdentityStore;
use crate::routing::Router;
use crate::rpc::{CallHandler, Request, Response, RpcHandler};
use crate::types::NodeInfo;

/// How long a requested compaction waits for the node's replicas to apply what is committed.
pub(super) const CATCH_UP: Duration = Duration::from_secs(10);

/// The dependencies of the request handler.
pub(crate) struct RequestHandler {
    pub(crate) router: Arc<Router>,
    pub(crate) identity_store: Arc<IdentityStore>,
    pub(crate) handler: Arc<OnceLock<Arc<dyn CallHandler>>>,
    pub(crate) holds: Arc<Holds>,
    pub(crate) payloads: Arc<Payloads>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    pub(crate) log: Log,
    pub(crate) info: NodeInfo,
}

/// Returns the state of the requested compaction, after starting one if `start` is set.
pub(super) async fn compaction(
    router: &Router,
    stores: &dyn StoreProvider,
    log: &Log,
    start: bool,
) -> Compaction {
    if !start {
        let mut state = stores.compaction();
        state.is_running |= log.is_wiping() && log.check_accepting().is_ok();
        return state;
    }
    // A replica that has not applied an erasure yet would keep the data.
    let groups = Vec::from_iter(router.states.borrow().groups.keys().copied());
    let caught_up = groups.into_iter().map(|shard| async move {
        while router.local(shard).is_some() && router.read(shard, true).await.is_err() {
            tokio::time::sleep(CATCH_UP / 50).await;
        }
        // A replica that is added later would get the data from the log.
        if let Some(local) = router.local(shard) {
            local.group.purge_applied().await;
        }
    });
    let is_behind = tokio::time::timeout(CATCH_UP, join_all(caught_up))
        .await
        .is_err();
    stores.start_compaction();
    // On a full disk, only the stores can free space. The log is then wiped by the next automatic wipe.
    let _ = log.start_wipe();
    let mut state = stores.compaction();
    if is_behind {
        (state.is_running, state.problem) = (
            false,
            Some("a replica has not caught up with its leader".to_owned()),
        );
    }
    state
}

impl RpcHandler for RequestHandler {
    fn handle(self: Arc<Self>, request: Request) -> BoxFuture<'static, Response> {
        async move { self.respond(request).await.unwrap_or_else(Response::Failed) }.boxed()
    }
}

impl RequestHandler {
    async fn respond(&self, request: Request) -> Result<Response, ProposeError> {
        match request {
            Request::Propose { shard, commands } => {
                let outcomes = self.router.propose(shard, commands).await?;
                Ok(Response::Outcomes(outcomes))
            }
            Request::ProposeMany(proposals) => {
                let propose = |(shard, commands)| self.router.propose(shard, commands);
                let results = join_all(proposals.into_iter().map(propose)).await;
                Ok(Response::ManyOutcomes(results))
            }
            Request::ProposeSystem(commands) => {
                let outcomes = self.router.propose_system(commands).await?;
                Ok(Response::SystemOutcomes(outcomes))
            }
            Request::ReadIndex(shard) => {
                let units = self.router.read_index(shard).await?;
                Ok(Response::ReadIndex(units))
            }
            Request::Join { member, cluster } => self.join(member, cluster).await,
            Request::Compaction { start } => Ok(Response::Compaction(
                compaction(&self.router, &*self.stores, &self.log, start).await,
            )),
            Request::Identify => Ok(Response::Identity(self.info.clone())),
            Request::Promise(proposal) => Ok(discovery::promise(&self.identity_store, &proposal)),
            Request::Call(call) => match self.handler.get() {
                Some(handler) => Ok(Response::CallResult(handler.handle(call).await)),
                None => Err(ProposeError::Unavailable {
                    reason: "the node is starting".to_owned(),
                }),
            },
            Request::Hold(request) => {
                let held = self.holds.handle(request).await;
                held.map(Response::Held)
                    .map_err(|error| ProposeError::Unavailable {
                        reason: error.to_string(),
                    })
            }
            request @ (Request::HasPayload(_)
            | Request::PutPayload { .. }
            | Request::GetPayload(_)) => self.payloads.handle(request).await,
            Request::Piece(_) | Request::FetchPiece { .. } => Err(ProposeError::Unavailable {
                reason: "received a piece instead of a complete request".to_owned(),
            }),
        }
    }

    async fn join(
        &self,
        member: cluster::system::Member,
        cluster: ClusterId,
    ) -> Result<Response, ProposeError> {
        match self.identity_store.cluster() {
            Some(own) if own != cluster => return Ok(Response::Member(own)),
            Some(_) => {}
            None => {
                return Err(ProposeError::Unavailable {
                    reason: "the node has no cluster yet".to_owned(),
                });
            }
        }
        let node = member.id;
        let deadline = Duration::from_millis(self.router.limits.request_ms);
        let outcomes = self
            .router
            .submit_system(vec![SystemCommand::Join(member)], deadline)
            .await?;
        match outcomes.first() {
            Some(SystemOutcome::Done { .. }) => {
                tracing::info!(%node, "node joined");
                Ok(Response::Joined)
            }
            Some(SystemOutcome::Rejected(refusal)) => Err(ProposeError::Unavailable {
                reason: format!("{}: {}", refusal.code, refusal.message),
            }),
            None => Err(ProposeError::Unknown {
                reason: "the join produced no outcome".to_owned(),
            }),
        }
    }
}

//! Copies payloads (commands too large for the log) between nodes: to a quorum before their entry is proposed, to a
//! follower before it receives the entry, and from any node if the local copy is missing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::Instant;

use super::{Claim, PayloadError, PayloadStore};
use crate::errors::ProposeError;
use crate::limits::PAYLOAD_MISSING_MS;
use crate::ports::blocking;
use crate::rpc::{self, Endpoint, Request, Response, pieces};
use crate::types::{NodeId, Reference};

/// The base timeout of a payload request. Large requests get more time.
const REQUEST_DEADLINE: Duration = Duration::from_millis(500);
/// The minimum and maximum backoff between attempts.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Access to the payloads of this node and of others.
pub struct Payloads {
    pub(crate) store: Arc<PayloadStore>,
    /// The connection to other nodes.
    pub(crate) endpoint: Arc<Endpoint>,
}

impl Payloads {
    /// Stores a payload locally and on a quorum of `voters`. The result protects it from garbage collection.
    ///
    /// # Errors
    /// `Full` or `Unavailable`. No entry may refer to the payload then.
    pub(crate) async fn replicate(
        self: &Arc<Self>,
        voters: &BTreeSet<NodeId>,
        payload: Bytes,
        deadline: Duration,
    ) -> Result<Claim, ProposeError> {
        let end = Instant::now() + deadline + pieces::extra_time(payload.len());
        let late = || ProposeError::Unavailable {
            reason: "timed out replicating a large payload to a quorum".to_owned(),
        };
        let store = &self.store;
        let permit = tokio::time::timeout_at(end, store.replicating.acquire());
        let _permit = permit.await.map_err(|_| late())?;
        let reference = store_verified(store, payload.clone(), None).await?;
        // Protect the payload from garbage collection now, because its entry may be queued for a long time.
        let claim = store
            .claim(reference)
            .and_then(|claims| claims.into_iter().next());
        let claim = claim.ok_or_else(late)?;
        let reference = claim.reference();
        let needed = voters.len() / 2 + 1;
        let local = self.endpoint.local;
        let others = voters.iter().filter(|node| **node != local);
        // Spawned tasks continue after a quorum is reached, because the other voters will soon need the payload too.
        let mut sending: FuturesUnordered<_> = others
            .map(|node| {
                let sent = Arc::clone(self).push(*node, reference, payload.clone(), end);
                tokio::spawn(sent)
            })
            .collect();
        let mut stored = usize::from(voters.contains(&local));
        while stored < needed {
            match tokio::time::timeout_at(end, sending.next()).await {
                Ok(Some(Ok(true))) => stored += 1,
                Ok(Some(_)) => {}
                Ok(None) | Err(_) => return Err(late()),
            }
        }
        Ok(claim)
    }

    /// Sends a payload to a node, retrying until `end`. Returns whether the node has it.
    async fn push(
        self: Arc<Self>,
        node: NodeId,
        reference: Reference,
        payload: Bytes,
        end: Instant,
    ) -> bool {
        let mut pause = PAUSE_MIN;
        loop {
            match self.send_once(node, reference, &payload).await {
                Ok(()) => return true,
                Err(error) => {
                    tracing::debug!(node, payload = %reference, %error, "failed to send a payload; retrying");
                }
            }
            if Instant::now() + pause >= end {
                return false;
            }
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(PAUSE_MAX);
        }
    }

    /// Sends a payload to a node, unless the node already has it.
    async fn send_once(
        &self,
        node: NodeId,
        reference: Reference,
        payload: &Bytes,
    ) -> Result<(), ProposeError> {
        let lane = self.store.lane(node);
        let _first = lane.lock().await;
        if self.store.is_confirmed(node, reference) {
            return Ok(());
        }
        let mut has = self.request(node, Request::HasPayload(reference)).await?;
        if matches!(has, Response::HasPayload(false)) {
            let bytes = payload.clone();
            let put = Request::PutPayload { reference, bytes };
            has = self.request(node, put).await?;
        }
        match has {
            Response::HasPayload(true) => {
                self.store.record_confirmation(node, reference);
                Ok(())
            }
            Response::Failed(error) => Err(error),
            other => Err(ProposeError::Unavailable {
                reason: format!("unexpected response from node {node:016x}: {other:?}"),
            }),
        }
    }

    async fn request(&self, node: NodeId, request: Request) -> Result<Response, ProposeError> {
        rpc::call(&self.endpoint, node, &request, REQUEST_DEADLINE).await
    }

    /// Ensures that `node` has a payload before its entry is sent there. A damaged local copy is first fetched from
    /// `nodes`.
    ///
    /// # Errors
    /// `Unavailable` if `node` does not accept the payload or no node has it.
    pub(crate) async fn ensure(
        &self,
        node: NodeId,
        nodes: &BTreeSet<NodeId>,
        reference: Reference,
    ) -> Result<(), ProposeError> {
        if self.store.is_confirmed(node, reference) {
            return Ok(());
        }
        let payload = self.find(nodes, reference).await?;
        let payload = payload.ok_or_else(|| ProposeError::Unavailable {
            reason: format!("E-payload-missing: no node has the payload {reference}"),
        })?;
        self.send_once(node, reference, &payload).await
    }

    /// Clears the cache of payloads that `node` has, after it rejected an entry.
    pub(crate) fn invalidate(&self, node: NodeId) {
        self.store.clear_confirmations(node);
    }

    /// Returns a payload from this node or from one of `nodes`, retrying until it is found.
    ///
    /// # Errors
    /// Fails after `PAYLOAD_MISSING_MS`, or if the local disk fails.
    pub(crate) async fn obtain(
        &self,
        nodes: &BTreeSet<NodeId>,
        reference: Reference,
    ) -> Result<Bytes, String> {
        let end = Instant::now() + Duration::from_millis(PAYLOAD_MISSING_MS);
        let mut pause = PAUSE_MIN;
        loop {
            let found = self.find(nodes, reference).await;
            if let Some(payload) = found.map_err(|error| error.to_string())? {
                return Ok(payload);
            }
            if Instant::now() >= end {
                return Err(format!(
                    "E-payload-missing: no node has the payload {reference}"
                ));
            }
            tracing::warn!(payload = %reference, "an entry is waiting for a payload that no reachable node has");
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(PAUSE_MAX);
        }
    }

    /// Returns the local payload, or asks each of `nodes` once and stores the result.
    async fn find(
        &self,
        nodes: &BTreeSet<NodeId>,
        reference: Reference,
    ) -> Result<Option<Bytes>, PayloadError> {
        let store = &self.store;
        if let Some(payload) = read(store, reference).await? {
            return Ok(Some(payload));
        }
        for node in nodes.iter().filter(|node| **node != self.endpoint.local) {
            let response = self.request(*node, Request::GetPayload(reference)).await;
            let Ok(Response::Payload(Some(payload))) = response else {
                continue;
            };
            if store_verified(store, payload.clone(), Some(reference))
                .await?
                .is_some()
            {
                store.fetched.fetch_add(1, Ordering::Relaxed);
                return Ok(Some(payload));
            }
        }
        Ok(None)
    }

    /// Handles a payload request from another node. A received payload is verified and flushed before the response.
    pub(crate) async fn handle(&self, request: Request) -> Result<Response, ProposeError> {
        match request {
            Request::HasPayload(reference) => Ok(Response::HasPayload(self.store.has(reference))),
            Request::PutPayload { reference, bytes } => {
                let stored = store_verified(&self.store, bytes, Some(reference)).await?;
                Ok(Response::HasPayload(stored.is_some()))
            }
            Request::GetPayload(reference) => {
                let payload = read(&self.store, reference).await?;
                Ok(Response::Payload(payload))
            }
            _ => Err(ProposeError::Unavailable {
                reason: "not a payload request".to_owned(),
            }),
        }
    }
}

/// Hashes and stores a payload on a blocking thread. Returns `None` if it does not match `expected`.
async fn store_verified(
    store: &Arc<PayloadStore>,
    payload: Bytes,
    expected: Option<Reference>,
) -> Result<Option<Reference>, PayloadError> {
    let store = Arc::clone(store);
    let stored = blocking::run(move || {
        let reference = Reference::of(&payload);
        if expected.is_some_and(|expected| expected != reference) {
            return Ok(None);
        }
        store.put(reference, &payload).map(|()| Some(reference))
    });
    stored.await.map_err(|error| stopped(&error))?
}

async fn read(
    store: &Arc<PayloadStore>,
    reference: Reference,
) -> Result<Option<Bytes>, PayloadError> {
    let store = Arc::clone(store);
    let read = blocking::run(move || store.get(reference)).await;
    read.map_err(|error| stopped(&error))?
}

fn stopped(error: &std::io::Error) -> PayloadError {
    PayloadError::Io {
        action: "processing",
        cause: error.to_string(),
    }
}

impl From<PayloadError> for ProposeError {
    fn from(error: PayloadError) -> Self {
        let reason = error.to_string();
        match error {
            PayloadError::DiskFull { .. } => Self::Full { reason },
            PayloadError::Io { .. } => Self::Unavailable { reason },
        }
    }
}

//! Connects to other nodes when their address is announced, and reconnects when a connection closes.
//!
//! There is one attempt at a time per lane and node, with exponential backoff, always to the latest address. Meanwhile,
//! requests use the underlying bus.

use std::sync::Arc;

use tokio::time::timeout;
use transport::NodeId;

use crate::connection::Connection;
use crate::lane::Lane;
use crate::limits::{CONNECT_DEADLINE, RETRY_MAX, RETRY_MIN};
use crate::shared::Shared;

/// Starts a task that maintains a connection to `node`, unless one is running.
pub(crate) fn maintain(shared: &Arc<Shared>, lane: &Arc<Lane>, node: NodeId) {
    let mut peers = lane.peers();
    let peer = peers.entry(node).or_default();
    if !std::mem::replace(&mut peer.is_maintained, true) {
        let task = reconnect_loop(Arc::clone(shared), Arc::clone(lane), node);
        shared.spawn(task);
    }
}

async fn reconnect_loop(shared: Arc<Shared>, lane: Arc<Lane>, node: NodeId) {
    let mut backoff = RETRY_MIN;
    loop {
        let moved = shared.endpoint_changed.notified();
        if connect(&shared, &lane, node).await {
            backoff = RETRY_MIN;
        }
        // Cut the backoff short if a peer announces a new address.
        let waited: Result<(), _> = timeout(backoff, moved).await;
        backoff = match waited {
            Ok(()) => RETRY_MIN,
            Err(_) => (2 * backoff).min(RETRY_MAX),
        };
    }
}

/// Connects and transfers frames until the connection closes. Returns whether it was established.
async fn connect(shared: &Arc<Shared>, lane: &Arc<Lane>, node: NodeId) -> bool {
    let Some(endpoint) = shared.book.find(node) else {
        return false;
    };
    let connecting = shared
        .tls
        .connect(&endpoint.address, &endpoint.token, lane.kind);
    let halves = match timeout(CONNECT_DEADLINE, connecting).await {
        Ok(Ok(halves)) => halves,
        Ok(Err(error)) => {
            tracing::debug!(%node, address = endpoint.address, %error, "direct connection failed");
            return false;
        }
        Err(_) => {
            tracing::debug!(%node, address = endpoint.address, "direct connection timed out");
            return false;
        }
    };
    let (connection, queue) = Connection::new();
    if let Some(peer) = lane.peers().get_mut(&node) {
        peer.connection = Some(Arc::clone(&connection));
    }
    tracing::info!(%node, lane = ?lane.kind, address = endpoint.address, "connected directly");
    // A peer sends only replies on a connection that this node opened.
    let ended = connection.run(halves, queue, |_| {}).await;
    let error = ended.err().map(|error| error.to_string());
    tracing::info!(%node, lane = ?lane.kind, error, "direct connection closed");
    true
}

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
pub(crate) fn keep(shared: &Arc<Shared>, lane: &Arc<Lane>, node: NodeId) {
    let mut peers = lane.peers();
    let peer = peers.entry(node).or_default();
    if !std::mem::replace(&mut peer.kept, true) {
        let task = keep_up(Arc::clone(shared), Arc::clone(lane), node);
        shared.spawn(task);
    }
}

async fn keep_up(shared: Arc<Shared>, lane: Arc<Lane>, node: NodeId) {
    let mut pause = RETRY_MIN;
    loop {
        let moved = shared.moved.notified();
        if connect(&shared, &lane, node).await {
            pause = RETRY_MIN;
        }
        // Try a new address immediately.
        let waited: Result<(), _> = timeout(pause, moved).await;
        pause = match waited {
            Ok(()) => RETRY_MIN,
            Err(_) => (2 * pause).min(RETRY_MAX),
        };
    }
}

/// Connects and transfers frames until the connection closes. Returns whether it was established.
async fn connect(shared: &Arc<Shared>, lane: &Arc<Lane>, node: NodeId) -> bool {
    let Some(place) = shared.book.find(node) else {
        return false;
    };
    let connecting = shared.tls.connect(&place.address, &place.token, lane.kind);
    let halves = match timeout(CONNECT_DEADLINE, connecting).await {
        Ok(Ok(halves)) => halves,
        Ok(Err(error)) => {
            tracing::debug!(%node, address = place.address, %error, "direct connection failed");
            return false;
        }
        Err(_) => {
            tracing::debug!(%node, address = place.address, "direct connection timed out");
            return false;
        }
    };
    let (connection, queue) = Connection::new();
    if let Some(peer) = lane.peers().get_mut(&node) {
        peer.connection = Some(Arc::clone(&connection));
    }
    tracing::info!(%node, lane = ?lane.kind, address = place.address, "connected directly");
    // A peer sends only replies on a connection that this node opened.
    let ended = connection.run(halves, queue, |_| {}).await;
    let error = ended.err().map(|error| error.to_string());
    tracing::info!(%node, lane = ?lane.kind, error, "direct connection closed");
    true
}

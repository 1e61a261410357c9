//! Peer discovery: nodes publish their address and connection token on the underlying bus.
//!
//! A node announces itself when it starts, reconnects or gets a new id, and periodically in case an announcement was
//! lost. The other nodes respond with their own announcements.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use transport::{Bus, BusState, Headers, NodeId, SubscribeOptions, codec};

use crate::address_book::Endpoint;
use crate::dial;
use crate::handshake::Token;
use crate::limits::ANNOUNCE_EVERY;
use crate::shared::Shared;

const ANNOUNCEMENT_BYTES_MAX: usize = 16 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Announcement {
    nodes: Vec<NodeId>,
    /// The address at which the announcing node accepts direct connections.
    address: String,
    /// The token that a connecting peer must present.
    token: Token,
    /// Whether the other nodes should announce themselves in response.
    wants_response: bool,
}

/// Publishes and receives announcements until the node stops.
pub(crate) async fn announce(shared: Arc<Shared>, bus: Arc<dyn Bus>) {
    loop {
        let pattern = shared.subjects.peers().pattern();
        match bus.subscribe(pattern, SubscribeOptions::default()).await {
            Ok(mut announcements) => {
                let mut states = bus.watch_state();
                publish(&shared, &*bus, true).await;
                loop {
                    let id_added = shared.id_added.notified();
                    tokio::select! {
                        announcement = announcements.receive() => match announcement {
                            Some(announcement) => receive(&shared, &*bus, &announcement.payload).await,
                            None => return,
                        },
                        state = states.next() => match state {
                            Some(BusState::Connected) => publish(&shared, &*bus, true).await,
                            Some(BusState::Disconnected) => {}
                            Some(BusState::Closed) | None => return,
                        },
                        _ = timeout(ANNOUNCE_EVERY, id_added) => publish(&shared, &*bus, true).await,
                    }
                }
            }
            Err(transport::BusError::Closed) => return,
            Err(error) => tracing::debug!(%error, "cannot subscribe to peer announcements yet"),
        }
        sleep(Duration::from_millis(200)).await;
    }
}

async fn publish(shared: &Shared, bus: &dyn Bus, wants_response: bool) {
    let announcement = Announcement {
        nodes: shared.book.own(),
        address: shared.address.clone(),
        token: shared.token,
        wants_response,
    };
    let payload: Bytes = match codec::encode(&announcement, ANNOUNCEMENT_BYTES_MAX) {
        Ok(payload) => payload,
        Err(error) => {
            tracing::error!(%error, "cannot encode this node's announcement");
            return;
        }
    };
    let published = bus.publish(shared.subjects.peers(), Headers::new(), payload);
    if let Err(error) = published.await {
        tracing::debug!(%error, "cannot publish this node's announcement");
    }
}

async fn receive(shared: &Arc<Shared>, bus: &dyn Bus, payload: &[u8]) {
    let announcement: Announcement = match codec::decode(payload, ANNOUNCEMENT_BYTES_MAX) {
        Ok(announcement) => announcement,
        Err(error) => {
            tracing::debug!(%error, "cannot decode a peer announcement");
            return;
        }
    };
    if announcement.token == shared.token {
        return;
    }
    let mut has_changed = false;
    for node in announcement.nodes {
        let endpoint = Endpoint {
            address: announcement.address.clone(),
            token: announcement.token,
        };
        has_changed |= shared.book.insert(node, &endpoint);
        for lane in &shared.lanes {
            dial::maintain(shared, lane, node);
        }
    }
    if has_changed {
        shared.endpoint_changed.notify_waiters();
    }
    if announcement.wants_response && !shared.book.own().is_empty() {
        publish(shared, bus, false).await;
    }
}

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

use crate::book::Place;
use crate::dial;
use crate::handshake::Token;
use crate::limits::ANNOUNCE_EVERY;
use crate::shared::Shared;

/// Maximum size of an announcement.
const WORD_BYTES: usize = 16 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Word {
    /// The node ids that it serves.
    nodes: Vec<NodeId>,
    /// Its listening address.
    address: String,
    /// The token that a connecting peer must present.
    token: Token,
    /// Whether the other nodes should announce themselves in response.
    asks: bool,
}

/// Publishes and receives announcements until the node stops.
pub(crate) async fn announce(shared: Arc<Shared>, bus: Arc<dyn Bus>) {
    loop {
        let pattern = shared.subjects.peers().pattern();
        match bus.subscribe(pattern, SubscribeOptions::default()).await {
            Ok(mut words) => {
                let mut states = bus.watch_state();
                tell(&shared, &*bus, true).await;
                loop {
                    let said = shared.renamed.notified();
                    tokio::select! {
                        word = words.receive() => match word {
                            Some(word) => hear(&shared, &*bus, &word.payload).await,
                            None => return,
                        },
                        state = states.next() => match state {
                            Some(BusState::Connected) => tell(&shared, &*bus, true).await,
                            Some(BusState::Disconnected) => {}
                            Some(BusState::Closed) | None => return,
                        },
                        _ = timeout(ANNOUNCE_EVERY, said) => tell(&shared, &*bus, true).await,
                    }
                }
            }
            Err(transport::BusError::Closed) => return,
            Err(error) => tracing::debug!(%error, "cannot subscribe to peer announcements yet"),
        }
        sleep(Duration::from_millis(200)).await;
    }
}

async fn tell(shared: &Shared, bus: &dyn Bus, asks: bool) {
    let word = Word {
        nodes: shared.book.own(),
        address: shared.address.clone(),
        token: shared.token,
        asks,
    };
    let payload: Bytes = match codec::encode(&word, WORD_BYTES) {
        Ok(payload) => payload,
        Err(error) => {
            tracing::error!(%error, "cannot encode this node's announcement");
            return;
        }
    };
    let told = bus.publish(shared.subjects.peers(), Headers::new(), payload);
    if let Err(error) = told.await {
        tracing::debug!(%error, "cannot publish this node's announcement");
    }
}

async fn hear(shared: &Arc<Shared>, bus: &dyn Bus, payload: &[u8]) {
    let word: Word = match codec::decode(payload, WORD_BYTES) {
        Ok(word) => word,
        Err(error) => {
            tracing::debug!(%error, "cannot decode a peer announcement");
            return;
        }
    };
    if word.token == shared.token {
        return;
    }
    let mut news = false;
    for node in word.nodes {
        let place = Place {
            address: word.address.clone(),
            token: word.token,
        };
        news |= shared.book.note(node, &place);
        for lane in &shared.lanes {
            dial::keep(shared, lane, node);
        }
    }
    if news {
        shared.moved.notify_waiters();
    }
    if word.asks && !shared.book.own().is_empty() {
        tell(shared, bus, false).await;
    }
}

//! The state that all buses of a network share, and the routing of a message through it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use transport::limits::PAYLOAD_BYTES_MAX;
use transport::{BusMessage, NodeId};

use crate::links::Links;
use crate::pending::Pending;
use crate::routes::{Routed, Routes};

/// Settings of a network.
#[derive(Debug, Clone)]
pub struct MemoryOptions {
    /// Maximum size of a message in bytes, including its headers.
    pub max_payload_bytes: usize,
}

impl Default for MemoryOptions {
    fn default() -> Self {
        Self {
            max_payload_bytes: PAYLOAD_BYTES_MAX,
        }
    }
}

#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) options: MemoryOptions,
    pub(crate) routes: Routes,
    pub(crate) links: Links,
    pub(crate) pending: Arc<Pending>,
    next_id: AtomicU64,
}

impl Shared {
    pub(crate) fn new(options: MemoryOptions) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }

    pub(crate) fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Delivers a message to its subscribers, or a reply to its pending request.
    pub(crate) fn send(&self, from: NodeId, message: BusMessage) -> Routed {
        if let Some(id) = Pending::id_of(&message.subject) {
            return self.deliver_reply(id, from, message);
        }
        self.routes.deliver(message, &self.links, from)
    }

    fn deliver_reply(&self, id: u64, from: NodeId, message: BusMessage) -> Routed {
        let Some(requester) = self.pending.requester(id) else {
            return Routed::NoSubscriber;
        };
        if !self.links.pass(from, requester) {
            return Routed::Sent;
        }
        if self.links.faults.apply_to(from, requester) {
            let pending = Arc::clone(&self.pending);
            let deliver = Box::new(move || pending.reply(id, message));
            self.links.faults.carry(from, requester, deliver);
        } else {
            self.pending.reply(id, message);
        }
        Routed::Sent
    }
}

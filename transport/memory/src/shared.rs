//! The state that all buses of a network share, and the routing of a message through it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use transport::limits::PAYLOAD_BYTES_MAX;
use transport::{BusMessage, NodeId};

use crate::links::Links;
use crate::pending::Pending;
use crate::routes::{Handed, Routes};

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
    pub(crate) fn send(&self, from: NodeId, message: BusMessage) -> Handed {
        if let Some(id) = Pending::id_of(&message.subject) {
            return self.answer(id, from, message);
        }
        self.routes.deliver(message, &self.links, from)
    }

    fn answer(&self, id: u64, from: NodeId, message: BusMessage) -> Handed {
        let Some(asker) = self.pending.asker(id) else {
            return Handed::Nobody;
        };
        if !self.links.pass(from, asker) {
            return Handed::Sent;
        }
        if self.links.faults.concern(from, asker) {
            let pending = Arc::clone(&self.pending);
            let deliver = Box::new(move || pending.answer(id, message));
            self.links.faults.carry(from, asker, deliver);
        } else {
            self.pending.answer(id, message);
        }
        Handed::Sent
    }
}

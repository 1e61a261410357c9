//! Requests that await a reply. The first reply wins, and a finished request is always removed.

use std::collections::HashMap;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use transport::{BusMessage, NodeId, Subject};

/// The prefix of reply subjects, followed by the request number.
const PREFIX: &str = "_INBOX.";

/// Open requests by number.
#[derive(Default)]
pub(crate) struct Pending {
    open: Mutex<HashMap<u64, PendingRequest>>,
}

struct PendingRequest {
    requester: NodeId,
    reply: oneshot::Sender<BusMessage>,
}

/// A pending request. Dropping it removes the request.
pub(crate) struct Ticket<'p> {
    pending: &'p Pending,
    id: u64,
    /// The reply, or an error if the requester was cut off.
    pub(crate) reply: oneshot::Receiver<BusMessage>,
}

impl Pending {
    /// Registers a request under an unused number.
    pub(crate) fn open(&self, id: u64, requester: NodeId) -> Ticket<'_> {
        let (sender, reply) = oneshot::channel();
        let open = PendingRequest {
            requester,
            reply: sender,
        };
        self.lock().insert(id, open);
        Ticket {
            pending: self,
            id,
            reply,
        }
    }

    /// Returns the reply subject of a request.
    pub(crate) fn subject(id: u64) -> Subject {
        Subject::new(&format!("{PREFIX}{id}")).expect("a prefix and a number make a subject")
    }

    /// Returns the request number of a reply subject, or `None` for other subjects.
    pub(crate) fn id_of(subject: &Subject) -> Option<u64> {
        subject.as_str().strip_prefix(PREFIX)?.parse().ok()
    }

    /// Returns the node that made a request, if it is still pending.
    pub(crate) fn requester(&self, id: u64) -> Option<NodeId> {
        self.lock().get(&id).map(|open| open.requester)
    }

    /// Completes a request, if it is still pending.
    pub(crate) fn reply(&self, id: u64, message: BusMessage) {
        let open = self.lock().remove(&id);
        if let Some(open) = open {
            // The requester may have stopped waiting.
            let _ = open.reply.send(message);
        }
    }

    pub(crate) fn fail_node(&self, node: NodeId) {
        self.lock().retain(|_, open| open.requester != node);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, PendingRequest>> {
        self.open.lock()
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.pending.lock().remove(&self.id);
    }
}

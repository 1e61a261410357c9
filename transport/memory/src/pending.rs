//! Requests that await a reply. The first reply wins, and a finished request is always removed.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;
use transport::{BusMessage, NodeId, Subject};

/// The prefix of reply subjects, followed by the request number.
const PREFIX: &str = "_INBOX.";

/// Open requests by number.
#[derive(Default)]
pub(crate) struct Pending {
    open: Mutex<HashMap<u64, Open>>,
}

struct Open {
    asker: NodeId,
    answer: oneshot::Sender<BusMessage>,
}

/// A pending request. Dropping it removes the request.
pub(crate) struct Ticket<'p> {
    pending: &'p Pending,
    id: u64,
    /// The reply, or an error if the requester was cut off.
    pub(crate) answer: oneshot::Receiver<BusMessage>,
}

impl Pending {
    /// Registers a request under an unused number.
    pub(crate) fn open(&self, id: u64, asker: NodeId) -> Ticket<'_> {
        let (sender, answer) = oneshot::channel();
        let open = Open {
            asker,
            answer: sender,
        };
        self.lock().insert(id, open);
        Ticket {
            pending: self,
            id,
            answer,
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
    pub(crate) fn asker(&self, id: u64) -> Option<NodeId> {
        self.lock().get(&id).map(|open| open.asker)
    }

    /// Completes a request, if it is still pending.
    pub(crate) fn answer(&self, id: u64, message: BusMessage) {
        let open = self.lock().remove(&id);
        if let Some(open) = open {
            // The requester may have stopped waiting.
            let _ = open.answer.send(message);
        }
    }

    /// Fails all pending requests of a node.
    pub(crate) fn fail_node(&self, node: NodeId) {
        self.lock().retain(|_, open| open.asker != node);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Open>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.pending.lock().remove(&self.id);
    }
}

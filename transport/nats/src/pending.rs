//! Requests that await a response. A finished or cancelled request is always removed.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use transport::BusMessage;

pub(crate) enum Response {
    /// A reply from a subscriber.
    Message(BusMessage),
    /// The server reported that the subject has no subscriber.
    NoResponders,
}

/// Open requests by number.
#[derive(Default)]
pub(crate) struct Pending {
    next: AtomicU64,
    open: Mutex<HashMap<u64, oneshot::Sender<Response>>>,
}

/// A pending request. Dropping it removes the request.
pub(crate) struct Ticket<'p> {
    pending: &'p Pending,
    pub(crate) id: u64,
    /// The response, or an error if the connection was lost or the bus closed.
    pub(crate) response: oneshot::Receiver<Response>,
}

impl Pending {
    pub(crate) fn open(&self) -> Ticket<'_> {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let (sender, response) = oneshot::channel();
        self.lock().insert(id, sender);
        Ticket {
            pending: self,
            id,
            response,
        }
    }

    pub(crate) fn complete(&self, id: u64, response: Response) {
        let sender = self.lock().remove(&id);
        if let Some(sender) = sender {
            // The requester may have stopped waiting.
            let _ = sender.send(response);
        }
    }

    pub(crate) fn fail_all(&self) {
        let open = std::mem::take(&mut *self.lock());
        drop(open);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, oneshot::Sender<Response>>> {
        self.open.lock()
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.pending.lock().remove(&self.id);
    }
}

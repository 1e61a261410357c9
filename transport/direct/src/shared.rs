//! The state that all tasks and buses of a node share.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use transport::Subjects;

use crate::address_book::AddressBook;
use crate::handshake::Token;
use crate::lane::{Lane, LaneKind};
use crate::tls::Tls;

pub(crate) struct Shared {
    pub(crate) subjects: Subjects,
    pub(crate) address: String,
    pub(crate) token: Token,
    pub(crate) tls: Tls,
    pub(crate) book: AddressBook,
    pub(crate) lanes: [Arc<Lane>; 3],
    /// Notified when a peer's endpoint changes.
    pub(crate) endpoint_changed: Notify,
    /// Notified when this node gets an additional id.
    pub(crate) id_added: Notify,
    pub(crate) tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl Shared {
    pub(crate) fn lane(&self, kind: LaneKind) -> &Arc<Lane> {
        match kind {
            LaneKind::Control => &self.lanes[0],
            LaneKind::Log => &self.lanes[1],
            LaneKind::Traffic => &self.lanes[2],
        }
    }

    /// Spawns a task that is aborted when the node stops.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        tasks.push(tokio::spawn(task));
    }

    pub(crate) fn stop(&self) {
        let mut tasks = self.tasks.lock();
        for task in tasks.drain(..) {
            task.abort();
        }
    }
}

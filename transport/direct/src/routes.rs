//! Routes messages from direct connections to local subscriptions.
//!
//! The messages of one connection reach a subscription in order. Messages dropped because of a full queue are counted.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use tokio::sync::mpsc;
use transport::{BusMessage, DropCounter, Pattern};

/// The subscriptions of one lane.
#[derive(Default)]
pub(crate) struct Routes {
    next: AtomicU64,
    all: RwLock<Vec<Route>>,
}

struct Route {
    id: u64,
    pattern: Pattern,
    queue: mpsc::Sender<BusMessage>,
    drops: DropCounter,
}

/// The receiver of a subscription. Dropping it unsubscribes.
pub(crate) struct Listener {
    routes: Arc<Routes>,
    id: u64,
    queue: mpsc::Receiver<BusMessage>,
}

impl Routes {
    pub(crate) fn listen(
        self: &Arc<Self>,
        pattern: Pattern,
        capacity: usize,
        drops: DropCounter,
    ) -> Listener {
        let (sender, queue) = mpsc::channel(capacity.clamp(1, 1 << 20));
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let route = Route {
            id,
            pattern,
            queue: sender,
            drops,
        };
        let mut all = self.all.write();
        all.push(route);
        Listener {
            routes: Arc::clone(self),
            id,
            queue,
        }
    }

    /// Delivers a message to all matching subscriptions. Returns `false` if there are none.
    pub(crate) fn deliver(&self, message: &BusMessage) -> bool {
        let all = self.all.read();
        let mut found = false;
        for route in all
            .iter()
            .filter(|route| route.pattern.matches(&message.subject))
        {
            found = true;
            if route.queue.try_send(message.clone()).is_err() {
                route.drops.add_one();
            }
        }
        found
    }
}

impl Listener {
    /// Waits for the next message. The queue stays open as long as the listener exists.
    pub(crate) async fn next(&mut self) -> Option<BusMessage> {
        self.queue.recv().await
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let mut all = self.routes.all.write();
        all.retain(|route| route.id != self.id);
    }
}

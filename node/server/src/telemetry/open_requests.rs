//! Shows the requests that stay unanswered, such as those that wait for an absent service or for a permit.
//!
//! A turn cannot know how long its request will take, so it makes a notice for each. The notice is exported only if the span of
//! its request has not ended a few seconds later.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use vm::spans::SpanId;

use super::queue::Queue;
use super::spans::QueuedSpan;

/// How long a request is open before a trace shows it.
const OPEN_TIME: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The number of notices that wait. Further ones are exported at once, because so many requests are probably queued.
const HELD_MAX: usize = 20_000;

/// The notices that wait, by the span of their request.
#[derive(Debug)]
pub(super) struct OpenRequests {
    queue: Arc<Queue<QueuedSpan>>,
    held: Mutex<BTreeMap<SpanId, (Instant, QueuedSpan)>>,
}

impl OpenRequests {
    pub(super) fn start(queue: Arc<Queue<QueuedSpan>>) -> Arc<Self> {
        let held = Mutex::default();
        let requests = Arc::new(Self { queue, held });
        tokio::spawn(export_overdue(Arc::downgrade(&requests)));
        requests
    }

    pub(super) fn begin(&self, request: SpanId, notice: QueuedSpan) {
        let mut held = self.held.lock();
        if held.len() < HELD_MAX {
            held.insert(request, (Instant::now(), notice));
        } else {
            self.queue.push(notice, 0);
        }
    }

    pub(super) fn end(&self, request: SpanId) {
        self.held.lock().remove(&request);
    }

    /// Exports the notices that have waited for at least `time`.
    pub(super) fn export_older_than(&self, time: Duration) {
        let mut held = self.held.lock();
        let overdue = held.extract_if(.., |_, (since, _)| since.elapsed() >= time);
        overdue.for_each(|(_, (_, notice))| self.queue.push(notice, 0));
    }
}

async fn export_overdue(requests: Weak<OpenRequests>) {
    while let Some(requests) = requests.upgrade() {
        requests.export_older_than(OPEN_TIME);
        drop(requests);
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

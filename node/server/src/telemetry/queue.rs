//! The bounded queue between the code that records spans and the task that exports them.
//!
//! Spans are dropped and counted if the queue is full, so recording never blocks.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use opentelemetry_sdk::trace::SpanData;
use tokio::sync::{mpsc, oneshot};
use transport::Span;

/// The capacity of the queue, about ten megabytes of spans.
const QUEUE_SPANS_MAX: usize = 32_768;

#[derive(Debug)]
pub(super) enum Item {
    /// A span for a message. The export task converts it to the SDK's type, so that messages are not slowed down.
    Message(Box<Span>),
    Operation(Box<SpanData>),
    /// A request to export everything queued before it.
    Flush(oneshot::Sender<()>),
}

/// Span export counters.
#[derive(Debug, Default)]
pub struct SinkCounts {
    /// The number of spans that the endpoint accepted.
    pub exported: AtomicU64,
    /// The number of spans lost to a full queue or a failed export.
    pub dropped: AtomicU64,
}

/// The sending side of the queue.
#[derive(Clone, Debug)]
pub(super) struct Queue {
    items: mpsc::Sender<Item>,
    pub(super) counts: Arc<SinkCounts>,
}

impl Queue {
    pub(super) fn new() -> (Queue, mpsc::Receiver<Item>) {
        let (items, receiver) = mpsc::channel(QUEUE_SPANS_MAX);
        let counts = Arc::default();
        (Queue { items, counts }, receiver)
    }

    pub(super) fn push(&self, span: Item) {
        if self.items.try_send(span).is_err() {
            self.counts.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until all queued spans are exported or dropped.
    pub(super) async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.items.send(Item::Flush(done)).await.is_ok() {
            // An error means that the export task has ended.
            let _ = flushed.await;
        }
    }
}

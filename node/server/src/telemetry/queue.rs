//! A bounded queue in front of an OTLP exporter, and the task that exports from it in batches.
//!
//! Records are dropped and counted if the queue is full, so recording never blocks.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};

/// The capacity of a queue, which is about 30,000 ordinary spans.
const QUEUE_BYTES_MAX: usize = 16 << 20;
/// The size of a record without its texts.
const RECORD_BYTES: usize = 450;
/// The size at which a batch is full. Collectors accept 4 MiB by default.
const BATCH_BYTES: usize = 256 << 10;
/// How long a batch waits for more records.
const BATCH_WAIT: Duration = Duration::from_millis(200);
/// How long a stalled collector may delay the end of the node.
const FLUSH_WAIT: Duration = Duration::from_secs(5);

/// Sends one kind of record to a collector.
pub(super) trait Exporter: Send + Sync + 'static {
    type Record: Send + 'static;
    /// The name of the exported data, for log messages.
    const SIGNAL: &'static str;

    fn set_resource(&mut self, resource: &Resource);
    fn export(&mut self, batch: Vec<Self::Record>) -> impl Future<Output = OTelSdkResult> + Send;
}

#[derive(Debug)]
enum Item<T> {
    Record(T, usize),
    /// A request to export everything queued before it.
    Flush(oneshot::Sender<()>),
}

/// Export counters.
#[derive(Debug, Default)]
pub struct SinkCounts {
    /// The number of records that the endpoint accepted.
    pub exported: AtomicU64,
    /// The number of records lost to a full queue or a failed export.
    pub dropped: AtomicU64,
    queued_bytes: AtomicUsize,
}

/// The sending side of a queue.
#[derive(Debug)]
pub(super) struct Queue<T> {
    items: mpsc::UnboundedSender<Item<T>>,
    resource: mpsc::Sender<Resource>,
    pub(super) counts: Arc<SinkCounts>,
}

impl<T: Send + 'static> Queue<T> {
    /// Starts the export task. Records are queued until [`Queue::identify`] is called.
    pub(super) fn start<E: Exporter<Record = T>>(mut exporter: E, limit: Duration) -> Queue<T> {
        let (items, queued) = mpsc::unbounded_channel();
        let (resource, mut identified) = mpsc::channel(1);
        let counts = Arc::<SinkCounts>::default();
        let shared = Arc::clone(&counts);
        tokio::spawn(async move {
            // There is none if the node failed to start.
            if let Some(resource) = identified.recv().await {
                exporter.set_resource(&resource);
                export(&mut exporter, limit, queued, &shared).await;
            }
        });
        Queue {
            items,
            resource,
            counts,
        }
    }

    pub(super) fn identify(&self, resource: Resource) {
        // Only the first one counts.
        let _ = self.resource.try_send(resource);
    }

    /// Queues a record whose texts have `text_bytes` together.
    pub(super) fn push(&self, record: T, text_bytes: usize) {
        let (bytes, queued) = (RECORD_BYTES + text_bytes, &self.counts.queued_bytes);
        let has_room = queued.fetch_add(bytes, Ordering::Relaxed) + bytes <= QUEUE_BYTES_MAX;
        if !has_room || self.items.send(Item::Record(record, bytes)).is_err() {
            queued.fetch_sub(bytes, Ordering::Relaxed);
            self.counts.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts records that were lost before they reached the queue.
    pub(super) fn count_dropped(&self, count: u64) {
        self.counts.dropped.fetch_add(count, Ordering::Relaxed);
    }

    /// Waits until all queued records are exported or dropped, but at most a few seconds.
    pub(super) async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.items.send(Item::Flush(done)).is_ok() {
            let _ = timeout(FLUSH_WAIT, flushed).await;
        }
    }
}

async fn export<E: Exporter>(
    exporter: &mut E,
    limit: Duration,
    mut items: mpsc::UnboundedReceiver<Item<E::Record>>,
    counts: &SinkCounts,
) {
    let mut failing = false;
    while let Some(first) = items.recv().await {
        let (batch, flush) = gather(first, &mut items, counts).await;
        let size = batch.len() as u64;
        if size > 0 {
            let error = match timeout(limit, exporter.export(batch)).await {
                Ok(result) => result.err().map(|error| error.to_string()),
                Err(_) => Some("the export timed out".to_owned()),
            };
            match error {
                None => counts.exported.fetch_add(size, Ordering::Relaxed),
                Some(_) => counts.dropped.fetch_add(size, Ordering::Relaxed),
            };
            if let Some(error) = error.as_ref().filter(|_| !failing) {
                tracing::warn!(%error, "cannot export {}; dropping them until the endpoint recovers", E::SIGNAL);
            }
            failing = error.is_some();
        }
        if let Some(done) = flush {
            // The caller may have stopped waiting.
            let _ = done.send(());
        }
    }
}

/// Collects records until the batch is full, the wait is over or a flush is requested.
async fn gather<T>(
    first: Item<T>,
    items: &mut mpsc::UnboundedReceiver<Item<T>>,
    counts: &SinkCounts,
) -> (Vec<T>, Option<oneshot::Sender<()>>) {
    let until = Instant::now() + BATCH_WAIT;
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    let mut next = Some(first);
    while let Some(item) = next {
        match item {
            Item::Record(record, bytes) => {
                counts.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
                batch_bytes += bytes;
                batch.push(record);
            }
            Item::Flush(done) => return (batch, Some(done)),
        }
        if batch_bytes >= BATCH_BYTES {
            break;
        }
        next = timeout_at(until, items.recv()).await.ok().flatten();
    }
    (batch, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Stalled;

    impl Exporter for Stalled {
        type Record = ();
        const SIGNAL: &'static str = "records";

        fn set_resource(&mut self, _: &Resource) {}

        async fn export(&mut self, _: Vec<()>) -> OTelSdkResult {
            std::future::pending().await
        }
    }

    #[tokio::test]
    async fn a_stalled_collector_bounds_the_queue_and_the_flush() {
        let queue = Queue::start(Stalled, Duration::MAX);
        queue.identify(Resource::builder_empty().build());
        for _ in 0..100 {
            queue.push((), (1 << 20) - RECORD_BYTES);
        }
        queue.flush().await;
        assert_eq!(queue.counts.dropped.load(Ordering::Relaxed), 84);
    }
}

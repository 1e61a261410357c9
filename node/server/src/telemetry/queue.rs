//! A bounded queue in front of a collector, and the task that exports from it in batches.
//!
//! Records are dropped and counted if the queue is full, so recording never blocks. A failed export is retried with a
//! backoff until it succeeds, while the queue holds the later records.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use opentelemetry_sdk::Resource;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout, timeout_at};

use super::otlp::{Client, ExportRequest};

/// The capacity of a queue, which is about 70,000 ordinary spans: an outage of 14 seconds at 5,000 spans per second.
const QUEUE_BYTES_MAX: usize = 32 << 20;
/// The size of a record without its texts.
const RECORD_BYTES: usize = 450;
/// The size at which a batch is full. Collectors accept 4 MiB by default.
const BATCH_BYTES: usize = 512 << 10;
/// How long a batch waits for more records.
const BATCH_WAIT: Duration = Duration::from_millis(200);
/// The number of exports in flight, so that the distance to the collector does not limit the rate.
const EXPORTS_MAX: usize = 4;
/// The bounds of the delay between two attempts.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// The longest pause that a collector can ask for.
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// How long a stalled collector may delay the end of the node.
const CLOSE_WAIT: Duration = Duration::from_secs(5);

/// Converts one kind of record to OTLP.
pub(super) trait Encoder: Send + Sync + 'static {
    type Record: Send + 'static;
    type Request: ExportRequest;
    /// The name of the exported data, for log messages.
    const SIGNAL: &'static str;

    fn encode(&self, node: &Resource, batch: Vec<Self::Record>) -> Self::Request;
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
    /// Whether the last attempt has failed.
    is_failing: AtomicBool,
}

/// The sending side of a queue.
#[derive(Debug)]
pub(super) struct Queue<T> {
    items: mpsc::UnboundedSender<Item<T>>,
    resource: mpsc::Sender<Resource>,
    is_closing: watch::Sender<bool>,
    pub(super) counts: Arc<SinkCounts>,
}

impl<T: Send + 'static> Queue<T> {
    /// Starts the export task. Records are queued until [`Queue::identify`] is called.
    pub(super) fn start<E: Encoder<Record = T>>(encoder: E, client: Client) -> Queue<T> {
        let (items, queued) = mpsc::unbounded_channel();
        let (resource, mut identified) = mpsc::channel(1);
        let (is_closing, closing) = watch::channel(false);
        let counts = Arc::<SinkCounts>::default();
        let shared = Arc::clone(&counts);
        tokio::spawn(async move {
            // There is none if the node failed to start.
            if let Some(node) = identified.recv().await {
                let exporter = Exporter {
                    encoder,
                    client,
                    node,
                    closing,
                    counts: shared,
                };
                Arc::new(exporter).run(queued).await;
            }
        });
        Queue {
            items,
            resource,
            is_closing,
            counts,
        }
    }

    pub(super) fn identify(&self, resource: Resource) {
        // Only the first one counts.
        let _ = self.resource.try_send(resource);
    }

    /// Queues a record whose texts have `text_bytes` together.
    pub(super) fn push(&self, record: T, text_bytes: usize) {
        let bytes = RECORD_BYTES + text_bytes;
        let queued = &self.counts.queued_bytes;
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

    /// Waits until all queued records are exported or dropped.
    pub(super) async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.items.send(Item::Flush(done)).is_ok() {
            let _ = flushed.await;
        }
    }

    pub(super) fn is_failing(&self) -> bool {
        self.counts.is_failing.load(Ordering::Relaxed)
    }

    pub(super) fn is_closing(&self) -> bool {
        *self.is_closing.borrow()
    }

    /// Like `flush`, but ends all retries, and waits for at most a few seconds.
    pub(super) async fn close(&self) {
        self.is_closing.send_replace(true);
        let _ = timeout(CLOSE_WAIT, self.flush()).await;
    }
}

/// The records of one export, and the request to report its end.
struct Batch<T> {
    records: Vec<T>,
    flush: Option<oneshot::Sender<()>>,
}

struct Exporter<E> {
    encoder: E,
    client: Client,
    node: Resource,
    closing: watch::Receiver<bool>,
    counts: Arc<SinkCounts>,
}

impl<E: Encoder> Exporter<E> {
    async fn run(self: Arc<Self>, items: mpsc::UnboundedReceiver<Item<E::Record>>) {
        let counts = Arc::clone(&self.counts);
        let batches = futures::stream::unfold((items, counts), |(mut items, counts)| async move {
            let batch = gather(&mut items, &counts).await?;
            Some((batch, (items, counts)))
        });
        let exports = batches.map(move |Batch { records, flush }| {
            Arc::clone(&self).export(records).map(move |()| flush)
        });
        // The results are in order, so a flush also waits for the batches before its own.
        let mut results = std::pin::pin!(exports.buffered(EXPORTS_MAX));
        while let Some(flush) = results.next().await {
            if let Some(done) = flush {
                // The caller may have stopped waiting.
                let _ = done.send(());
            }
        }
    }

    async fn export(self: Arc<Self>, records: Vec<E::Record>) {
        let count = records.len() as u64;
        if count == 0 {
            return;
        }
        // Redacting and converting a batch takes milliseconds.
        let this = Arc::clone(&self);
        let encoding =
            tokio::task::spawn_blocking(move || this.encoder.encode(&this.node, records));
        let lost = match encoding.await {
            Ok(request) => self.send(&request).await.map_or(count, |it| it.min(count)),
            Err(_) => count,
        };
        let counts = &self.counts;
        counts.exported.fetch_add(count - lost, Ordering::Relaxed);
        counts.dropped.fetch_add(lost, Ordering::Relaxed);
    }

    /// Returns the number of rejected records, or `None` if the request was not accepted.
    async fn send(&self, request: &E::Request) -> Option<u64> {
        let mut closing = self.closing.clone();
        let mut backoff = BACKOFF_MIN;
        loop {
            let result = self.client.send(request).await;
            let was_failing = self
                .counts
                .is_failing
                .swap(result.is_err(), Ordering::Relaxed);
            let failure = match result {
                Ok(rejected) => return Some(rejected),
                Err(failure) => failure,
            };
            if !was_failing {
                let is_retried = failure.retry_after.is_some();
                tracing::warn!(
                    error = failure.reason,
                    is_retried,
                    "cannot export {}",
                    E::SIGNAL
                );
            }
            // Giving up instead of waiting would send the next batch to a collector that has asked for a pause.
            let delay = failure.retry_after?.clamp(jittered(backoff), PAUSE_MAX);
            if *closing.borrow() {
                return None;
            }
            let _ = timeout(delay, closing.changed()).await;
            backoff = (2 * backoff).min(BACKOFF_MAX);
        }
    }
}

/// Returns between half of `delay` and all of it, so that the nodes do not return to a collector together.
fn jittered(delay: Duration) -> Duration {
    let random = getrandom::u32().unwrap_or(u32::MAX);
    delay.mul_f64(0.5 + f64::from(random) / f64::from(u32::MAX) / 2.0)
}

/// Collects records until the batch is full, the wait is over or a flush is requested.
async fn gather<T>(
    items: &mut mpsc::UnboundedReceiver<Item<T>>,
    counts: &SinkCounts,
) -> Option<Batch<T>> {
    let mut next = Some(items.recv().await?);
    let until = Instant::now() + BATCH_WAIT;
    let mut batch = Batch {
        records: Vec::new(),
        flush: None,
    };
    let mut batch_bytes = 0;
    while let Some(item) = next {
        match item {
            Item::Record(record, bytes) => {
                counts.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
                batch_bytes += bytes;
                batch.records.push(record);
            }
            Item::Flush(done) => batch.flush = Some(done),
        }
        if batch_bytes >= BATCH_BYTES || batch.flush.is_some() {
            break;
        }
        next = timeout_at(until, items.recv()).await.ok().flatten();
    }
    Some(batch)
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;

    use super::super::endpoint::{Endpoint, Signal};
    use super::*;

    struct Empty;

    impl Encoder for Empty {
        type Record = ();
        type Request = ExportTraceServiceRequest;
        const SIGNAL: &'static str = "records";

        fn encode(&self, _: &Resource, _: Vec<()>) -> Self::Request {
            Self::Request::default()
        }
    }

    /// Returns a queue whose collector answers its n-th request with `status(n)`, and the number of those requests.
    async fn with_collector(status: fn(u64) -> u16) -> (Queue<()>, Arc<AtomicU64>) {
        let requests = Arc::<AtomicU64>::default();
        let counted = Arc::clone(&requests);
        let respond = move || {
            let number = counted.fetch_add(1, Ordering::Relaxed);
            std::future::ready(StatusCode::from_u16(status(number)).unwrap())
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/v1/traces", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(respond)).into_future());
        let endpoint = Endpoint::resolve(Signal::Traces, Some(&url), &|_| None).unwrap();
        let queue = Queue::start(Empty, Client::new(endpoint.unwrap()).unwrap());
        queue.identify(Resource::builder_empty().build());
        (queue, requests)
    }

    fn counts(queue: &Queue<()>) -> [u64; 2] {
        [&queue.counts.exported, &queue.counts.dropped].map(|it| it.load(Ordering::Relaxed))
    }

    #[tokio::test]
    async fn an_outage_loses_nothing_and_a_rejection_is_not_retried() {
        let (queue, requests) =
            with_collector(|number| [503, 429, 200, 400][number as usize]).await;
        for expected in [[10, 0], [10, 10]] {
            (0..10).for_each(|_| queue.push((), 0));
            queue.flush().await;
            assert_eq!(counts(&queue), expected);
        }
        assert_eq!(requests.load(Ordering::Relaxed), 4);
    }

    #[tokio::test]
    async fn a_lasting_outage_bounds_the_queue_and_the_shutdown() {
        let (queue, _) = with_collector(|_| 503).await;
        (0..100).for_each(|_| queue.push((), (1 << 20) - RECORD_BYTES));
        assert_eq!(counts(&queue), [0, 68]);
        queue.close().await;
        assert_eq!(counts(&queue), [0, 100]);
    }
}

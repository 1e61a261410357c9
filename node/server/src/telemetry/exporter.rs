//! Exports message spans in batches to an OTLP endpoint over gRPC.
//!
//! Spans are dropped and counted if the queue is full, so telemetry never blocks a turn. Their ids derive from message
//! ids, so they are built here instead of by the SDK's tracer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use opentelemetry::trace::{
    Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{InstrumentationScope, KeyValue, Value};
use opentelemetry_otlp::tonic_types::transport::ClientTlsConfig;
use opentelemetry_otlp::{SpanExporter as OtlpExporter, WithExportConfig, WithTonicConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanExporter, SpanLinks};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;
use transport::{Attribute, HopKind, NodeId, Span, SpanSink, TraceContext};

use super::endpoint::endpoint;

/// The capacity of the export queue, about ten megabytes of spans.
const QUEUE_SPANS_MAX: usize = 32_768;
/// The maximum number of spans per request.
const BATCH_SPANS_MAX: usize = 512;
/// How long a batch waits for more spans.
const BATCH_WAIT: Duration = Duration::from_millis(200);
/// The timeout of an export request.
const EXPORT_DEADLINE: Duration = Duration::from_secs(5);

enum Message {
    Span(Box<Span>),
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

/// A span sink that exports over OTLP.
pub struct OtlpSink {
    queue: mpsc::Sender<Message>,
    process: watch::Sender<Option<Resource>>,
    counts: Arc<SinkCounts>,
}

impl OtlpSink {
    /// Starts the background exporter, which waits for [`OtlpSink::identify`]. The endpoint need not be reachable.
    ///
    /// # Errors
    /// If the address is invalid.
    pub fn start(address: &str) -> anyhow::Result<OtlpSink> {
        let url = endpoint(address)?;
        let mut builder = OtlpExporter::builder()
            .with_tonic()
            .with_endpoint(url.as_str())
            .with_timeout(EXPORT_DEADLINE);
        if url.scheme() == "https" {
            builder = builder.with_tls_config(ClientTlsConfig::new().with_native_roots());
        }
        let exporter = builder.build()?;
        let (queue, waiting) = mpsc::channel(QUEUE_SPANS_MAX);
        let (process, known) = watch::channel(None);
        let counts = Arc::new(SinkCounts::default());
        tokio::spawn(export(exporter, known, waiting, Arc::clone(&counts)));
        Ok(OtlpSink {
            queue,
            process,
            counts,
        })
    }

    /// Sets the resource attributes. The id is unique; the name may be a host name that several nodes share.
    pub fn identify(&self, node: NodeId, name: &str) {
        let resource = Resource::builder_empty().with_attributes([
            KeyValue::new("service.name", "troupe"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            // Decimal, as in `cluster status` and the HTTP API.
            KeyValue::new("service.instance.id", node.0.to_string()),
            KeyValue::new("troupe.node.name", name.to_owned()),
        ]);
        self.process.send_replace(Some(resource.build()));
    }

    /// Returns the export counters.
    #[must_use]
    pub fn counts(&self) -> Arc<SinkCounts> {
        Arc::clone(&self.counts)
    }

    /// Waits until all previously recorded spans are exported or dropped.
    pub async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.queue.send(Message::Flush(done)).await.is_ok() {
            // An error means that the exporter ended, so that nothing is left to wait for.
            let _ = flushed.await;
        }
    }
}

impl SpanSink for OtlpSink {
    fn is_enabled(&self) -> bool {
        true
    }

    fn record(&self, span: Span) {
        if span.context.is_sampled() && self.queue.try_send(Message::Span(Box::new(span))).is_err()
        {
            self.counts.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn export(
    mut exporter: OtlpExporter,
    mut process: watch::Receiver<Option<Resource>>,
    mut queue: mpsc::Receiver<Message>,
    counts: Arc<SinkCounts>,
) {
    match process.wait_for(Option::is_some).await.as_deref() {
        Ok(Some(resource)) => exporter.set_resource(resource),
        // The node did not start.
        _ => return,
    }
    let scope = InstrumentationScope::builder("troupe").build();
    let mut failing = false;
    while let Some(first) = queue.recv().await {
        let (batch, flush) = gather(first, &mut queue, &scope).await;
        let size = batch.len() as u64;
        if size > 0 {
            let error = send(&exporter, batch).await;
            match error {
                None => counts.exported.fetch_add(size, Ordering::Relaxed),
                Some(_) => counts.dropped.fetch_add(size, Ordering::Relaxed),
            };
            if let Some(error) = error.as_ref().filter(|_| !failing) {
                tracing::warn!(%error, "cannot export traces; dropping spans until the endpoint recovers");
            }
            failing = error.is_some();
        }
        if let Some(done) = flush {
            // The caller may have stopped waiting.
            let _ = done.send(());
        }
    }
}

async fn send(exporter: &OtlpExporter, batch: Vec<SpanData>) -> Option<String> {
    match timeout(EXPORT_DEADLINE, exporter.export(batch)).await {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(error.to_string()),
        Err(_) => Some("the export timed out".to_owned()),
    }
}

/// Collects spans until the batch is full, the wait is over or a flush is requested.
async fn gather(
    first: Message,
    queue: &mut mpsc::Receiver<Message>,
    scope: &InstrumentationScope,
) -> (Vec<SpanData>, Option<oneshot::Sender<()>>) {
    let until = tokio::time::Instant::now() + BATCH_WAIT;
    let mut batch = Vec::new();
    let mut next = Some(first);
    while let Some(message) = next {
        match message {
            Message::Span(span) => batch.push(span_data(*span, scope)),
            Message::Flush(done) => return (batch, Some(done)),
        }
        if batch.len() >= BATCH_SPANS_MAX {
            break;
        }
        next = tokio::time::timeout_at(until, queue.recv())
            .await
            .ok()
            .flatten();
    }
    (batch, None)
}

fn span_data(span: Span, scope: &InstrumentationScope) -> SpanData {
    let attributes = span.attributes.into_iter().map(|(name, value)| {
        let value = match value {
            Attribute::Text(text) => Value::from(text),
            Attribute::Integer(number) => Value::from(number),
        };
        KeyValue::new(name, value)
    });
    let mut links = SpanLinks::default();
    links.links = span
        .links
        .iter()
        .map(|link| Link::new(span_context(link), Vec::new(), 0))
        .collect();
    SpanData {
        span_context: span_context(&span.context),
        parent_span_id: span.parent.map_or(SpanId::INVALID, SpanId::from_bytes),
        parent_span_is_remote: matches!(span.hop, HopKind::Deliver | HopKind::Door),
        span_kind: kind(span.hop),
        name: span.hop.name().into(),
        start_time: time(span.start_unix_nanos),
        end_time: time(span.end_unix_nanos),
        attributes: attributes.collect(),
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links,
        status: span.error.map_or(Status::Unset, Status::error),
        instrumentation_scope: scope.clone(),
    }
}

fn span_context(context: &TraceContext) -> SpanContext {
    SpanContext::new(
        TraceId::from_bytes(context.trace_id),
        SpanId::from_bytes(context.span_id),
        TraceFlags::new(context.flags),
        true,
        TraceState::NONE,
    )
}

fn kind(hop: HopKind) -> SpanKind {
    match hop {
        HopKind::Door => SpanKind::Server,
        HopKind::Send => SpanKind::Producer,
        HopKind::Deliver => SpanKind::Consumer,
        HopKind::Effect => SpanKind::Client,
        HopKind::Commit | HopKind::Turn | HopKind::Timer => SpanKind::Internal,
    }
}

fn time(unix_nanos: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_nanos(unix_nanos)
}

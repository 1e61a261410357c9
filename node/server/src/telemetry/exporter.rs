//! Samples spans and exports them in batches over OTLP.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context as _;
use opentelemetry::trace::{SpanKind, TraceContextExt, TraceId};
use opentelemetry::{Context, InstrumentationScope, KeyValue};
use opentelemetry_otlp::tonic_types::transport::ClientTlsConfig;
use opentelemetry_otlp::{
    Protocol, SpanExporter as OtlpExporter, WithExportConfig, WithHttpConfig, WithTonicConfig,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::EnvResourceDetector;
use opentelemetry_sdk::trace::{Config, SamplingDecision, ShouldSample, SpanData, SpanExporter};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout, timeout_at};
use transport::{NodeId, Span, SpanSink, Stamp};

use super::endpoint::{Endpoint, variable};
use super::http_client::BlockingClient;
use super::operations;
use super::queue::{Item, Queue, SinkCounts};
use super::spans::{span_context, span_data};

/// The maximum number of spans per request.
const BATCH_SPANS_MAX: usize = 512;
/// How long a batch waits for more spans.
const BATCH_WAIT: Duration = Duration::from_millis(200);

/// A span sink that exports over OTLP.
pub struct OtlpSink {
    queue: Queue,
    sampler: Box<dyn ShouldSample>,
    resource: watch::Sender<Option<Resource>>,
}

impl OtlpSink {
    /// Starts the exporter if the `otlp` setting or the environment names an endpoint, which need not be reachable.
    /// Spans are queued until [`OtlpSink::identify`] is called.
    ///
    /// # Errors
    /// If the setting is invalid. The environment is often shared with other programs, so an error there is only logged.
    pub fn start(setting: Option<&str>) -> anyhow::Result<Option<OtlpSink>> {
        let started = Endpoint::resolve(setting, &variable)
            .and_then(|endpoint| endpoint.as_ref().map(OtlpSink::connect).transpose());
        match setting {
            Some(address) => started.with_context(|| format!("cannot send traces to `{address}`")),
            None => Ok(started.unwrap_or_else(|error| {
                tracing::warn!("traces are not exported; check OTEL_EXPORTER_OTLP_*: {error:#}");
                None
            })),
        }
    }

    fn connect(endpoint: &Endpoint) -> anyhow::Result<OtlpSink> {
        let exporter = otlp_exporter(endpoint)?;
        let (queue, items) = Queue::new();
        let (resource, identified) = watch::channel(None);
        let counts = Arc::clone(&queue.counts);
        tokio::spawn(export(
            exporter,
            endpoint.timeout,
            identified,
            items,
            counts,
        ));
        operations::export_to(queue.clone());
        Ok(OtlpSink {
            queue,
            // The SDK reads OTEL_TRACES_SAMPLER and its argument.
            sampler: Config::default().sampler,
            resource,
        })
    }

    /// Identifies this node in exported spans. Includes the id, because several nodes may share a host name.
    pub fn identify(&self, node: NodeId, name: &str) {
        let service = variable("OTEL_SERVICE_NAME").map(|name| KeyValue::new("service.name", name));
        let resource = Resource::builder_empty()
            .with_attributes([
                KeyValue::new("service.name", "troupe"),
                KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
                // Decimal, as in `cluster status` and the HTTP API.
                KeyValue::new("service.instance.id", node.0.to_string()),
                KeyValue::new("troupe.node.name", name.to_owned()),
            ])
            .with_detector(Box::new(EnvResourceDetector::new()))
            .with_attributes(service);
        self.resource.send_replace(Some(resource.build()));
    }

    /// Returns the export counters.
    #[must_use]
    pub fn counts(&self) -> Arc<SinkCounts> {
        Arc::clone(&self.queue.counts)
    }

    /// Waits until all previously recorded spans are exported or dropped.
    pub async fn flush(&self) {
        self.queue.flush().await;
    }
}

impl SpanSink for OtlpSink {
    fn is_enabled(&self) -> bool {
        true
    }

    fn samples(&self, stamp: &Stamp) -> bool {
        let trace = &stamp.trace;
        let parent = stamp
            .continues_trace()
            .then(|| Context::new().with_remote_span_context(span_context(trace)));
        let id = TraceId::from_bytes(trace.trace_id);
        let result =
            self.sampler
                .should_sample(parent.as_ref(), id, "", &SpanKind::Server, &[], &[]);
        result.decision == SamplingDecision::RecordAndSample
    }

    fn record(&self, span: Span) {
        self.queue.push(Item::Message(Box::new(span)));
    }
}

/// Builds the OTLP client. The SDK reads the `OTEL_*` variables for headers and compression.
fn otlp_exporter(endpoint: &Endpoint) -> anyhow::Result<OtlpExporter> {
    let url = endpoint.url.as_str();
    if endpoint.is_http {
        let builder = OtlpExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_http_client(BlockingClient::new(endpoint.timeout));
        return Ok(builder.with_endpoint(url).build()?);
    }
    let mut builder = OtlpExporter::builder()
        .with_tonic()
        .with_protocol(Protocol::Grpc)
        .with_timeout(endpoint.timeout);
    if endpoint.url.scheme() == "https" {
        builder = builder.with_tls_config(ClientTlsConfig::new().with_native_roots());
    }
    Ok(builder.with_endpoint(url).build()?)
}

async fn export(
    mut exporter: OtlpExporter,
    limit: Duration,
    mut resource: watch::Receiver<Option<Resource>>,
    mut items: mpsc::Receiver<Item>,
    counts: Arc<SinkCounts>,
) {
    match resource.wait_for(Option::is_some).await.as_deref() {
        Ok(Some(resource)) => exporter.set_resource(resource),
        // The node failed to start, so `identify` was never called.
        _ => return,
    }
    let scope = InstrumentationScope::builder("troupe").build();
    let mut failing = false;
    while let Some(first) = items.recv().await {
        let (batch, flush) = gather(first, &mut items, &scope).await;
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

/// Collects spans until the batch is full, the wait is over or a flush is requested.
async fn gather(
    first: Item,
    items: &mut mpsc::Receiver<Item>,
    scope: &InstrumentationScope,
) -> (Vec<SpanData>, Option<oneshot::Sender<()>>) {
    let until = Instant::now() + BATCH_WAIT;
    let mut batch = Vec::new();
    let mut next = Some(first);
    while let Some(item) = next {
        match item {
            Item::Message(span) => batch.push(span_data(*span, scope)),
            Item::Operation(span) => batch.push(*span),
            Item::Flush(done) => return (batch, Some(done)),
        }
        if batch.len() >= BATCH_SPANS_MAX {
            break;
        }
        next = timeout_at(until, items.recv()).await.ok().flatten();
    }
    (batch, None)
}

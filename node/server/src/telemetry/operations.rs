//! Spans of the node's own work, such as deploys and snapshots, through `tracing-opentelemetry`.
//!
//! Only `tracing` spans with the target `troupe::operation` are exported. They exist without an exporter too, so that
//! the log records of one operation share a trace id.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry::Context;
use opentelemetry::trace::{Status, TraceContextExt, TraceId, TracerProvider};
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SdkTracerProvider, SpanData, SpanProcessor};
use parking_lot::Mutex;
use tracing::{Instrument, Level, Span, Subscriber};
use tracing_opentelemetry::OpenTelemetrySpanExt;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::registry::LookupSpan;
use transport::TraceContext;

use super::queue::Queue;
use super::spans::{QueuedSpan, span_context};

/// The export queue for operation spans. It is global like the `tracing` subscriber, so if a process runs several
/// nodes, as `troupe demo` does, the node that started last exports all of these spans.
static QUEUE: Mutex<Option<Arc<Queue<QueuedSpan>>>> = Mutex::new(None);

/// Creates an operation span from a name and fields, as `tracing::info_span!` does.
macro_rules! operation {
    ($($arguments:tt)*) => { tracing::info_span!(target: "troupe::operation", $($arguments)*) };
}
pub(crate) use operation;

/// Runs `work` in an operation span, and marks the span as failed if the work fails.
pub(crate) async fn traced<T, E: Display>(
    span: Span,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let result = work.instrument(span.clone()).await;
    if let Err(error) = &result {
        span.set_status(Status::error(error.to_string()));
    }
    result
}

/// Makes `span` a child of `parent`, the trace context of a message, if there is one.
pub(crate) fn child_of(parent: Option<&TraceContext>, span: Span) -> Span {
    if let Some(parent) = parent {
        // This fails only if logging was not initialized, as in unit tests.
        let _ = span.set_parent(Context::new().with_remote_span_context(span_context(parent)));
    }
    span
}

/// Returns the trace id of the operation that this thread is running.
pub(super) fn current_trace() -> Option<TraceId> {
    let id = Context::map_current(|context| context.span().span_context().trace_id());
    (id != TraceId::INVALID).then_some(id)
}

pub(super) fn export_to(queue: Arc<Queue<QueuedSpan>>) {
    *QUEUE.lock() = Some(queue);
}

/// Returns the layer that turns operation spans into OpenTelemetry spans.
pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    let provider = SdkTracerProvider::builder().with_span_processor(Enqueue);
    tracing_opentelemetry::layer()
        .with_tracer(provider.build().tracer("troupe"))
        .with_location(false)
        .with_target(false)
        .with_threads(false)
        .with_tracked_inactivity(false)
        .with_filter(Targets::new().with_target("troupe::operation", Level::INFO))
}

#[derive(Debug)]
struct Enqueue;

impl SpanProcessor for Enqueue {
    fn on_start(&self, _span: &mut opentelemetry_sdk::trace::Span, _context: &Context) {}

    fn on_end(&self, span: SpanData) {
        if let Some(queue) = &*QUEUE.lock() {
            queue.push(QueuedSpan::Converted(Box::new(span), None), 0);
        }
    }

    // Nothing to do here: the node flushes the export queue when it stops.
    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _timeout: Duration) -> OTelSdkResult {
        Ok(())
    }
}

//! Exports the spans of programs, and tells the followers through the log how far it has come.
//!
//! A span is exported twice only if its leader fails between the export and that commit, or changes while the collector fails.

use std::sync::Arc;
use std::time::Duration;

use cluster::dispatch::Dispatch;
use cluster::message::Body;
use cluster::{Action, Command, SystemState};
use futures::future::BoxFuture;
use transport::headers::TRACEPARENT;
use transport::{HeaderError, Headers, ShardId, Stamp, TraceContext};
use vm::spans::Trace;

use super::DriverParts;
use crate::routing::Router;
use crate::state_machine::span_backlog::LedBatch;

/// The pause after an export. It bounds the number of log entries that tracing adds.
const INTERVAL: Duration = Duration::from_millis(200);
/// How long a new leader waits for its predecessor to report a last export.
const TAKEOVER: Duration = Duration::from_millis(500);
/// How long a former leader tries to make that report.
const REPORT_DEADLINE: Duration = Duration::from_secs(5);
/// The size of one export, which is far below that of the sink's queue.
const CHUNK_BYTES: usize = 2 << 20;

/// Receives the spans of the programs that this node runs as their leader.
pub trait ProgramSpanSink: std::fmt::Debug + Send + Sync {
    /// Returns whether this node wants the spans of programs in this cluster.
    fn wants_programs(&self, cluster: &SystemState) -> bool;

    /// Returns whether a trace is exported.
    fn samples_trace(&self, trace: Trace) -> bool;

    /// Queues spans, and counts `dropped` others as lost.
    fn record_spans(&self, batches: Vec<LedBatch>, dropped: u64);

    /// Queues the span of a failed attempt of a request. The times are Unix nanoseconds.
    fn record_failed_attempt(&self, request: &Dispatch, times: (u64, u64), error: &str);

    /// Queues the span that shows that a new leader has taken over a request.
    fn record_takeover(&self, request: &Dispatch, unix_nanos: u64);

    /// Returns whether the last attempt to export has failed.
    fn is_failing(&self) -> bool;

    /// Waits until the queued spans are exported or dropped.
    fn flush_spans(&self) -> BoxFuture<'_, ()>;
}

/// Queues the rest of the backlog if the leadership ends while the collector fails. Until an upgrade is finalized, the
/// backlog is not stored, so the next leader may lack it.
struct BacklogGuard<'a>(&'a DriverParts, &'a dyn ProgramSpanSink);

impl Drop for BacklogGuard<'_> {
    fn drop(&mut self) {
        let BacklogGuard(parts, sink) = self;
        if sink.is_failing()
            && !parts.router.states.borrow().semantics.stores_spans()
            && let Some(chunk) = parts.span_backlog.take(usize::MAX)
        {
            sink.record_spans(chunk.batches, chunk.dropped);
        }
    }
}

/// Exports the group's backlog while this node is the leader.
pub(super) async fn export(parts: Arc<DriverParts>) {
    let Some(sink) = &parts.program_spans else {
        return;
    };
    let _guard = BacklogGuard(&parts, &**sink);
    tokio::time::sleep(TAKEOVER).await;
    loop {
        let Some(chunk) = parts.span_backlog.take(CHUNK_BYTES) else {
            tokio::time::sleep(INTERVAL).await;
            continue;
        };
        let is_last = parts.span_backlog.is_empty();
        sink.record_spans(chunk.batches, chunk.dropped);
        // The spans leave this node even if it now loses its leadership, so the report must outlast this task.
        let _ = tokio::spawn(report(
            Arc::clone(sink),
            Arc::clone(&parts.router),
            parts.shard,
            chunk.unit,
        ))
        .await;
        if is_last {
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

/// Logs an export once it has ended, through whichever node leads then.
async fn report(sink: Arc<dyn ProgramSpanSink>, router: Arc<Router>, shard: ShardId, unit: u64) {
    sink.flush_spans().await;
    let commands = vec![Command::SpansExported(unit)];
    if let Err(error) = router.submit(shard, commands, REPORT_DEADLINE).await {
        tracing::debug!(%shard, %error, "cannot log an export of spans; the next leader may repeat it");
    }
}

/// Marks the open requests that a new leader takes over. It sends them again, or fails a broken stream.
pub(super) fn mark_takeover(parts: &DriverParts, pending: &[Action]) {
    for action in pending {
        if let (Action::Dispatch(request), Some(sink)) = (action, &parts.program_spans) {
            sink.record_takeover(request, parts.clock.unix_nanos());
        }
    }
}

/// Returns the trace context for the receiver of a message, if the span of a program has sent it.
pub(super) fn context_of(parts: &DriverParts, stamp: &Stamp, body: &Body) -> Option<TraceContext> {
    let (span, sink) = body.span().zip(parts.program_spans.as_ref())?;
    let of_story = &stamp.trace;
    let mut context = TraceContext {
        trace_id: span.trace.id,
        span_id: span.id,
        flags: of_story.flags,
        state: of_story
            .state
            .clone()
            .filter(|_| of_story.trace_id == span.trace.id),
    };
    context.set_sampled(sink.samples_trace(span.trace));
    Some(context)
}

/// Returns the headers that identify a message on the bus.
pub(super) fn headers_of(
    parts: &DriverParts,
    stamp: &Stamp,
    body: &Body,
) -> Result<Headers, HeaderError> {
    let Some(trace) = context_of(parts, stamp, body) else {
        return Ok(Headers::of_stamp(stamp));
    };
    let parent = trace.traceparent();
    let mut headers = Headers::of_stamp(&Stamp { trace, ..*stamp });
    // The parent that derives from the stamp is a runtime span.
    headers.set(TRACEPARENT, parent)?;
    Ok(headers)
}

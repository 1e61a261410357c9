//! Queues the spans of programs for export, with those of client requests and failed attempts.

use std::sync::Arc;

use cluster::SystemState;
use cluster::dispatch::Dispatch;
use cluster_raft::leadership::ProgramSpanSink;
use cluster_raft::state_machine::span_backlog::{LedBatch, span_bytes};
use futures::future::BoxFuture;
use opentelemetry::trace::{SpanKind, Status};
use transport::{Address, MessageId, Span, Stamp};
use vm::spans::{EndedSpan, Operation, SpanContext, SpanError, Trace};

use super::exporter::OtlpSink;
use super::program_spans::{plain, set, set_error, set_instance, set_rpc};
use super::selection::SpanSelection;
use super::spans::QueuedSpan;

/// A client's request, as the first span of a program's trace.
pub(crate) struct ClientRequest<'a> {
    /// The requested operation, such as `start`.
    pub(crate) action: &'static str,
    pub(crate) to: &'a Address,
    pub(crate) stamp: &'a Stamp,
}

impl OtlpSink {
    fn record_program_span(&self, ended: EndedSpan, run: &Arc<LedBatch>) {
        let span = &ended.span;
        let announced = match span.operation {
            Operation::OpenRequest { .. } => span.parent,
            Operation::Request(_) => {
                self.open_requests.end(span.context.id);
                None
            }
            _ => None,
        };
        let bytes = span_bytes(&ended);
        let queued = QueuedSpan::Program(Box::new(ended), Arc::clone(run));
        match announced {
            Some(request) => self.open_requests.begin(request, queued),
            None => self.queue.push(queued, bytes),
        }
    }

    /// Queues a child of the span that has sent a request. The times are Unix nanoseconds.
    fn record_within(
        &self,
        request: &Dispatch,
        name: &str,
        (start, end): (u64, u64),
        status: Status,
    ) {
        let Some(parent) = request
            .body
            .span()
            .filter(|it| self.samples_trace(it.trace))
        else {
            return;
        };
        let unique = u128::from(u64::from_le_bytes(parent.id)) << 64 | u128::from(start);
        let context = SpanContext {
            id: transport::trace::request_span_id(MessageId(unique.to_le_bytes())),
            time_us: (start / 1000).max(parent.time_us),
            ..parent
        };
        let mut span = plain(name.to_owned(), &context, Some(parent.id), end / 1000);
        set(&mut span, "troupe.try", i64::from(request.attempt));
        if let Some(instance) = &request.from {
            set_instance(&mut span, instance);
        }
        span.status = status;
        self.queue.push(
            QueuedSpan::Converted(Box::new(span), request.from.clone()),
            0,
        );
    }

    /// Queues the span of a request, given the runtime's span of it and the code of its error.
    pub(crate) fn record_request(&self, request: &ClientRequest<'_>, gateway: &Span, code: &str) {
        let ClientRequest { action, to, stamp } = *request;
        let context = SpanContext {
            trace: Trace {
                id: stamp.trace.trace_id,
                is_external: stamp.continues_trace(),
            },
            id: transport::trace::request_span_id(stamp.id),
            // Its children have the shard's time, in whole milliseconds.
            time_us: stamp.time.millis().saturating_mul(1000),
        };
        let elapsed_us = gateway
            .end_unix_nanos
            .saturating_sub(gateway.start_unix_nanos)
            / 1000;
        let name = format!("{action} {}", to.name());
        let mut span = plain(name, &context, gateway.parent, context.time_us + elapsed_us);
        span.parent_span_is_remote = true;
        set_rpc(&mut span, SpanKind::Server, "troupe", Some(action));
        set_instance(&mut span, to);
        set(&mut span, "troupe.message.id", stamp.id.to_string());
        if let Some(error) = &gateway.error {
            set_error(&mut span, &SpanError::new(code, error, ""));
        }
        self.queue
            .push(QueuedSpan::Converted(Box::new(span), None), 0);
    }
}

impl ProgramSpanSink for OtlpSink {
    fn wants_programs(&self, cluster: &SystemState) -> bool {
        self.select_for(cluster) != SpanSelection::Runtime
    }

    fn samples_trace(&self, trace: Trace) -> bool {
        // A shard records only the traces that a gateway has sampled, and those that it begins itself.
        trace.is_external || self.samples_root(trace.id)
    }

    fn record_spans(&self, batches: Vec<LedBatch>, dropped: u64) {
        self.queue.count_dropped(dropped);
        for mut batch in batches {
            let mut spans = std::mem::take(&mut batch.batch.spans);
            spans.retain(|it| self.samples_trace(it.span.context.trace));
            let run = Arc::new(batch);
            for span in spans {
                self.record_program_span(span, &run);
            }
        }
    }

    fn record_failed_attempt(&self, request: &Dispatch, times: (u64, u64), error: &str) {
        // The span of a call with one attempt has the same error.
        if request.attempts != Some(1) {
            let status = Status::error(SpanError::new("", error, "").message);
            self.record_within(request, "failed attempt", times, status);
        }
    }

    fn record_takeover(&self, request: &Dispatch, unix_nanos: u64) {
        self.record_within(
            request,
            "leader changed",
            (unix_nanos, unix_nanos),
            Status::Unset,
        );
    }

    fn is_failing(&self) -> bool {
        self.queue.is_failing()
    }

    fn flush_spans(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.queue.flush().await;
            // A stopping node gives up on a failing collector. Logging that export would keep the next leader from repeating it.
            if self.queue.is_closing() {
                std::future::pending::<()>().await;
            }
        })
    }
}

//! Converts message spans to the types of the OpenTelemetry SDK.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use cluster_raft::state_machine::span_backlog::LedBatch;
use opentelemetry::trace::{
    Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{InstrumentationScope, KeyValue, Value};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use transport::{Address, Attribute, HopKind, Span, TraceContext};
use vm::spans::EndedSpan;

/// A span in the export queue.
#[derive(Debug)]
pub(super) enum QueuedSpan {
    /// A span for a message. The export task converts it to the SDK's type, so that messages are not slowed down.
    Message(Box<Span>),
    /// A span of a program, with its run.
    Program(Box<EndedSpan>, Arc<LedBatch>),
    /// A span of the node, or of this instance.
    Converted(Box<SpanData>, Option<Address>),
}

pub(super) fn span_data(span: Span, scope: &InstrumentationScope) -> SpanData {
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
        parent_span_is_remote: matches!(span.hop, HopKind::Deliver | HopKind::Gateway),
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

pub(super) fn span_context(context: &TraceContext) -> SpanContext {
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
        HopKind::Gateway => SpanKind::Server,
        HopKind::Send => SpanKind::Producer,
        HopKind::Deliver => SpanKind::Consumer,
        HopKind::Effect => SpanKind::Client,
        HopKind::Commit | HopKind::Turn | HopKind::Timer => SpanKind::Internal,
    }
}

fn time(unix_nanos: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_nanos(unix_nanos)
}

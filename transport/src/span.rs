//! Tracing spans for the stages (hops) that a message passes through, and the trait that receives finished spans.
//!
//! Span ids are derived from message ids, so every node computes the same id for a hop. The sink batches and exports.

use crate::stamp::Stamp;
use crate::trace::{HopKind, TraceContext};

/// The value of a span's attribute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Attribute {
    /// A string, such as a worker's name.
    Text(String),
    /// A count, such as instructions.
    Integer(i64),
}

/// A finished tracing span for one stage (hop) of a message, such as its commit or the turn that processed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The kind of hop, which determines the span's name.
    pub hop: HopKind,
    /// The trace id and this span's own id.
    pub context: TraceContext,
    /// The parent span, or `None` for the root of a trace.
    pub parent: Option<[u8; 8]>,
    /// Start time in nanoseconds since 1970.
    pub start_unix_nanos: u64,
    /// End time in nanoseconds since 1970.
    pub end_unix_nanos: u64,
    /// Attributes, named by OpenTelemetry conventions.
    pub attributes: Vec<(&'static str, Attribute)>,
    /// Links to related spans other than the parent.
    pub links: Vec<TraceContext>,
    /// The error, if the hop failed.
    pub error: Option<String>,
}

/// Receives finished spans. Never blocks or fails: it drops and counts the spans that it cannot accept.
pub trait SpanSink: Send + Sync + 'static {
    /// Returns whether spans are exported. If not, callers can skip creating them.
    fn is_enabled(&self) -> bool;
    /// Returns whether the trace of a message is sampled. The result depends only on the trace, so that nodes with the
    /// same settings agree.
    fn samples(&self, stamp: &Stamp) -> bool {
        stamp.trace.is_sampled()
    }
    /// Records one span.
    fn record(&self, span: Span);
}

/// A sink that discards all spans.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoSpans;

impl SpanSink for NoSpans {
    fn is_enabled(&self) -> bool {
        false
    }

    fn record(&self, _span: Span) {}
}

//! Records the spans of a program: which run, handler, step, request or wait was active, and how each ended.
//!
//! Recording only observes a turn. It changes no heap and charges nothing, so a turn has the same result with and
//! without it. Ids derive from the turn's input, so all replicas compute the same spans.

mod notices;
mod outcomes;
mod recorder;
mod requests;
mod waits;

pub use crate::protocol::spans::{
    EndedSpan, Ending, Operation, Origin, Request, Span, SpanContext, SpanError, SpanId, Trace,
    Wait, WaitKind,
};
pub(crate) use outcomes::end_all;
pub(crate) use recorder::Recorder;
pub(crate) use requests::{is_schedule_probe, type_of};

/// The spans that one turn has ended.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TurnSpans {
    /// The spans, in the order in which they ended.
    pub ended: Vec<EndedSpan>,
    /// The run or handler to which the turn belongs, if it is traced.
    pub current: Option<SpanContext>,
}

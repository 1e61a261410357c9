//! W3C trace context: the trace and span that a message continues.
//!
//! Trace and span ids are derived from message ids, so a replay produces the same trace. They are never all zero.
//! Source: W3C Trace Context, <https://www.w3.org/TR/trace-context/>.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use crate::ids::{IdError, MessageId, ShardId, read_hex, write_hex};
use crate::limits::TRACE_STATE_BYTES_MAX;

/// The W3C flag that marks a trace as sampled.
pub const FLAG_SAMPLED: u8 = 1;

/// An invalid trace context.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TraceError {
    /// Not of the form `VERSION-TRACE-SPAN-FLAGS`.
    #[error(
        "invalid traceparent; expected 00-TRACE-SPAN-FLAGS with 32, 16 and 2 hexadecimal digits"
    )]
    Form,
    /// A part is not lower-case hexadecimal of the required length.
    #[error("{0}")]
    Digits(#[from] IdError),
    /// Version ff, which W3C forbids.
    #[error("version ff is not allowed")]
    Version,
    /// A trace or span id of zeros, which W3C forbids.
    #[error("trace id and span id must not be all zero")]
    Zero,
    /// The `tracestate` is empty, too long or not printable ASCII.
    #[error(
        "invalid tracestate; expected printable ASCII of at most {TRACE_STATE_BYTES_MAX} bytes"
    )]
    State,
}

/// Vendor-specific trace data, propagated unchanged.
#[derive(Clone, PartialEq, Eq)]
pub struct TraceState(Arc<str>);

/// A W3C trace context: the contents of the `traceparent` and `tracestate` headers.
#[derive(Clone, PartialEq, Eq)]
pub struct TraceContext {
    /// The trace id; never all zeros.
    pub trace_id: [u8; 16],
    /// The id of the span that becomes the parent of the receiver's spans; never all zeros.
    pub span_id: [u8; 8],
    /// W3C flags; bit 0: sampled.
    pub flags: u8,
    /// The caller's `tracestate`, if any.
    pub state: Option<TraceState>,
}

/// The stage (hop) of a message that a span represents. The numbers are hashed into span ids and must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum HopKind {
    /// The message entered a gateway.
    Gateway = 1,
    /// The message was replicated: from its append to the raft log until its commit.
    Commit = 2,
    /// The turn that processed the message.
    Turn = 3,
    /// The message left its sender's shard.
    Send = 4,
    /// The message arrived at its target's shard.
    Deliver = 5,
    /// A request to an external service.
    Effect = 6,
    /// A timer fired.
    Timer = 7,
}

impl HopKind {
    /// Returns the hop with this number.
    pub(crate) const fn numbered(number: u8) -> Option<Self> {
        Some(match number {
            1 => Self::Gateway,
            2 => Self::Commit,
            3 => Self::Turn,
            4 => Self::Send,
            5 => Self::Deliver,
            6 => Self::Effect,
            7 => Self::Timer,
            _ => return None,
        })
    }

    /// Returns the name of the span.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Gateway => "door",
            Self::Commit => "commit",
            Self::Turn => "turn",
            Self::Send => "send",
            Self::Deliver => "deliver",
            Self::Effect => "effect",
            Self::Timer => "timer",
        }
    }
}

impl TraceContext {
    /// Creates a sampled context for a message that entered the cluster without one. The trace id equals the message's
    /// id, so either can be used to find the other.
    #[must_use]
    pub fn root(id: MessageId) -> Self {
        let span_id = span_id(id, HopKind::Gateway);
        Self {
            trace_id: Self::trace_of(id),
            span_id,
            flags: FLAG_SAMPLED,
            state: None,
        }
    }

    /// Returns the trace id for a message that entered the cluster without a trace context.
    pub(crate) fn trace_of(root: MessageId) -> [u8; 16] {
        if root.0 == [0; 16] {
            NON_ZERO_TRACE
        } else {
            root.0
        }
    }

    /// Returns a copy of this context whose span id is the one derived from message `id` and the stage `hop`.
    #[must_use]
    pub fn child(&self, id: MessageId, hop: HopKind) -> Self {
        Self {
            span_id: span_id(id, hop),
            ..self.clone()
        }
    }

    /// Returns whether this trace is sampled.
    #[must_use]
    pub const fn is_sampled(&self) -> bool {
        self.flags & FLAG_SAMPLED != 0
    }

    /// Sets or clears the sampled flag.
    pub const fn set_sampled(&mut self, is_sampled: bool) {
        self.flags = self.flags & !FLAG_SAMPLED | is_sampled as u8;
    }

    /// Returns the value of the `traceparent` header.
    #[must_use]
    pub fn traceparent(&self) -> String {
        self.to_string()
    }

    /// Parses `traceparent` and an optional `tracestate`. An invalid `tracestate` is ignored, as W3C specifies. An
    /// invalid `traceparent` is an error.
    pub fn parse(traceparent: &str, tracestate: Option<&str>) -> Result<Self, TraceError> {
        let mut context: Self = traceparent.parse()?;
        context.state = tracestate.and_then(|state| TraceState::new(state).ok());
        Ok(context)
    }
}

/// Replaces a trace id of zeros, which W3C forbids.
const NON_ZERO_TRACE: [u8; 16] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];

/// Returns the span id for one hop of a message: XXH3 over the message id and the hop's number.
#[must_use]
pub fn span_id(id: MessageId, hop: HopKind) -> [u8; 8] {
    numbered_span_id(id, hop as u8)
}

/// Returns the id of the span that stands for a client's request among the spans of a program.
#[must_use]
pub fn request_span_id(id: MessageId) -> [u8; 8] {
    // No hop has this number.
    numbered_span_id(id, 0)
}

fn numbered_span_id(id: MessageId, number: u8) -> [u8; 8] {
    let mut layout = [0u8; 17];
    layout[..16].copy_from_slice(&id.0);
    layout[16] = number;
    xxh3_64(&layout).max(1).to_be_bytes()
}

/// Returns the span id for one transfer (leg) of a message between shards. A message addressed to a worker name has
/// several legs, because it first goes to the shard that routes that name. A leg is identified by its source shard and
/// its sequence number on that shard's channel, both of which stay the same on every resend.
#[must_use]
pub fn leg_span_id(id: MessageId, hop: HopKind, source: ShardId, number: u64) -> [u8; 8] {
    let mut layout = [0u8; 29];
    layout[..16].copy_from_slice(&id.0);
    layout[16] = hop as u8;
    layout[17..21].copy_from_slice(&source.0.to_le_bytes());
    layout[21..].copy_from_slice(&number.to_le_bytes());
    xxh3_64(&layout).max(1).to_be_bytes()
}

impl fmt::Display for TraceContext {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut trace, mut span) = ([0u8; 32], [0u8; 16]);
        let trace = write_hex(&self.trace_id, &mut trace);
        let span = write_hex(&self.span_id, &mut span);
        write!(out, "00-{trace}-{span}-{:02x}", self.flags)
    }
}

impl fmt::Debug for TraceContext {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "TraceContext({self}")?;
        if let Some(state) = &self.state {
            write!(out, ", {state}")?;
        }
        out.write_str(")")
    }
}

impl FromStr for TraceContext {
    type Err = TraceError;

    fn from_str(text: &str) -> Result<Self, TraceError> {
        let mut parts = text.splitn(5, '-');
        let mut next = || parts.next().ok_or(TraceError::Form);
        let (version, trace, span, flags) = (next()?, next()?, next()?, next()?);
        let more = parts.next();
        let mut version_byte = [0u8; 1];
        let mut flags_byte = [0u8; 1];
        let mut context = Self {
            trace_id: [0; 16],
            span_id: [0; 8],
            flags: 0,
            state: None,
        };
        read_hex(version, &mut version_byte, "a trace version")?;
        read_hex(trace, &mut context.trace_id, "a trace id")?;
        read_hex(span, &mut context.span_id, "a span id")?;
        read_hex(flags, &mut flags_byte, "a byte of trace flags")?;
        context.flags = flags_byte[0];
        if version_byte[0] == 0xff {
            return Err(TraceError::Version);
        }
        // A later version may append parts; version 00 has exactly four.
        if version_byte[0] == 0 && more.is_some() {
            return Err(TraceError::Form);
        }
        if context.trace_id == [0; 16] || context.span_id == [0; 8] {
            return Err(TraceError::Zero);
        }
        Ok(context)
    }
}

impl TraceState {
    /// Validates a header value. Rejects one that is empty, too long or not printable ASCII.
    pub fn new(text: &str) -> Result<Self, TraceError> {
        let text = text.trim_matches([' ', '\t']);
        let printable = text.bytes().all(|byte| (0x20..0x7f).contains(&byte));
        if text.is_empty() || text.len() > TRACE_STATE_BYTES_MAX || !printable {
            return Err(TraceError::State);
        }
        Ok(Self(text.into()))
    }

    /// Returns the header value.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TraceState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

impl fmt::Debug for TraceState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "TraceState({:?})", self.as_str())
    }
}

#[cfg(test)]
mod tests;

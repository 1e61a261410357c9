//! The causal stamp that every message carries: id, cause, root, time and trace context.
//!
//! A message inherits the root and the trace of its cause. `packed` defines the compact encoding.

mod packed;

use crate::clock::HybridTime;
use crate::ids::MessageId;
use crate::trace::{HopKind, TraceContext};

/// A message's id, send time and trace context, with the ids of the messages that caused it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stamp {
    /// The message's own id.
    pub id: MessageId,
    /// The message during whose processing this one was sent, or `None` if this message starts a chain of causes.
    pub cause: Option<MessageId>,
    /// The first message in the chain of causes (the story), which may be this one.
    pub root: MessageId,
    /// The time at which the message was sent.
    pub time: HybridTime,
    /// The trace, and the span that becomes the parent of the receiver's spans.
    pub trace: TraceContext,
}

impl Stamp {
    /// Returns whether the trace was started by a caller outside the cluster.
    #[must_use]
    pub fn continues_trace(&self) -> bool {
        self.trace.trace_id != TraceContext::trace_of(self.root)
    }

    /// Creates the stamp of a message that no other message caused. `trace` is the caller's trace context, if any.
    #[must_use]
    pub fn root(id: MessageId, time: HybridTime, trace: Option<&TraceContext>) -> Self {
        let trace = match trace {
            Some(caller) => caller.child(id, HopKind::Gateway),
            None => TraceContext::root(id),
        };
        Self {
            id,
            cause: None,
            root: id,
            time,
            trace,
        }
    }

    /// Creates the stamp of a message that is sent while processing this one.
    #[must_use]
    pub fn caused(&self, id: MessageId, time: HybridTime) -> Self {
        Self {
            id,
            cause: Some(self.id),
            root: self.root,
            time,
            trace: self.trace.child(id, HopKind::Send),
        }
    }
}

#[cfg(test)]
mod tests;

//! The causal stamp that every message carries: id, cause, root, time and trace context.
//!
//! A message inherits the root and the trace of its cause. `packed` defines the compact encoding.

mod packed;

use crate::clock::HybridTime;
use crate::ids::MessageId;
use crate::trace::{HopKind, TraceContext};

/// Identifies a message, its cause and its story.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stamp {
    /// The message's own id.
    pub id: MessageId,
    /// The message whose turn sent this one, or `None` for the first of a story.
    pub cause: Option<MessageId>,
    /// The first message of the story, which may be this one.
    pub root: MessageId,
    /// When it was sent.
    pub time: HybridTime,
    /// The trace and span under which the receiver continues.
    pub trace: TraceContext,
}

impl Stamp {
    /// Returns whether the trace was started by a caller outside the cluster.
    #[must_use]
    pub fn continues_trace(&self) -> bool {
        self.trace.trace_id != TraceContext::trace_of(self.root)
    }

    /// Creates the stamp of a story's first message. `trace` is the caller's trace context, if any.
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

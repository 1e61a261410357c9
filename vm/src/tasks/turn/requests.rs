//! Adds the effect of a request or child, with the cause, context and span that accompany it.

use super::Scheduler;
use crate::protocol::{CallContext, Cause, Effect};
use crate::spans::SpanContext;
use js::data::value::HeapId;
use js::error::Trap;

/// The facts that accompany the effect of a request.
#[derive(Default)]
pub(super) struct Label {
    pub(super) cause: Option<Cause>,
    pub(super) context: Option<Box<CallContext>>,
    pub(super) span: Option<Box<SpanContext>>,
}

/// The metadata that the runtime attaches to a request, besides the name of its key.
#[derive(Default)]
pub(super) struct Recorded {
    pub(super) step: Option<String>,
    pub(super) is_undo: bool,
    /// Whether a request with this key may have arrived before.
    pub(super) is_resent: bool,
    /// Whether a failure of the called worker or the child may undo a saga.
    pub(super) has_undos: bool,
}

impl Scheduler<'_, '_> {
    /// Adds the effect of a request or child.
    pub(super) fn emit_request(&mut self, effect: Effect, label: Label) -> Result<(), Trap> {
        self.emit_request_in(self.machine.state.scope, effect, label)
    }

    /// Like `emit_request`, for a request that belongs to another scope than the current one.
    pub(super) fn emit_request_in(
        &mut self,
        scope: Option<HeapId>,
        effect: Effect,
        mut label: Label,
    ) -> Result<(), Trap> {
        label.span = self.begin_request_span(scope, &effect).map(Box::new);
        if label.cause.is_some() || label.context.is_some() || label.span.is_some() {
            self.changes
                .labels
                .push((self.changes.effects.len(), label));
        }
        self.emit(effect)
    }
}

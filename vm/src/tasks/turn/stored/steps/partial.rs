//! Handlers and children that fail after a part of their work has taken effect.
//!
//! Their caller cannot know whether that part was a check or the payment, so it skips its undo and reports that.

use crate::protocol::{Unresolved, UnresolvedKind};
use crate::tasks::table::{Location, RecordId, RequestOutcome, SentRequest};
use crate::tasks::turn::Scheduler;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::{Class, Slot};

/// The property that marks the error of such a failure.
const PARTIAL: &str = "partial";

fn is_partial(reply: &Data) -> bool {
    let Data::Error(error) = reply else {
        return false;
    };
    let thrown = error.properties().get(&"value".into()).map(Data::to_plain);
    thrown.is_some_and(|thrown| thrown.property(PARTIAL) == Some(&Data::Boolean(true)))
}

impl<'p> Scheduler<'_, 'p> {
    /// Records the lasting effect of an answered request.
    pub(crate) fn note_effect(&mut self, sent: &SentRequest, reply: &Data) {
        if sent.is_read || !self.reports_from_ledger() {
            return;
        }
        match (self.undoing_step(sent.scope), is_partial(reply)) {
            (Some(at), true) => self.ledger_mut().steps[at].partial_call = Some(sent.at.clone()),
            (None, is_partial) if is_partial || sent.outcome == RequestOutcome::Succeeded => {
                let at = self.space_of(self.handler_of(sent.scope));
                self.ledger_mut().spaces[at].has_effect = true;
            }
            _ => {}
        }
    }

    /// Marks the error of a handler or child that leaves effects behind. Work that has run undos has dealt with them.
    pub(crate) fn mark_partial(
        &mut self,
        handler: Option<HeapId>,
        error: &Value<'p>,
    ) -> Result<(), Trap> {
        let is_partial = (self.ledger().spaces_of(handler))
            .any(|(_, space)| space.has_committed || (space.has_effect && !space.has_undone));
        let can_mark = |id: &HeapId| {
            let node = self.machine.node(*id);
            matches!(node.class, Class::Error | Class::Object)
                && node.properties.get(&Slot::from(PARTIAL)).is_none()
        };
        match error.as_node().filter(can_mark) {
            Some(error) if is_partial => self.set_property(error, PARTIAL, &Data::Boolean(true)),
            _ => Ok(()),
        }
    }

    /// Reports a step whose undo is skipped although one of its calls has had an effect.
    pub(super) fn report_partial_call(&mut self, step: RecordId) {
        let step = &self.ledger().steps[step];
        if let Some(at) = &step.partial_call {
            let detail = format!(
                "the step \"{}\" called a worker that failed after some of its requests had succeeded; \
                 undo those in a `saga` of that worker",
                step.name
            );
            self.report(Unresolved::new(
                UnresolvedKind::NotUndone,
                at.line(self.setting.program),
                detail,
            ));
        }
    }

    /// Reports that a handler or child fails after its saga has completed. Its caller retries it in the belief that
    /// the failure has undone the saga.
    pub(crate) fn report_committed_saga(&mut self, handler: Option<HeapId>) {
        let has_committed = (self.ledger().spaces_of(handler))
            .any(|(_, space)| space.has_committed && space.cause.generation > 0);
        // The retry of a dead letter skips the steps of such a saga.
        if has_committed && !self.accounts_for_methods() {
            let at =
                Location::Offset(self.setting.definition.span.start).line(self.setting.program);
            let detail = "the work failed after its saga had completed, so the caller's retry repeats the saga's \
                          steps with new keys; move the failing code into the saga";
            self.report(Unresolved::new(
                UnresolvedKind::Ambiguous,
                at,
                detail.to_owned(),
            ));
        }
    }
}

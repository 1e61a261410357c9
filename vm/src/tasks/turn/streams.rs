//! Responses of `Http` that arrive in parts. Their call stays open until the body has ended.

use super::Scheduler;
use crate::protocol::{Effect, Intent};
use crate::tasks::table::RequestOutcome;
use js::data::Data;
use js::data::value::Value;
use js::error::Trap;

impl<'p> Scheduler<'_, 'p> {
    /// Records that the server has accepted a request, if this progress report is a part of its response.
    pub(super) fn note_stream(&mut self, at: usize, report: &Data) {
        let call = &self.changes.table.calls[at];
        if call.address().is_some_and(|to| to.name == "Http")
            && report.property("type") == Some(&Data::text("chunks"))
            && report.property("offset") == Some(&Data::Number(0.0))
            && let Some(sent) = self.request_mut(call.number)
        {
            sent.outcome = RequestOutcome::Succeeded;
        }
    }

    /// Tells the leader how much of a body the script has read. That is no request, so it needs no key or record.
    pub(super) fn acknowledge_stream(
        &mut self,
        call: Value<'p>,
        message: Value<'p>,
    ) -> Result<(), Trap> {
        let Some(at) = call.as_node().and_then(|promise| self.call_of(promise)) else {
            return Ok(());
        };
        let to = self.changes.table.calls[at].to.clone();
        let message = self.message_for(&to, &message)?;
        let intent = Intent::Send;
        self.emit(Effect::Send {
            to,
            message,
            intent,
        })
    }

    /// Ends a call whose body the script does not want. Unlike after an abort, its outcome is not in doubt.
    pub(super) fn close_stream(&mut self, call: Value<'p>) -> Result<(), Trap> {
        let Some(at) = call.as_node().and_then(|promise| self.call_of(promise)) else {
            return Ok(());
        };
        let call = self.changes.table.calls.remove(at);
        self.cancel_timer(call.timer);
        if let Some(key) = call.key() {
            self.resolve_step(key, true);
        }
        self.close_request(&call, &Data::Null, false);
        self.changes.effects.push(Effect::Send {
            intent: Intent::Withdraw(self.call_id(&call)),
            to: call.to,
            message: Data::Null,
        });
        self.machine.settle(call.promise, Ok(Value::Null))
    }
}

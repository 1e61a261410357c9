//! Handlers that fail or are cancelled: reports their errors, and keeps their messages for dead letters.

use super::messages::reply_effect;
use super::{Abort, Scheduler, Step};
use crate::protocol::{CallId, FailedMessage, HandlerFailure, Note};
use crate::tasks::table::Caller;
use js::codes::CANCELLED;
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::error::Trap;
use js::image::layout::scope;

impl<'p> Scheduler<'_, 'p> {
    /// Returns the note for a handler's error, unless the handler was cancelled.
    pub(super) fn failure_note(
        &self,
        name: &str,
        error: &Value<'p>,
        message: Option<FailedMessage>,
    ) -> Option<Note> {
        let error = self.machine.uncaught(error);
        let is_reported =
            error.code != CANCELLED && self.setting.context.semantics.reports_failures();
        is_reported.then(|| {
            Note::HandlerFailed(Box::new(HandlerFailure {
                handler: name.to_owned(),
                error,
                message,
            }))
        })
    }

    /// Keeps the message of a handler that continues in a later turn and has no caller.
    pub(super) fn keep_message(&mut self, scope: HeapId, sender: Option<Address>, body: Data) {
        let context = self.setting.context;
        if context.semantics.reports_failures() {
            let id = context.input.unwrap_or_default();
            let cause = self.message_cause();
            let message = FailedMessage {
                id,
                cause,
                sender,
                body,
            };
            self.ledger_mut().messages.push((scope, message));
        }
    }

    /// Removes the message of a handler that has ended. If it is delivered again, only undone steps get new keys.
    pub(super) fn take_message(&mut self, scope: HeapId) -> Option<FailedMessage> {
        let ledger = self.ledger_mut();
        let at = ledger.messages.iter().position(|(own, _)| *own == scope)?;
        let (_, mut message) = ledger.messages.remove(at);
        if ledger
            .spaces_of(Some(scope))
            .any(|(_, space)| space.has_undone)
        {
            message.cause.generation = message.cause.generation.max(1).saturating_add(1);
        }
        Some(message)
    }

    /// Cancels the running handlers and the work that earlier ones have left. The instance continues.
    pub(super) fn cancel_handlers(&mut self) -> Result<(), Trap> {
        self.store_handler_cause();
        let table = &self.changes.table;
        self.count_lookups(table.ledger.spaces.len() / 8);
        let spaces = table.ledger.spaces.iter().filter_map(|space| space.scope);
        let scopes = spaces.filter(|id| self.machine.node(*id).word == scope::HANDLER);
        let scopes = scopes.chain(table.handlers.iter().map(|handler| handler.scope));
        for scope in scopes.collect::<Vec<_>>() {
            self.cancel_scope(Some(scope))?;
        }
        Ok(())
    }

    /// Cancels the handler whose caller has been cancelled. A call that has none is answered at once.
    pub(super) fn cancel_handler_of(
        &mut self,
        call: CallId,
        from: Address,
    ) -> Result<Step<'p>, Abort> {
        if !self.rules().cancels_called_handlers() {
            return self.note(Note::Ignored);
        }
        let caller = Caller::Worker(call, from);
        let mut handlers = self.changes.table.handlers.iter();
        if let Some(handler) = handlers.find(|handler| handler.caller.as_ref() == Some(&caller)) {
            self.cancel_scope(Some(handler.scope))?;
            return Ok(Step::Continue);
        }
        let cancelled = &mut self.ledger_mut().cancelled_calls;
        if cancelled.len() >= js::limits::WAITS_MAX {
            cancelled.pop_front();
        }
        cancelled.push_back(call);
        let error = self.coded(
            CANCELLED,
            "the call was cancelled before its handler started",
        );
        self.set_property(error, "started", &Data::Boolean(false))?;
        let reply = self.error_reply(&Value::Node(error), true)?;
        self.emit(reply_effect(caller, reply))?;
        Ok(Step::Continue)
    }

    /// Returns whether a call was cancelled while its message was in the mailbox.
    pub(super) fn take_cancelled_call(&mut self, call: Option<CallId>) -> bool {
        let cancelled = &mut self.ledger_mut().cancelled_calls;
        let found = cancelled.iter().position(|known| Some(*known) == call);
        found.and_then(|at| cancelled.remove(at)).is_some()
    }
}

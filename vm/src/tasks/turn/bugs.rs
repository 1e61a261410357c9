//! Decides which errors suspend a run: exceeded limits, and engine errors that their turn does not catch.
//!
//! Only the turn that throws such an error can be rolled back to a state that a fix can continue from. A `finally`
//! block, a saga or a promise without a listener therefore cannot carry the error into a later turn.

use super::writes::is_own;
use super::{Abort, Scheduler, Setting};
use crate::protocol::{Input, reserved};
use js::data::FunctionIndex;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::{coroutine, scope};
use js::image::{Class, Flags};

/// The effect of a bug in one turn.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnBug {
    /// It is an ordinary error, as in the oldest stored programs. A run that is being cancelled must be able to end.
    Throw,
    /// It rejects the turn's message, because one bad message must not stop a daemon.
    Reject,
    Suspend,
}

impl OnBug {
    #[inline]
    pub(super) fn of(setting: &Setting<'_>, input: &Input) -> OnBug {
        if !setting.program.rules().suspends_on_bugs() {
            return OnBug::Throw;
        }
        let Some(tasks) = setting.tasks else {
            return OnBug::Suspend;
        };
        let is_handler = |id| {
            tasks
                .node(id)
                .is_some_and(|node| node.word == scope::HANDLER)
        };
        let mut cancellations = tasks.table().cancellations.iter();
        match input {
            _ if cancellations.any(|known| known.scope.is_none_or(is_handler)) => OnBug::Throw,
            Input::Cancel => OnBug::Throw,
            Input::Message {
                sender: Some(from), ..
            } if from.name == reserved::OPERATOR => OnBug::Suspend,
            Input::Message { .. } if setting.definition.options.daemon || setting.is_workflow() => {
                OnBug::Reject
            }
            _ => OnBug::Suspend,
        }
    }
}

impl<'p> Scheduler<'_, 'p> {
    /// Undoes the turn if an error that the script has not caught is a bug.
    pub(super) fn check_bug(&self, error: &Value<'p>) -> Result<(), Abort> {
        if self.changes.on_bug == OnBug::Throw || !self.machine.is_engine_error(error) {
            return Ok(());
        }
        Err(self.machine.uncaught(error).into())
    }

    /// Implements the operation `isOwnError`.
    pub(super) fn is_own_error(&self, error: &Value<'p>) -> bool {
        let error = self.machine.node_of(error, Class::Error);
        error.is_some_and(|it| self.machine.node(it).has(Flags::OWN_ERROR))
    }

    /// Implements the operation `isInOwnCode`.
    pub(super) fn is_in_own_code(&self) -> bool {
        let mut functions = self.machine.running_functions();
        functions.any(|it| is_own(self.machine, it))
    }

    /// Implements the operation `hasOwnWaitSince`. Nodes are numbered by age.
    pub(super) fn has_own_wait_since(&self, marker: Option<HeapId>, scope: Option<HeapId>) -> bool {
        let machine = &*self.machine;
        self.changes.table.suspended.iter().any(|id| {
            let call = machine.node(*id);
            let awaited = call.slot(coroutine::AWAITED).as_node();
            let function = call.slot(coroutine::FUNCTION).as_node();
            awaited.map(HeapId::index) > marker.map(HeapId::index)
                && self.is_suspended(*id)
                && function.is_some_and(|it| is_own(machine, FunctionIndex(machine.node(it).word)))
                && self.is_within(call.slot(coroutine::SCOPE).as_node(), scope)
        })
    }

    /// Implements the operation `isUncaught`.
    pub(super) fn is_uncaught(&mut self, until: Value<'p>) -> Result<bool, Trap> {
        match until.as_node().or_else(|| self.result_promise()) {
            Some(result) => self.machine.is_uncaught_until(result),
            None => Ok(false),
        }
    }

    /// Makes the turn suspend the run. Returns false if the run is being cancelled, and so must be able to end.
    pub(super) fn request_bug(&mut self, error: &Value<'p>) -> bool {
        if self.changes.on_bug != OnBug::Throw && self.changes.bug.is_none() {
            self.changes.on_bug = OnBug::Suspend;
            self.changes.bug = Some(Box::new(self.machine.uncaught(error)));
        }
        self.changes.bug.is_some()
    }

    #[inline]
    pub(super) fn check_requested_bug(&mut self) -> Result<(), Abort> {
        self.changes
            .bug
            .take()
            .map_or(Ok(()), |bug| Err(Abort::Error(bug)))
    }

    /// Undoes the turn if it ends while a bug is still on its way to a handler.
    #[inline]
    pub(super) fn check_pending_bug(&mut self) -> Result<(), Abort> {
        self.check_requested_bug()?;
        let pending = self.machine.pending_engine_error();
        let Some(error) = pending.filter(|it| it.as_node() != self.changes.answered_error) else {
            return Ok(());
        };
        let mut handlers = self.changes.table.handlers.iter();
        match handlers.find(|handler| Some(handler.scope) == self.changes.new_handler) {
            Some(handler) if self.changes.on_bug == OnBug::Reject => {
                let handler = handler.clone();
                Err(self.refusal(&handler.name, handler.caller, &error)?)
            }
            _ => self.check_bug(&error),
        }
    }
}

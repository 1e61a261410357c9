//! Gives a caller the stack of a method that has thrown, and suspends it if the method has a bug.
//!
//! Only the turn of the reply can suspend the caller, because a resume must find it waiting for that reply.

use crate::protocol::ErrorOrigin;
use crate::tasks::turn::Scheduler;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;

impl<'p> Scheduler<'_, 'p> {
    /// Rejects a call with the error that was made from its reply.
    pub(crate) fn reject_with_origin(
        &mut self,
        promise: HeapId,
        error: HeapId,
        reply: &Data,
    ) -> Result<(), Trap> {
        let Some(origin) = ErrorOrigin::of(reply) else {
            return self.reject(promise, error);
        };
        self.machine.capture_awaiters(error, promise);
        self.machine
            .add_remote_frames(error, &origin.stack, origin.is_bug);
        if origin.is_bug && self.accounts_for_methods() {
            self.changes.methods.called_bug = Some(error);
            self.changes.methods.is_callee_rolled_back = origin.is_rolled_back;
        }
        self.machine.settle(promise, Err(Value::Node(error)))
    }

    pub(crate) fn is_called_bug(&self, error: &Value<'p>) -> bool {
        error
            .as_node()
            .is_some_and(|error| self.changes.methods.called_bug == Some(error))
    }

    /// Implements the operation `calledBug`.
    pub(crate) fn called_bug(&mut self, error: &Value<'p>) -> Value<'p> {
        match (
            self.is_called_bug(error),
            self.changes.methods.is_callee_rolled_back,
        ) {
            (false, _) => Value::Undefined,
            (true, true) => self.machine.text("rolled back"),
            (true, false) => self.machine.text("kept"),
        }
    }

    /// Suspends a workflow that would fail on a called method's bug. The failure of a child may reach its parent's `catch`.
    pub(crate) fn suspend_for_called_bug(&mut self, error: &Value<'p>) -> bool {
        self.is_called_bug(error) && self.setting.core.outbox.is_none() && self.request_bug(error)
    }

    /// The same for an error that is leaving the running function, unless the script may yet catch it.
    pub(crate) fn suspend_if_uncaught(&mut self, error: &Value<'p>) -> Result<bool, Trap> {
        let Some(result) = self.result_promise().filter(|_| self.is_called_bug(error)) else {
            return Ok(false);
        };
        Ok(self.machine.is_uncaught_until(result)? && self.suspend_for_called_bug(error))
    }
}

//! `spawn` with `result`, which treats the end of a child as the reply to a call.
//!
//! The result may arrive before the run waits for it, so the child's block stores it. A child whose result is no longer
//! awaited is cancelled by withdrawing the call.

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, Handle, OperandIndex, WorkerIndex};
use crate::protocol::{CallId, Effect, Intent, Target};
use crate::trees::{PendingCall, Slot, Wait};
use js::codes;
use js::data::{Address, Data, ErrorData};
use js::error::ScriptError;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Starts a child, and enters the block that holds its address and its result.
    pub(super) fn run_child(
        &mut self,
        block: BlockIndex,
        worker: WorkerIndex,
        config: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let call = self.next.calls;
        let child = Data::from(self.start_child(worker, config, false, Some(call))?);
        self.next.calls += 1;
        let end = None;
        self.enter(block, Some(Slot::Called { child, call, end }))
    }

    /// Continues with the result of a child, or waits for it.
    pub(super) fn await_child(
        &mut self,
        block: BlockIndex,
        child: Handle,
        (timeout, otherwise): (Option<OperandIndex>, Option<BlockIndex>),
    ) -> Result<Flow, ScriptError> {
        let Some(Slot::Called { child, call, end }) = self.slot(self.slot_of(child)?)? else {
            return Err(self.corrupt(Corruption::ChildNotAwaited));
        };
        let number = *call;
        if let Some(end) = end {
            let (sender, body) = (child.clone(), end.clone());
            if let Data::Error(failure) = &body {
                return self.child_failed(failure, otherwise);
            }
            let call = None;
            return self.enter(block, Some(Slot::Message { body, sender, call }));
        }
        let timeout_ms = timeout.map(|timeout| self.milliseconds(timeout, "a timeout"));
        let timer = timeout_ms
            .transpose()?
            .map(|timeout_ms| self.set_timer(timeout_ms));
        let call = PendingCall {
            number,
            attempts: 1,
            is_backing_off: false,
            request: None,
        };
        Ok(self.wait(Wait::Reply { call, timer }))
    }

    /// Stores the result of a child and wakes the branch that waits for it. Returns false if the call does not belong
    /// to a child.
    pub(super) fn receive_result(&mut self, number: u64, body: &Data) -> Result<bool, ScriptError> {
        let awaits = |slot: &Slot| slot.awaited().is_some_and(|(call, _)| call == number);
        let mut branches = self.next.branches.iter();
        let Some(holder) = branches.position(|branch| branch.stack.iter().any(awaits)) else {
            return Ok(false);
        };
        let holder = &mut self.next.branches.to_mut()[holder];
        let slot = holder.stack.iter_mut().find(|slot| awaits(slot));
        if let Some(Slot::Called { end, .. }) = slot {
            *end = Some(body.clone());
        }
        let waits = |wait: &Wait| matches!(wait, Wait::Reply { call, .. } if call.number == number);
        let mut branches = self.next.branches.iter();
        if let Some(at) = branches.position(|branch| waits(&branch.wait)) {
            self.switch(at)?;
            self.end_wait();
        }
        Ok(true)
    }

    /// Handles a child that failed or was stopped: runs `otherwise`, or fails the command.
    fn child_failed(
        &mut self,
        failure: &ErrorData,
        otherwise: Option<BlockIndex>,
    ) -> Result<Flow, ScriptError> {
        let properties = failure.properties();
        let message = match properties.get(&"message".into()) {
            Some(Data::Text(text)) => text.to_string_lossy(),
            _ => "a child failed".to_owned(),
        };
        let value = match properties.get(&"value".into()) {
            Some(value) => value.clone(),
            None => Data::object(properties.clone()).unwrap_or_default(),
        };
        let done = match otherwise {
            Some(otherwise) => self.enter_otherwise(otherwise, value)?,
            None => {
                let mut error = ScriptError::new(codes::CHILD_FAILED, message);
                error.value = Some(value);
                let error = self.at_command(error);
                self.raise(error, true)?
            }
        };
        Ok(done.map_or(Flow::Next, Flow::Stop))
    }

    /// Cancels a child after the wait for its result has timed out.
    pub(super) fn abandon_child(&mut self, child: Handle) -> Result<(), ScriptError> {
        let (branch, position) = self.holder_of(self.slot_of(child)?)?;
        self.cancel_child(branch, position, self.definition.detaches_children());
        Ok(())
    }
}

/// Returns the effects that cancel children. Each child is paired with the number of the call that awaits its result.
pub(crate) fn cancelled<'a>(
    run: [u8; 16],
    children: impl Iterator<Item = (u64, &'a Address)>,
) -> impl Iterator<Item = Effect> {
    children.map(move |(number, child)| Effect::Send {
        to: Target::Address(child.clone()),
        message: Data::Null,
        intent: Intent::Withdraw(CallId { run, number }),
    })
}

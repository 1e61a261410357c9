//! `waitFor` and `when`: taking a message, or giving up after a time.
//!
//! A message is offered to the branches in order. A predicate decides. It is dropped, with a note which
//! history shows, when every branch waits for a message and none takes it; while one of them waits for
//! something else, or keeps other messages, it stays in the mailbox.

use smallvec::SmallVec;

use super::branches::address_in;
use super::{End, Flow, Run};
use crate::codes;
use crate::commands::code::ControlCode;
use crate::commands::instruction::{
    BlockIndex, Handle, Instruction, Operand, OperandIndex, Timeout,
};
use crate::data::{Address, Data};
use crate::error::ScriptError;
use crate::machine::is_truthy;
use crate::turn::Note;
use crate::worker::{Branch, CallId, Slot, Wait};

/// Whether a branch can take a message.
fn listens(branch: &Branch) -> bool {
    matches!(branch.wait, Wait::Message { .. })
}

/// Whether a branch may want a message at a later time that it does not take now.
fn may_listen_later(code: &ControlCode, branch: &Branch) -> bool {
    match branch.wait {
        Wait::Time { .. } | Wait::Reply { .. } | Wait::Value { .. } => true,
        Wait::Message { .. } => {
            let before = (branch.instruction as usize).checked_sub(1);
            let before = before.and_then(|at| code.instructions.get(at));
            matches!(before, Some(Instruction::AwaitKeeps))
        }
        _ => !branch.cancelled.is_empty(),
    }
}

/// Whether messages that nobody wanted have to be offered again after a turn: some branch waits for a
/// message where none did before, or decides by what may have changed; or none is left that might want
/// one later, so that they are to be dropped.
pub(crate) fn offers_again(code: &ControlCode, before: &[Branch], after: &[Branch]) -> bool {
    let any_later =
        |branches: &[Branch]| branches.iter().any(|branch| may_listen_later(code, branch));
    if any_later(before) && !any_later(after) {
        return true;
    }
    let old = before.iter().filter(|branch| listens(branch));
    let mut old: SmallVec<[u32; 4]> = old.map(|branch| branch.instruction).collect();
    old.sort_unstable();
    after.iter().filter(|branch| listens(branch)).any(|branch| {
        let at = branch.instruction;
        old.binary_search(&at).is_err() || !decides_alone(code, at)
    })
}

/// Whether the predicate of a wait is a function that is always the same.
fn decides_alone(code: &ControlCode, instruction: u32) -> bool {
    match code.instructions.get(instruction as usize) {
        Some(Instruction::BlockEnterAwait { predicate, .. }) => {
            let predicate = code.operands.get(predicate.0 as usize);
            matches!(predicate, Some(Operand::Value(_)))
        }
        _ => false,
    }
}

impl Run<'_> {
    /// Waits for a message, for a time where the command says so.
    pub(super) fn listen(&mut self, timeout: Option<Timeout>) -> Result<Flow, ScriptError> {
        let rest_ms = self.time_of(timeout)?;
        let timer = rest_ms.map(|rest_ms| self.set_timer(rest_ms));
        Ok(self.wait(Wait::Message { timer }))
    }

    /// Offers a message to the branches that wait for one.
    pub(super) fn take_message(
        &mut self,
        body: Data,
        sender: Option<Address>,
        call: Option<CallId>,
    ) -> Result<Option<End>, ScriptError> {
        let mut offered = 0;
        for at in 0..self.next.branches.len() {
            if !listens(&self.next.branches[at]) {
                continue;
            }
            offered += 1;
            self.switch(at)?;
            match self.wanted(&body) {
                Ok(None) => {}
                Ok(Some(block)) => {
                    self.end_wait();
                    self.takes_input();
                    let sender = sender.map_or(Data::Undefined, Data::from);
                    let call = match (call, self.input) {
                        (Some(CallId::CLIENT), Some(message)) => Some(CallId::of_client(message)),
                        _ => call,
                    };
                    self.enter(block, Some(Slot::Message { body, sender, call }))?;
                    return Ok(None);
                }
                Err(error) => return self.raise(error, false),
            }
        }
        if offered == 0 {
            return Err(ScriptError::keeps_messages());
        }
        let code = &self.definition.code;
        if !self
            .next
            .branches
            .iter()
            .any(|branch| may_listen_later(code, branch))
        {
            self.notes.push(Note::Dropped);
            return Ok(None);
        }
        Ok(Some(End::Kept))
    }

    /// Has a received message take the place of another one.
    pub(super) fn replace(&mut self, handle: Handle, by: Handle) -> Result<Flow, ScriptError> {
        let message = self.slot(self.slot_of(by)?)?.cloned();
        let place = self.slot_of(handle)?;
        match (self.slot_mut(place)?, message) {
            (Some(replaced @ Slot::Message { .. }), Some(message @ Slot::Message { .. })) => {
                let sender = address_in(&message);
                *replaced = message;
                self.functions.host().replace_slot(handle, sender);
                self.advance()
            }
            _ => Err(ScriptError::corrupt(
                "a message is replaced that is not open",
            )),
        }
    }

    /// The block that the wait of the current branch opens with a message, where it takes it.
    fn wanted(&mut self, body: &Data) -> Result<Option<BlockIndex>, ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        let Some(Instruction::BlockEnterAwait {
            block,
            predicate,
            otherwise,
            ..
        }) = definition.code.instructions.get(at)
        else {
            return Err(ScriptError::corrupt("it waits where there is no wait"));
        };
        self.functions
            .charge_instruction()
            .map_err(|error| self.at_command(error))?;
        Ok(if self.matches(*predicate, body)? {
            Some(*block)
        } else {
            *otherwise
        })
    }

    fn matches(&mut self, predicate: OperandIndex, body: &Data) -> Result<bool, ScriptError> {
        let function = self.function(predicate, "the predicate of a wait")?;
        let matched = self.call(&function, &[self.functions.value(body.clone())])?;
        Ok(is_truthy(&matched))
    }

    /// A wait has lasted as long as it may.
    pub(super) fn time_is_over(
        &mut self,
        otherwise: Option<BlockIndex>,
        what: &str,
    ) -> Result<Option<End>, ScriptError> {
        match otherwise {
            Some(otherwise) => self.enter_otherwise(otherwise, timed_out(what)),
            None => {
                let error = self.at_command(ScriptError::new(codes::TIMED_OUT, what));
                self.raise(error, true)
            }
        }
    }
}

/// What a script is told of a wait whose time is over.
pub(super) fn timed_out(what: &str) -> Data {
    let reason = Data::object_from([
        ("code", Data::from(codes::TIMED_OUT.code)),
        ("message", Data::from(what)),
        ("passing", Data::Boolean(true)),
    ]);
    reason.unwrap_or_default()
}

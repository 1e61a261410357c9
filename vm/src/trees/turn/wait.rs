//! `waitFor` and `when`, which wait for a message.
//!
//! A message is offered to the branches in order, and the first whose predicate matches accepts it. If none does, it
//! stays in the mailbox as long as some branch is waiting for something else or defers other messages. Otherwise
//! `unmatched` decides, or a stored tree drops it.

use smallvec::SmallVec;

use super::branches::address_in;
use super::{Flow, Run};
use crate::commands::code::ControlCode;
use crate::commands::instruction::{
    BlockIndex, Handle, Instruction, Operand, OperandIndex, Timeout,
};
use crate::protocol::{CallId, End, Note};
use crate::trees::{Branch, Shared, Slot, Wait};
use js::codes;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::machine::is_truthy;
use js::stored::messages::Corruption;

/// Returns whether a branch is waiting for a message.
fn listens(branch: &Branch) -> bool {
    matches!(branch.wait, Wait::Message { .. })
}

/// Returns whether a branch may later accept a message that it does not accept now.
fn may_listen_later(code: &ControlCode, branch: &Branch) -> bool {
    match branch.wait {
        Wait::Time { .. } | Wait::Reply { .. } | Wait::Value { .. } => true,
        Wait::Message { .. } => keeps_others(code, branch),
        _ => !branch.cancelled.is_empty(),
    }
}

/// Returns whether a branch is at a wait with `others: "keep"`.
fn keeps_others(code: &ControlCode, branch: &Branch) -> bool {
    let before = (branch.instruction as usize).checked_sub(1);
    let before = before.and_then(|at| code.instructions.get(at));
    listens(branch) && matches!(before, Some(Instruction::AwaitKeeps))
}

/// Returns whether the messages left in the mailbox must be offered to the run again after a turn. They must if a
/// branch has reached a new wait, if a wait's predicate depends on values that may have changed, or if no branch can
/// ever accept them, in which case they are dropped.
pub(crate) fn retries_deferred(
    code: &ControlCode,
    before: &[Shared<Branch>],
    after: &[Shared<Branch>],
) -> bool {
    let any_later =
        |branches: &[Shared<Branch>]| branches.iter().any(|branch| may_listen_later(code, branch));
    if any_later(before) && !any_later(after) {
        return true;
    }
    let old = before.iter().filter(|branch| listens(branch));
    let mut old: SmallVec<[u32; 4]> = old.map(|branch| branch.instruction).collect();
    old.sort_unstable();
    after.iter().filter(|branch| listens(branch)).any(|branch| {
        let at = branch.instruction;
        old.binary_search(&at).is_err() || !has_constant_predicate(code, at)
    })
}

/// Returns whether the predicate of a wait is a constant function.
fn has_constant_predicate(code: &ControlCode, instruction: u32) -> bool {
    match code.instructions.get(instruction as usize) {
        Some(Instruction::BlockEnterAwait { predicate, .. }) => {
            let predicate = code.operands.get(predicate.0 as usize);
            matches!(predicate, Some(Operand::Value(_)))
        }
        _ => false,
    }
}

impl Run<'_> {
    /// Waits for a message, with an optional timeout.
    pub(super) fn listen(&mut self, timeout: Option<Timeout>) -> Result<Flow, ScriptError> {
        let timeout_ms = self.timeout_ms(timeout)?;
        let timer = timeout_ms.map(|timeout_ms| self.set_timer(timeout_ms));
        Ok(self.wait(Wait::Message { timer }))
    }

    /// Offers a message to the branches that wait for one.
    pub(super) fn receive_message(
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
            match self.accepting_block(&body) {
                Ok(None) => {}
                Ok(Some(block)) => {
                    self.end_wait();
                    self.consume_input();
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
            return Err(ScriptError::not_listening(self.semantics));
        }
        let code = &self.definition.code;
        let branches = &self.next.branches;
        let is_busy = branches.iter().any(|it| may_listen_later(code, it));
        let note = match self.definition.tree_rules(self.semantics) {
            _ if branches.iter().any(|it| keeps_others(code, it)) => None,
            Some(rules) => {
                let waiting = branches.iter().filter(|it| listens(it));
                let waits: Vec<u32> = waiting.map(|it| it.instruction).collect();
                self.fate_of_unmatched(rules, &waits, is_busy, &body)
            }
            None => (!is_busy).then_some(Note::Dropped),
        };
        let Some(note) = note else {
            return Ok(Some(End::Deferred));
        };
        self.notes.push(note);
        Ok(None)
    }

    /// Overwrites the received message that `handle` refers to with the message that `by` refers to.
    pub(super) fn replace(&mut self, handle: Handle, by: Handle) -> Result<Flow, ScriptError> {
        let message = self.slot(self.slot_of(by)?)?.cloned();
        let position = self.slot_of(handle)?;
        match (self.slot_mut(position)?, message) {
            (Some(replaced @ Slot::Message { .. }), Some(message @ Slot::Message { .. })) => {
                let sender = address_in(&message);
                *replaced = message;
                self.functions.host().replace_slot(handle, sender);
                self.advance()
            }
            _ => Err(self.corrupt(Corruption::MessageNotOpen)),
        }
    }

    /// Returns the block that the current wait enters for a message, or `None` if it does not accept the message.
    fn accepting_block(&mut self, body: &Data) -> Result<Option<BlockIndex>, ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        let Some(Instruction::BlockEnterAwait {
            block,
            predicate,
            otherwise,
            ..
        }) = definition.code.instructions.get(at)
        else {
            return Err(self.corrupt(Corruption::NotAtWait));
        };
        self.functions
            .charge_instruction()
            .map_err(|error| self.at_command(error))?;
        if self.matches(*predicate, body)? {
            return Ok(Some(*block));
        }
        // A `when` without a second branch also consumes the message, but nothing has seen it.
        let rules = definition.tree_rules(self.semantics);
        if otherwise.is_some()
            && rules.is_some_and(|it| !it.discarding_waits.contains(&(at as u32)))
        {
            self.notes.push(Note::Unaccepted);
        }
        Ok(*otherwise)
    }

    pub(super) fn matches(
        &mut self,
        predicate: OperandIndex,
        body: &Data,
    ) -> Result<bool, ScriptError> {
        let function = self.function(predicate, "the predicate of a wait")?;
        let matched = self.call(&function, &[self.functions.value(body.clone())])?;
        Ok(is_truthy(&matched))
    }

    /// Handles the timeout of a wait: runs `otherwise`, or fails the command.
    pub(super) fn time_out(
        &mut self,
        otherwise: Option<BlockIndex>,
        message: &str,
    ) -> Result<Option<End>, ScriptError> {
        match otherwise {
            Some(otherwise) => self.enter_otherwise(otherwise, timed_out(message)),
            None => {
                let error = self.at_command(ScriptError::new(codes::TIMED_OUT, message));
                self.raise(error, true)
            }
        }
    }
}

/// Returns the error value that a script sees for a timeout.
pub(super) fn timed_out(message: &str) -> Data {
    let reason = Data::object_from([
        ("code", Data::from(codes::TIMED_OUT.code)),
        ("message", Data::from(message)),
        ("passing", Data::Boolean(true)),
    ]);
    reason.unwrap_or_default()
}

//! The `progress` handler of a call, which runs for each progress report from the service.
//!
//! `CallProgress` precedes the call and names the handler's block. After the handler, the call keeps waiting with its
//! original timeout. The verifier forbids waits in the handler, so between turns a branch is always at the call.

use std::mem;

use super::{Flow, Run};
use crate::commands::instruction::Instruction;
use crate::protocol::{CallId, End, Note};
use crate::trees::{Branch, Slot, Wait};
use js::data::{Address, Data};
use js::error::ScriptError;

impl Run<'_> {
    /// Delivers a progress report to the call that it belongs to.
    pub(super) fn receive_progress(
        &mut self,
        id: CallId,
        body: Data,
        sender: Option<Address>,
    ) -> Result<Option<End>, ScriptError> {
        let waits = |branch: &Branch| matches!(&branch.wait, Wait::Reply { call, .. } if call.number == id.number);
        let found = self.next.branches.iter().position(|branch| waits(branch));
        let Some(at) = found.filter(|_| id.run == self.identity.run) else {
            self.notes.push(Note::Late);
            return Ok(None);
        };
        self.switch(at)?;
        let definition = self.definition;
        let before = (self.branch().instruction as usize).checked_sub(1);
        let before = before.and_then(|at| definition.code.instructions.get(at));
        if let Some(Instruction::CallProgress { block }) = before {
            let branch = self.branch_mut();
            let wait = mem::take(&mut branch.wait);
            branch.requests.hold(*block, wait);
            let sender = sender.map_or(Data::Undefined, Data::from);
            let call = None;
            self.enter(*block, Some(Slot::Message { body, sender, call }))?;
        }
        Ok(None)
    }

    /// Executes `CallProgress`: moves on to the call, and resumes waiting if a progress handler has just finished.
    pub(super) fn pass_progress(&mut self) -> Result<Flow, ScriptError> {
        let held = self.branch_mut().requests.held();
        self.advance()?;
        Ok(held.map_or(Flow::Next, |wait| self.wait(wait)))
    }
}

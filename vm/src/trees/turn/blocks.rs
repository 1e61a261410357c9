//! Enters, leaves and repeats blocks.
//!
//! Each open block has a frame, and a value on the stack if it has a handle. Leaving a block closes all blocks inside
//! it.

use super::branches::address_in;
use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, OperandIndex};
use crate::protocol::PendingExit;
use crate::trees::Slot;
use js::error::ScriptError;
use js::machine::is_truthy;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Enters a block, with its value if it has one.
    pub(super) fn enter(
        &mut self,
        block: BlockIndex,
        value: Option<Slot>,
    ) -> Result<Flow, ScriptError> {
        let definition = self.block(block)?;
        let start = definition.start;
        if let (Some(handle), Some(value)) = (definition.kind.handle(), &value) {
            self.functions.host().push_slot(handle, address_in(value));
        }
        let branch = self.branch_mut();
        branch.frames.push(block);
        branch.stack.extend(value);
        branch.instruction = start;
        Ok(Flow::Next)
    }

    /// Leaves a block and everything inside it.
    pub(super) fn leave(&mut self, block: BlockIndex) -> Result<Flow, ScriptError> {
        if let Some(owner) = self.abandons_undos_in(block) {
            let end = self.abandon(owner, PendingExit::Exit(block))?;
            return Ok(end.map_or(Flow::Next, Flow::Stop));
        }
        let (exit, base) = self.close_inside(block, 0)?;
        self.branch_mut().instruction = exit;
        self.functions.host().truncate_slots(base);
        Ok(Flow::Next)
    }

    /// Leaves a block if the truthiness of a condition equals `truth`.
    pub(super) fn leave_if(
        &mut self,
        block: BlockIndex,
        condition: OperandIndex,
        truth: bool,
    ) -> Result<Flow, ScriptError> {
        if is_truthy(&self.evaluate(condition)?) == truth {
            self.leave(block)
        } else {
            self.advance()
        }
    }

    /// Starts the next iteration of a loop.
    pub(super) fn repeat(&mut self, block: BlockIndex) -> Result<Flow, ScriptError> {
        if let Some(owner) = self.abandons_undos_in(block) {
            let end = self.abandon(owner, PendingExit::Iteration(block))?;
            return Ok(end.map_or(Flow::Next, Flow::Stop));
        }
        let start = self.block(block)?.start;
        let (_, base) = self.close_inside(block, 1)?;
        self.branch_mut().instruction = start;
        self.functions.host().truncate_slots(base);
        Ok(Flow::Next)
    }

    /// Restarts a block with a new value.
    pub(super) fn repeat_with(
        &mut self,
        block: BlockIndex,
        value: Slot,
    ) -> Result<Flow, ScriptError> {
        self.repeat(block)?;
        if let Some(handle) = self.block(block)?.kind.handle() {
            self.functions.host().push_slot(handle, address_in(&value));
        }
        self.branch_mut().stack.push(value);
        Ok(Flow::Next)
    }

    /// Saves the outermost `withState` value if its block is being left, because `labels` still needs that value.
    fn remember_state(&mut self, branch: usize, kept: usize) {
        if self.definition.labels().is_none() {
            return;
        }
        let branches = self.next.branches.iter().enumerate();
        let mut values = branches.flat_map(|(owner, branch)| {
            let values = branch.stack.iter().enumerate();
            values.map(move |(at, slot)| (owner, at, slot))
        });
        let outermost = values.find_map(|(owner, at, slot)| match slot {
            Slot::State(value) => Some((owner, at, value)),
            _ => None,
        });
        if let Some((owner, at, value)) = outermost
            && owner == branch
            && at >= kept
        {
            self.last_state = Some(value.clone());
        }
    }

    /// Closes the blocks inside a block, and the block itself if `kept` is 0. Returns its exit instruction and the
    /// remaining stack height.
    fn close_inside(
        &mut self,
        block: BlockIndex,
        kept: usize,
    ) -> Result<(u32, usize), ScriptError> {
        let definition = self.block(block)?;
        let (exit, base) = (definition.exit, definition.base as usize);
        let open = self.owner_of(block);
        let (owner, depth) = open.ok_or_else(|| self.corrupt(Corruption::BlockNotOpen))?;
        if owner != self.current {
            self.drop_inside(owner)?;
        }
        let kept_values = base.saturating_sub(self.offset_of(owner)?);
        self.cancel_children(owner, kept_values);
        self.remember_state(owner, kept_values);
        let branch = &mut *self.next.branches.to_mut()[owner];
        branch.frames.truncate(depth + kept);
        branch.stack.truncate(kept_values);
        branch.requests.prune_attempts(&branch.frames);
        let abandoned = branch.requests.take_abandoned(block, &branch.frames);
        while let Some(undo) = branch.undos.last()
            && !branch.frames.contains(&undo.saga)
        {
            branch.undos.pop();
        }
        if let Some(wait) = abandoned {
            self.withdraw(owner);
            self.release_wait(&wait);
        }
        Ok((exit, base))
    }
}

//! Selects the current branch (a concurrent thread of control in a run), and looks up its blocks and values.
//!
//! Every instruction runs in the current branch. A branch stores only the blocks that it entered itself and their
//! values, but can also read the values of its ancestors.

use smallvec::{SmallVec, smallvec};

use super::{Flow, Run};
use crate::commands::instruction::BlockIndex;
use crate::protocol::Effect;
use crate::trees::{Branch, Slot, Wait};
use js::data::Data;
use js::error::ScriptError;
use js::stored::messages::Corruption;

/// Returns the address associated with a stack value: a spawned child, or the sender of a received message.
pub(super) fn address_in(slot: &Slot) -> Data {
    match slot {
        Slot::Child(address) | Slot::Called { child: address, .. } => address.clone(),
        Slot::Message { sender, .. } => sender.clone(),
        _ => Data::Undefined,
    }
}

impl Run<'_> {
    pub(super) fn branch(&self) -> &Branch {
        &self.next.branches[self.current]
    }

    pub(super) fn branch_mut(&mut self) -> &mut Branch {
        &mut self.next.branches.to_mut()[self.current]
    }

    /// Switches to a branch that is ready to run. Returns false if all branches are waiting.
    pub(super) fn select_ready(&mut self) -> Result<bool, ScriptError> {
        let is_ready =
            |branch: &Branch| matches!(branch.wait, Wait::Ready) && branch.cancelled.is_empty();
        if is_ready(self.branch()) {
            return Ok(true);
        }
        let Some(ready) = self
            .next
            .branches
            .iter()
            .position(|branch| is_ready(branch))
        else {
            return Ok(false);
        };
        self.switch(ready)?;
        Ok(true)
    }

    /// Switches to a branch unless it is already current.
    pub(super) fn switch(&mut self, to: usize) -> Result<(), ScriptError> {
        if to == self.current {
            return Ok(());
        }
        self.make_current(to)
    }

    /// Switches to a branch unconditionally. Use this after branch indices have changed.
    pub(super) fn make_current(&mut self, to: usize) -> Result<(), ScriptError> {
        self.current = to;
        self.functions.host().truncate_slots(0);
        self.publish_addresses()
    }

    /// Suspends the current branch.
    pub(super) fn wait(&mut self, wait: Wait) -> Flow {
        self.branch_mut().wait = wait;
        Flow::Wait
    }

    /// Ends the wait of the current branch, and releases its request, timer and subscription.
    pub(super) fn end_wait(&mut self) {
        self.withdraw(self.current);
        let ended = std::mem::take(&mut self.branch_mut().wait);
        self.release_wait(&ended);
    }

    /// Cancels the timer and subscription of a wait that has ended.
    pub(super) fn release_wait(&mut self, ended: &Wait) {
        if let Some(timer) = ended.timer() {
            self.effects.push(Effect::CancelTimer { timer });
        }
        if let Wait::Value { watch, .. } = ended {
            let watch = *watch;
            self.effects.push(Effect::Unsubscribe { watch });
        }
    }

    /// Makes the child and sender addresses that the current branch can see available to script functions.
    pub(super) fn publish_addresses(&self) -> Result<(), ScriptError> {
        let host = self.functions.host();
        for at in self.chain() {
            let branch = &self.next.branches[at];
            let mut values = branch.stack.iter();
            for frame in &branch.frames {
                if let Some(handle) = self.block(*frame)?.kind.handle()
                    && let Some(value) = values.next()
                {
                    host.push_slot(handle, address_in(value));
                }
            }
        }
        Ok(())
    }

    /// Returns the current branch and its ancestors, outermost first.
    pub(super) fn chain(&self) -> SmallVec<[usize; 4]> {
        let mut chain = smallvec![self.current];
        let mut at = self.current;
        while let Some(parent) = self.next.branches[at].parent {
            at = parent as usize;
            chain.push(at);
        }
        chain.reverse();
        chain
    }

    /// Returns the open blocks of the current branch and its ancestors, innermost first.
    pub(super) fn open_blocks(&self) -> Vec<BlockIndex> {
        let mut open: Vec<BlockIndex> = Vec::new();
        for at in self.chain().into_iter().rev() {
            open.extend(self.next.branches[at].frames.iter().rev());
        }
        open
    }

    /// Returns the blocks that can handle a failure of the current branch, innermost first. A failure does not
    /// propagate out of an abandoned branch.
    pub(super) fn blocks_that_catch(&self) -> Vec<BlockIndex> {
        let mut open: Vec<BlockIndex> = Vec::new();
        for at in self.chain().into_iter().rev() {
            let branch = &self.next.branches[at];
            if at != self.current
                && matches!(branch.wait, Wait::AbandonedBranches(_) | Wait::Abandoned)
            {
                break;
            }
            open.extend(branch.frames.iter().rev());
        }
        open
    }

    /// Returns the branch (the current one or an ancestor) that opened a block, and the index of the block's frame.
    /// Returns `None` if the block is not open.
    pub(super) fn owner_of(&self, block: BlockIndex) -> Option<(usize, usize)> {
        let mut next = Some(self.current);
        while let Some(at) = next {
            let branch = &self.next.branches[at];
            if let Some(depth) = branch.frames.iter().rposition(|frame| *frame == block) {
                return Some((at, depth));
            }
            next = branch.parent.map(|parent| parent as usize);
        }
        None
    }

    /// Returns the total stack size of a branch's ancestors, which is where its own values start in the combined stack.
    pub(super) fn offset_of(&self, branch: usize) -> Result<usize, ScriptError> {
        let branch = &self.next.branches[branch];
        match (branch.parent, branch.frames.first()) {
            (Some(_), Some(first)) => Ok(self.block(*first)?.base as usize),
            _ => Ok(0),
        }
    }

    pub(super) fn slot_mut(&mut self, position: usize) -> Result<Option<&mut Slot>, ScriptError> {
        let (branch, at) = self.holder_of(position)?;
        Ok(self.next.branches.to_mut()[branch].stack.get_mut(at))
    }

    /// Returns the value at a position of the combined stack of the current branch and its ancestors.
    pub(super) fn slot(&self, position: usize) -> Result<Option<&Slot>, ScriptError> {
        let (branch, at) = self.holder_of(position)?;
        Ok(self.next.branches[branch].stack.get(at))
    }

    /// Returns the branch that holds the value at a position, and the index in its stack.
    pub(super) fn holder_of(&self, position: usize) -> Result<(usize, usize), ScriptError> {
        let mut at = self.current;
        loop {
            let offset = self.offset_of(at)?;
            if let Some(inside) = position.checked_sub(offset) {
                return Ok((at, inside));
            }
            let parent = self.next.branches[at].parent;
            let parent = parent.ok_or_else(|| self.corrupt(Corruption::MissingValue))?;
            at = parent as usize;
        }
    }
}

//! Concurrent `forEach`, which runs each item in its own branch.
//!
//! The parent waits at the join. It starts items in array order as capacity allows, and continues with their results
//! once all have ended. Any other exit from the block cancels its branches, as in `parallel`.

use std::mem;

use smallvec::smallvec;

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, BlockKind, OperandIndex};
use crate::protocol::PendingExit;
use crate::trees::{Branch, RequestTracker, Slot, Wait};
use js::data::Data;
use js::error::ScriptError;
use js::limits::Limit;
use js::machine::freeze::Purpose;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Enters the block of a concurrent `forEach`. The `ItemsJoin` instruction that follows starts the items.
    pub(super) fn enter_items(
        &mut self,
        block: BlockIndex,
        items: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let items = self.items_of(items)?;
        let items = items.as_array().unwrap_or_default();
        let items = items.iter().cloned().collect();
        self.enter(block, Some(Slot::Results { items, next: 0 }))
    }

    /// Starts the next item, waits for running items, or continues after the last one.
    pub(super) fn join_items(
        &mut self,
        block: BlockIndex,
        item: BlockIndex,
    ) -> Result<Flow, ScriptError> {
        let definition = self.block(block)?;
        let BlockKind::Items {
            at_most, results, ..
        } = definition.kind
        else {
            return Err(self.corrupt(Corruption::ConcurrentLoopNotOpen));
        };
        let running = self.branches_of(self.current);
        let Some(Slot::Results { items, next }) = self.slot_mut(definition.base as usize)? else {
            return Err(self.corrupt(Corruption::ConcurrentLoopNotOpen));
        };
        if running < at_most as usize && (*next as usize) < items.len() {
            let (value, at) = (mem::take(&mut items[*next as usize]), *next);
            *next += 1;
            self.begin_item(item, value, at)?;
            return Ok(Flow::Next);
        }
        if running > 0 {
            return Ok(self.wait(Wait::Branches));
        }
        let values = mem::take(items).iter().cloned().collect();
        self.leave(block)?;
        let Some(results) = results else {
            return Ok(Flow::Next);
        };

        let body = Data::array(values).map_err(|_| self.limit_exceeded(Limit::ValueDepth))?;
        let slot = Slot::Message {
            body,
            sender: Data::Undefined,
            call: None,
        };
        self.enter(results, Some(slot))
    }

    /// Creates the branch that processes one array item, and inserts it after the branches of earlier items.
    fn begin_item(&mut self, item: BlockIndex, value: Data, at: u32) -> Result<(), ScriptError> {
        let (identity, step_id) = (self.identity, self.step_id());
        let requests = match self.input {
            Some(_) => {
                let requests = &mut self.branch_mut().requests;
                requests.for_item(&identity.address, step_id, &value.encode())
            }
            None => RequestTracker::default(),
        };
        let branch = Branch {
            instruction: self.block(item)?.start,
            frames: smallvec![item],
            stack: vec![Slot::Item { value, at }],
            parent: Some(self.current as u32),
            requests,
            ..Branch::default()
        };
        self.open_branches(self.end_of(self.current), vec![branch]);
        Ok(())
    }

    /// Evaluates the result of an item and ends its branch, possibly early.
    pub(super) fn end_item(
        &mut self,
        block: BlockIndex,
        result: Option<OperandIndex>,
    ) -> Result<Flow, ScriptError> {
        let given = match result {
            Some(result) => {
                let value = self.evaluate(result)?;
                self.freeze(&value, Purpose::State)?
            }
            None => Data::Undefined,
        };
        self.check_stored_bytes(u64::from(given.shape().byte_count))?;
        if let Some(owner) = self.abandons_undos_in(block) {
            let end = self.abandon(owner, PendingExit::Item(block, given))?;
            return Ok(end.map_or(Flow::Next, Flow::Stop));
        }
        self.leave_item(block, given)
    }

    /// Stores the result of an item, removes its branch and wakes the parent.
    pub(super) fn leave_item(
        &mut self,
        block: BlockIndex,
        result: Data,
    ) -> Result<Flow, ScriptError> {
        let Some(Slot::Item { at, .. }) = self.slot(self.block(block)?.base as usize)? else {
            return Err(self.corrupt(Corruption::ConcurrentLoopNotOpen));
        };
        let at = *at as usize;
        self.leave(block)?;
        let Some(parent) = self.branch().parent else {
            return Err(self.corrupt(Corruption::ConcurrentLoopNotOpen));
        };
        self.remove(self.current, self.current + 1);
        self.make_current(parent as usize)?;
        let opened = self
            .branch()
            .frames
            .last()
            .copied()
            .ok_or_else(|| self.corrupt(Corruption::ConcurrentLoopNotOpen))?;
        match self.slot_mut(self.block(opened)?.base as usize)? {
            Some(Slot::Results { items, .. }) if at < items.len() => items[at] = result,
            _ => return Err(self.corrupt(Corruption::ConcurrentLoopNotOpen)),
        }
        self.branch_mut().wait = Wait::Ready;
        Ok(Flow::Next)
    }
}

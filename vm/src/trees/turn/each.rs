//! Sequential `forEach`.
//!
//! The array is evaluated once and stored while the loop is open, so later state changes do not affect the loop.

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, OperandIndex};
use crate::trees::{Slot, item_of};
use js::codes;
use js::data::Data;
use js::error::ScriptError;
use js::machine::freeze::Purpose;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Enters a loop over an array, or skips it if the array is empty.
    pub(super) fn enter_each(
        &mut self,
        block: BlockIndex,
        items: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let items = self.items_of(items)?;
        if item_of(&items, 0).is_none() {
            self.branch_mut().instruction = self.block(block)?.exit;
            return Ok(Flow::Next);
        }
        self.enter(block, Some(Slot::Items { items, at: 0 }))
    }

    /// Evaluates and freezes the array of a loop.
    pub(super) fn items_of(&mut self, items: OperandIndex) -> Result<Data, ScriptError> {
        let value = self.evaluate(items)?;
        if !self.functions.is_array(&value)? {
            let message = format!("`forEach` needs an array, got {}", self.describe(&value));
            return Err(self.at_command(ScriptError::new(codes::NOT_AN_ARRAY, message)));
        }
        let items = self.freeze(&value, Purpose::State)?;
        if item_of(&items, 0).is_some() {
            self.check_stored_bytes(u64::from(items.shape().byte_count))?;
        }
        Ok(items)
    }

    /// Continues with the next item, or leaves the loop.
    pub(super) fn next_item(&mut self, block: BlockIndex) -> Result<Flow, ScriptError> {
        let position = self.block(block)?.base as usize;
        let Some(Slot::Items { items, at }) = self.slot(position)? else {
            return Err(self.corrupt(Corruption::LoopNotOpen));
        };
        let at = at + 1;
        if item_of(items, at).is_none() {
            return self.leave(block);
        }
        let items = items.clone();
        self.repeat_with(block, Slot::Items { items, at })
    }
}

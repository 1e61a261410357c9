//! `withState` and `modifyState`.
//!
//! A state lives as long as its block, and can hold any value except functions. The size limit applies to the whole
//! run.

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, BlockKind, Handle, OperandIndex};
use crate::trees::Slot;
use js::data::Data;
use js::error::ScriptError;
use js::limits::Limit;
use js::machine::freeze::Purpose;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Enters a state block with the value inherited from the previous run, or else with the initialiser's result.
    pub(super) fn enter_state(
        &mut self,
        block: BlockIndex,
        initial: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let value = match self.take_inherited(block)? {
            Some(value) => value,
            None => {
                let function = self.function(initial, "the initialiser of `withState`")?;
                let value = self.call(&function, &[])?;
                self.freeze(&value, Purpose::State)?
            }
        };
        self.check_state(&value, None)?;
        self.enter(block, Some(Slot::State(value)))
    }

    /// Takes a block's value from the previous run. Named states are matched by name, and unnamed states by order.
    fn take_inherited(&mut self, block: BlockIndex) -> Result<Option<Data>, ScriptError> {
        if self.inherited_states.is_empty() {
            return Ok(None);
        }
        let BlockKind::State { name, .. } = &self.block(block)?.kind else {
            return Ok(None);
        };
        let found = self
            .inherited_states
            .iter()
            .position(|kept| kept.name == *name);
        Ok(found.map(|at| self.inherited_states.remove(at).value))
    }

    /// Replaces a state with the result of its updater.
    pub(super) fn update(
        &mut self,
        handle: Handle,
        updater: OperandIndex,
        message: Option<Handle>,
    ) -> Result<Flow, ScriptError> {
        let function = self.function(updater, "the updater of `modifyState`")?;
        let state = self.functions.value(self.value_of(handle)?);
        let function = match message {
            None => function,
            Some(message) => {
                let message = self.functions.value(self.value_of(message)?);
                self.call(&function, &[message])?
            }
        };
        let next = self.call(&function, &[state])?;
        let next = self.freeze(&next, Purpose::State)?;
        let slot = self.slot_of(handle)?;
        self.check_state(&next, Some(handle))?;
        match self.slot_mut(slot)? {
            Some(Slot::State(state)) => *state = next,
            _ => return Err(self.corrupt(Corruption::StateNotOpen)),
        }
        self.advance()
    }

    /// Checks that storing `value` keeps the run within the state size limit. `replaced` is the state it overwrites.
    fn check_state(&self, value: &Data, replaced: Option<Handle>) -> Result<(), ScriptError> {
        let more = u64::from(value.shape().byte_count);
        let replaced = match replaced {
            Some(handle) => self.slot(self.slot_of(handle)?)?,
            None => None,
        };
        let less = replaced.map_or(0, Slot::state_bytes);
        self.check_stored_bytes(more.saturating_sub(less))
    }

    /// Checks that the run can store `more` additional bytes.
    pub(super) fn check_stored_bytes(&self, more: u64) -> Result<(), ScriptError> {
        let branches = self.next.branches.iter();
        let bytes = branches.fold(more, |sum, branch| sum + branch.state_bytes());
        let limits = self.functions.limits();
        if bytes > limits.state_bytes {
            return Err(self.limit_exceeded(Limit::StateBytes));
        }
        Ok(())
    }
}

//! Evaluates the operands of commands: constants, addresses, refs, and literals that contain them.
//!
//! Values read from state or messages are never evaluated again. Verification bounds the depth of operands.

use smallvec::SmallVec;

use super::Run;
use crate::commands::durations::duration_ms_under;
use crate::commands::instruction::{Handle, Operand, OperandIndex};
use crate::commands::options::DURATION_FORMS;
use crate::protocol::{key_text_for, limiter_of};
use crate::trees::{Slot, item_of};
use js::codes;
use js::data::value::Value;
use js::data::{Address, Data, PropertyTable, Symbolic, describe};
use js::error::ScriptError;
use js::limits::Limit;
use js::machine::freeze::Purpose;
use js::machine::host::Host;
use js::stored::messages::{Corruption, revised};

/// Returns whether a constant is usable as it is, without replacing placeholders such as `self` with addresses. A
/// function always is, because it replaces the placeholders in its captures when it runs.
fn is_resolved(value: &Data) -> bool {
    !value.has_symbolic() || matches!(value, Data::Function(_))
}

impl<'a> Run<'a> {
    pub(super) fn evaluate(&mut self, operand: OperandIndex) -> Result<Value<'a>, ScriptError> {
        let definition = self.definition;
        let operand = definition.code.operands.get(operand.0 as usize);
        let data = match operand.ok_or_else(|| self.corrupt(Corruption::OperandOutOfRange))? {
            // Borrowed from the program, without a copy.
            Operand::Value(value) if is_resolved(value) => return Ok(Value::of(value)),
            Operand::Value(value) => self.resolve_symbolic(value)?,
            Operand::Myself => self.symbolic(Symbolic::Itself)?,
            Operand::Outbox => self.symbolic(Symbolic::Outbox)?,
            Operand::Limiter => Data::from(limiter_of(&self.identity.address)),
            Operand::Child(handle) => self.symbolic(Symbolic::Child(handle.0))?,
            Operand::Sender(handle) => self.symbolic(Symbolic::Slot(handle.0))?,
            Operand::Keyed { name, key } => {
                let key = self.evaluate(*key)?;
                Data::from(Address::keyed(name.clone(), self.key(&key)?))
            }
            Operand::Handle(handle) => self.value_of(*handle)?,
            Operand::Config => self.next.config.as_ref().clone(),
            Operand::Read { source, selector } => {
                let source = self.evaluate(*source)?;
                return self.call(&Value::of(selector), &[source]);
            }
            Operand::Compute { sources, combiner } => {
                let sources = self.evaluate_all(sources)?;
                return self.call(&Value::of(combiner), &sources);
            }
            Operand::Duration(time) => {
                let time = self.evaluate(*time)?;
                return self.in_milliseconds(time);
            }
            Operand::Step { message, .. } | Operand::Named { message, .. } => {
                return self.evaluate(*message);
            }
            Operand::Array(items) => {
                let items = self.evaluate_all(items)?;
                return self
                    .functions
                    .new_array(items.into_vec())
                    .map_err(|error| self.at_command(error));
            }
            Operand::Object(properties) => {
                let mut table = PropertyTable::with_capacity(properties.len());
                for (key, value) in properties {
                    table.insert(key.clone(), self.evaluate(*value)?);
                }
                return self
                    .functions
                    .new_object(table)
                    .map_err(|error| self.at_command(error));
            }
        };
        Ok(self.functions.value(data))
    }

    /// Converts a duration string to milliseconds. Other values are validated where they are used.
    fn in_milliseconds(&self, time: Value<'a>) -> Result<Value<'a>, ScriptError> {
        let Some(text) = time.as_text() else {
            return Ok(time);
        };
        if let Some(time_ms) = text
            .as_ascii()
            .and_then(|text| duration_ms_under(text, self.semantics))
        {
            return Ok(Value::number(time_ms as f64));
        }
        let found = self.describe(&time);
        let message = revised!(
            self.semantics,
            duration_string(found),
            "{found} is not a valid duration; expected milliseconds or a string such as {DURATION_FORMS}"
        );
        Err(self.at_command(ScriptError::new(codes::DELAY_TIME, message)))
    }

    fn evaluate_all(
        &mut self,
        operands: &[OperandIndex],
    ) -> Result<SmallVec<[Value<'a>; 4]>, ScriptError> {
        let mut values = SmallVec::with_capacity(operands.len());
        for operand in operands {
            values.push(self.evaluate(*operand)?);
        }
        Ok(values)
    }

    fn too_deep(&self) -> ScriptError {
        self.limit_exceeded(Limit::ValueDepth)
    }

    /// Calls a script function, adding the current command to the stack of any error.
    pub(super) fn call(
        &mut self,
        function: &Value<'a>,
        arguments: &[Value<'a>],
    ) -> Result<Value<'a>, ScriptError> {
        self.functions
            .call(function, arguments)
            .map_err(|error| self.at_command(error))
    }

    pub(super) fn freeze(
        &mut self,
        value: &Value<'a>,
        purpose: Purpose,
    ) -> Result<Data, ScriptError> {
        self.functions
            .freeze(value, purpose)
            .map_err(|error| self.at_command(error))
    }

    pub(super) fn describe(&self, value: &Value<'a>) -> String {
        match value.as_data() {
            Some(data) => describe(&data),
            None => self.functions.describe(value),
        }
    }

    /// Evaluates an operand that must be a function.
    pub(super) fn function(
        &mut self,
        operand: OperandIndex,
        role: &str,
    ) -> Result<Value<'a>, ScriptError> {
        let value = self.evaluate(operand)?;
        if value.is_function() {
            return Ok(value);
        }
        let found = self.describe(&value);
        let message = revised!(
            self.semantics,
            not_a_function(role, found),
            "{role} must be a function, got {found}; a ref must compute a function, as in `computeState([m], m => state => …)`"
        );
        Err(self.at_command(ScriptError::new(codes::NOT_A_FUNCTION, message)))
    }

    pub(super) fn key(&self, value: &Value<'a>) -> Result<String, ScriptError> {
        let key = match value.as_data() {
            Some(data) => key_text_for(&data, self.semantics),
            None => Err(ScriptError::bad_key(&self.describe(value), self.semantics)),
        };
        key.map_err(|error| self.at_command(error))
    }

    /// Replaces the address placeholders in a constant, such as `self`, with the addresses of this run.
    fn resolve_symbolic(&self, value: &Data) -> Result<Data, ScriptError> {
        let host = self.functions.host();
        let resolved =
            value.resolve_symbolic(&|symbolic| host.resolve(symbolic).unwrap_or_default());
        resolved.map_err(|_| self.too_deep())
    }

    /// Returns the address that a placeholder such as `self` or `outbox` stands for in this run.
    fn symbolic(&self, symbolic: Symbolic) -> Result<Data, ScriptError> {
        match self.functions.host().resolve(symbolic) {
            Some(Data::Undefined) => Err(self.no_sender()),
            Some(address) => Ok(address),
            None => Err(self.closed_block()),
        }
    }

    pub(super) fn no_sender(&self) -> ScriptError {
        let message = revised!(
            self.semantics,
            no_sender(),
            "the message came from an external client and has no sender address"
        );
        self.at_command(ScriptError::new(codes::NO_SENDER, message))
    }

    fn closed_block(&self) -> ScriptError {
        let message = "an address is used outside the block of its child or message";
        self.at_command(ScriptError::new(codes::CLOSED_BLOCK, message))
    }

    pub(super) fn value_of(&self, handle: Handle) -> Result<Data, ScriptError> {
        match self.slot(self.slot_of(handle)?)? {
            Some(Slot::State(value) | Slot::Message { body: value, .. }) => Ok(value.clone()),
            Some(
                Slot::Child(value)
                | Slot::Called { child: value, .. }
                | Slot::Failure(value)
                | Slot::Item { value, .. },
            ) => Ok(value.clone()),
            Some(Slot::Items { items, at }) => Ok(item_of(items, *at).cloned().unwrap_or_default()),
            Some(
                Slot::Attempt { .. }
                | Slot::Saga { .. }
                | Slot::Results { .. }
                | Slot::Shared { .. },
            )
            | None => Err(self.corrupt(Corruption::HandleOutsideBlock)),
        }
    }

    /// Returns the stack position of a handle's value. Fails if its block is not open.
    pub(super) fn slot_of(&self, handle: Handle) -> Result<usize, ScriptError> {
        let block = self
            .definition
            .block_of(handle)
            .filter(|block| self.owner_of(*block).is_some());
        Ok(self.block(block.ok_or_else(|| self.closed_block())?)?.base as usize)
    }
}

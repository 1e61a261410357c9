//! `get(source)` in reactive functions.
//!
//! Reading a source that has no value yet aborts the function with a trap that the script cannot catch.

use super::host::RunHost;
use super::reading::Reading;
use crate::reactive::{Source, SourceValue, copy_source, keeps_values_intact};
use js::codes::{self, ErrorCode};
use js::data::Data;
use js::data::value::Value;
use js::error::Trap;
use js::machine::Machine;
use js::machine::freeze::Purpose;
use js::stored::messages::revised;

impl RunHost<'_> {
    /// Starts tracking which sources a reactive function reads.
    pub(crate) fn begin_reading(&self, reading: Reading) {
        *self.reading.borrow_mut() = Some(reading);
    }

    /// Stops tracking, and returns which sources the function has read.
    pub(crate) fn end_reading(&self) -> Reading {
        self.reading.borrow_mut().take().unwrap_or_default()
    }

    pub(super) fn is_reactive(&self) -> bool {
        self.reading.borrow().is_some()
    }

    pub(super) fn get<'p>(
        &self,
        machine: &mut Machine<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        const SOURCE_INSTRUCTIONS: u64 = 20;
        machine.spend(SOURCE_INSTRUCTIONS)?;
        let value = arguments.first().cloned().unwrap_or(Value::Undefined);
        let is_intact = keeps_values_intact(machine);
        let source = match &value {
            value if is_intact => copy_source(machine, value)?,
            Value::Object(_) | Value::Node(_) | Value::Frozen(Data::Object(_)) => {
                machine.freeze(&value, Purpose::Message)?
            }
            value => value.as_data().unwrap_or_default(),
        };
        if let Err(error) = Source::read(&source) {
            return Err(with_code(
                machine.type_error(error.message),
                codes::NOT_A_SOURCE,
            ));
        }
        let mut reading = self.reading.borrow_mut();
        match reading
            .as_mut()
            .and_then(|reading| reading.look_up(&source))
        {
            // The function gets a copy, which it may sort or change.
            Some(SourceValue::Value(value)) if is_intact => machine.thaw(&value),
            Some(SourceValue::Value(value)) => Ok(machine.value(value)),
            Some(SourceValue::Error(error)) => {
                let error = machine.value(error);
                Err(machine.throw(error))
            }
            None => Err(Trap::fatal(
                codes::NOT_A_SOURCE,
                revised!(
                    machine.semantics,
                    source_pending(),
                    "the source has no value yet"
                ),
            )),
        }
    }
}

fn with_code(mut trap: Trap, code: ErrorCode) -> Trap {
    trap.0.code = Some(code);
    trap
}

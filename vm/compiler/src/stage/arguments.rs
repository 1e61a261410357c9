//! Reads and validates the arguments of script API calls.
//!
//! Objects and arrays are read at the time of the call, so later mutations have no effect. They may contain refs
//! (placeholders for run-time values) at any depth.

use vm::codes;
use vm::data::Data;
use vm::data::value::{HostRef, Value};
use vm::error::Trap;
use vm::heap::ObjectKind;
use vm::machine::Machine;
use vm::machine::freeze::Purpose;
use vm::machine::host::Misuse;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;

use super::examples;
use super::misuse::{self, noun};
use super::tables::{Action, Kind, OperandSpec};
use crate::stage::Stage;

pub(super) struct Arguments<'a, 's, 'm, 'p> {
    pub(super) stage: &'a Stage<'s, 'p>,
    pub(super) machine: &'m mut Machine<'p>,
    pub(super) name: &'static str,
    pub(super) values: &'a [Value<'p>],
    pub(super) span: Span,
}

/// Maximum nesting depth of a literal.
const LITERAL_DEPTH_MAX: u32 = 100;

impl<'p> Arguments<'_, '_, '_, 'p> {
    /// Creates the command that this call returns.
    pub(super) fn command(&self, action: Action<'p>) -> Value<'p> {
        self.stage.tables.borrow_mut().command(action, self.span)
    }

    /// Returns an argument, treating `undefined` as absent.
    pub(super) fn optional(&self, index: usize) -> Option<Value<'p>> {
        self.values
            .get(index)
            .filter(|value| !value.is_undefined())
            .cloned()
    }

    /// Returns a required argument. `expected` describes it for the error message.
    pub(super) fn required(&self, index: usize, expected: &str) -> Result<Value<'p>, Trap> {
        self.optional(index)
            .ok_or_else(|| self.error(format!("`{}` requires {expected}", self.name)))
    }

    /// Returns an error for this call, with an example call as the hint.
    pub(super) fn error(&self, message: impl Into<String>) -> Trap {
        let mut diagnostic = Diagnostic::error(codes::BAD_ARGUMENT, self.span, message);
        diagnostic.hint = examples::command(self.name);
        Trap::rejected(diagnostic)
    }

    /// Returns an error for this call with a custom hint.
    pub(super) fn error_with_hint(
        &self,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Trap {
        Trap::rejected(Diagnostic::error(codes::BAD_ARGUMENT, self.span, message).with_hint(hint))
    }

    /// Describes a value for an error message.
    pub(super) fn describe(&self, value: &Value<'p>) -> String {
        match value {
            Value::Host(host) => noun(self.stage, *host),
            Value::Object(_) => "an object".to_owned(),
            Value::Array(_) => "an array".to_owned(),
            Value::Closure(_) | Value::Native(_) => "a function".to_owned(),
            Value::Node(_) | Value::Symbol(_) | Value::BigInt(_) => self.machine.describe(value),
            value => match value.as_data() {
                Some(data) => vm::data::describe(&data),
                None => "an internal value".to_owned(),
            },
        }
    }

    /// Reads an argument that is a function for the worker to call at run time, or a ref that evaluates to one.
    pub(super) fn function(&mut self, index: usize, expected: &str) -> Result<OperandSpec, Trap> {
        let value = self.required(index, expected)?;
        match &value {
            Value::Host(host) if Kind::of(*host) == Some(Kind::Ref) => Ok(OperandSpec::Host(*host)),
            value if value.is_function() => Ok(OperandSpec::Function(
                self.stage.tables.borrow_mut().function(*value, self.span),
            )),
            other => Err(self.error(format!(
                "`{}` expects {expected}, got {}",
                self.name,
                self.describe(other)
            ))),
        }
    }

    /// Converts a constant, ref, address or literal to an operand.
    pub(super) fn operand(&mut self, value: &Value<'p>) -> Result<OperandSpec, Trap> {
        self.recipe(value, LITERAL_DEPTH_MAX)
    }

    fn recipe(&mut self, value: &Value<'p>, depth: u32) -> Result<OperandSpec, Trap> {
        let Some(depth) = depth.checked_sub(1) else {
            return Err(self.error(format!(
                "a value passed to `{}` is cyclic or too deeply nested",
                self.name
            )));
        };
        match value {
            _ if value.is_function() => Ok(OperandSpec::Function(
                self.stage.tables.borrow_mut().function(*value, self.span),
            )),
            Value::Host(host) => self.host_operand(*host),
            Value::Array(id) => {
                let items = self.machine.heap.array(*id).to_vec();
                self.machine.spend(items.len() as u64)?;
                self.machine.charge(items.len() * 32)?;
                let items = items
                    .iter()
                    .map(|item| self.recipe(item, depth))
                    .collect::<Result<Vec<_>, _>>()?;
                constant_array(items, self)
            }
            Value::Object(id) => {
                self.machine.flatten_properties(*id)?;
                let object = self.machine.heap.object(*id);
                if !matches!(object.kind, ObjectKind::Plain) {
                    return Ok(OperandSpec::Constant(
                        self.machine.freeze(value, Purpose::Capture)?,
                    ));
                }
                let pairs: Vec<(Text, Value<'p>)> = object
                    .properties
                    .iter()
                    .map(|(key, value)| (key.clone(), *value))
                    .collect();
                self.machine.spend(pairs.len() as u64)?;
                self.machine.charge(pairs.len() * 48)?;
                let pairs = pairs
                    .into_iter()
                    .map(|(key, value)| Ok((key, self.recipe(&value, depth)?)));
                let pairs = pairs.collect::<Result<Vec<_>, Trap>>()?;
                constant_object(pairs, self)
            }
            other => match other.as_data() {
                Some(data) => Ok(OperandSpec::Constant(data)),
                None => Err(self.error(format!(
                    "`{}` does not accept {}",
                    self.name,
                    self.describe(other)
                ))),
            },
        }
    }

    fn host_operand(&self, host: HostRef) -> Result<OperandSpec, Trap> {
        match Kind::of(host) {
            Some(Kind::Ref | Kind::Address | Kind::Worker) => Ok(OperandSpec::Host(host)),
            Some(Kind::Command) => Err(self.error_with_hint(
                format!("`{}` expects a value, got a command", self.name),
                "commands have no result; put it before this command in a sequence",
            )),
            Some(Kind::Item) => Err(Trap::rejected(misuse::misuse(
                self.stage,
                host,
                &Misuse::Argument(self.name),
                self.span,
            ))),
            _ => Err(self.error(format!(
                "`{}` does not accept {}",
                self.name,
                noun(self.stage, host)
            ))),
        }
    }
}

/// Folds an array of constants into one constant.
fn constant_array<'p>(
    items: Vec<OperandSpec>,
    arguments: &Arguments<'_, '_, '_, 'p>,
) -> Result<OperandSpec, Trap> {
    if !items
        .iter()
        .all(|item| matches!(item, OperandSpec::Constant(_)))
    {
        return Ok(OperandSpec::Array(items));
    }
    let items = items.into_iter().filter_map(|item| {
        if let OperandSpec::Constant(data) = item {
            Some(data)
        } else {
            None
        }
    });
    Data::array(items.collect())
        .map(OperandSpec::Constant)
        .map_err(|error| arguments.error(error.to_string()))
}

/// Folds an object of constants into one constant.
fn constant_object<'p>(
    pairs: Vec<(Text, OperandSpec)>,
    arguments: &Arguments<'_, '_, '_, 'p>,
) -> Result<OperandSpec, Trap> {
    if !pairs
        .iter()
        .all(|(_, value)| matches!(value, OperandSpec::Constant(_)))
    {
        return Ok(OperandSpec::Object(pairs));
    }
    let constants = pairs.into_iter().filter_map(|(key, value)| match value {
        OperandSpec::Constant(data) => Some((key, data)),
        _ => None,
    });
    Data::object(constants.collect())
        .map(OperandSpec::Constant)
        .map_err(|error| arguments.error(error.to_string()))
}

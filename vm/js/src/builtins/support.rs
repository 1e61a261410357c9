//! Helpers for built-ins: arguments, indices, and builders that *charge* (count) memory against the turn's limit.

use crate::data::value::{ArrayId, Value};
use crate::data::{Data, PropertyTable, quote_json, write_quoted};
use crate::error::Trap;
use crate::heap::{HeapObject, ObjectKind};
use crate::image::Class;
use crate::machine::{Callback, Machine};
use crate::text::{Text, Units};

static UNDEFINED: Value<'static> = Value::Undefined;

/// Returns an argument, or `undefined` if it is missing.
pub(crate) fn argument<'a, 'p>(arguments: &'a [Value<'p>], at: usize) -> &'a Value<'p> {
    arguments.get(at).unwrap_or(&UNDEFINED)
}

/// Returns the primitive in a wrapper object, or any other value unchanged.
pub(crate) fn unwrapped<'p>(machine: &Machine<'p>, value: &Value<'p>) -> Value<'p> {
    machine
        .node_of(value, Class::Primitive)
        .map_or(*value, |wrapper| machine.field(wrapper, 0))
}

/// Converts an index argument that counts from the end if it is negative, clamping it to `0..=length`. Returns
/// `default` for `undefined`.
pub(crate) fn relative_index<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    length: usize,
    default: usize,
) -> Result<usize, Trap> {
    if value.is_undefined() {
        return Ok(default);
    }
    let index = machine.to_integer(value)?;
    Ok(clamp_relative(index, length))
}

/// Like `relative_index`, for an integer.
pub(crate) fn clamp_relative(index: f64, length: usize) -> usize {
    if index < 0.0 {
        (length as f64 + index).max(0.0) as usize
    } else {
        index.min(length as f64) as usize
    }
}

/// Converts the argument of `at(index)`. Returns `None` if it is out of range.
pub(crate) fn position_at<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    length: usize,
) -> Result<Option<usize>, Trap> {
    let index = machine.to_integer(value)?;
    let position = if index < 0.0 {
        length as f64 + index
    } else {
        index
    };
    Ok((position >= 0.0 && position < length as f64).then_some(position as usize))
}

/// Implements the default `toString`.
pub(crate) fn to_string<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = machine.default_text(receiver)?;
    Ok(machine.text(text))
}

/// Returns the length of the receiver, or throws a `TypeError` if it is not an array.
pub(crate) fn array_length<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    method: &str,
) -> Result<usize, Trap> {
    match machine.array_length(receiver) {
        Some(length) => Ok(length),
        None => {
            let found = machine.describe(receiver);
            Err(machine.type_error(format!("`{method}` needs an array, not {found}")))
        }
    }
}

/// Returns the array that a method modifies. For a frozen array, throws an error with `hint`.
pub(crate) fn mutable_array<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    method: &str,
    hint: &str,
) -> Result<ArrayId, Trap> {
    match receiver {
        locked if machine.heap.is_locked(locked) => Err(machine.frozen_error(method, hint)),
        Value::Array(id) => Ok(*id),
        Value::Frozen(Data::Array(_)) => Err(machine.frozen_error(method, hint)),
        other => {
            let found = machine.describe(other);
            Err(machine.type_error(format!("`{method}` needs an array, not {found}")))
        }
    }
}

/// Returns a callback argument, or throws a `TypeError` if it is not a function.
pub(crate) fn callback<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    at: usize,
) -> Result<Callback<'p>, Trap> {
    let function = argument(arguments, at);
    machine.require_function(function)?;
    Ok(machine.callback(function))
}

/// A builder for a new array.
#[derive(Default)]
pub(crate) struct Items<'p>(Vec<Value<'p>>);

impl<'p> Items<'p> {
    /// Appends an item and charges for it.
    pub(crate) fn push(&mut self, machine: &mut Machine<'p>, value: Value<'p>) -> Result<(), Trap> {
        machine.charge(16)?;
        self.0.push(value);
        Ok(())
    }

    /// Appends a range of an array's items and charges for them.
    pub(crate) fn copy(
        &mut self,
        machine: &mut Machine<'p>,
        array: &Value<'p>,
        range: std::ops::Range<usize>,
    ) -> Result<(), Trap> {
        machine.charge(range.len() * 16)?;
        let items = range.map(|at| machine.array_item(array, at).unwrap_or(Value::Undefined));
        self.0.extend(items);
        Ok(())
    }

    pub(crate) fn values(&self) -> &[Value<'p>] {
        &self.0
    }

    pub(crate) fn finish(self, machine: &mut Machine<'p>) -> Result<Value<'p>, Trap> {
        if machine.is_standard() {
            return machine.new_array(self.0);
        }
        machine.charge(32)?;
        Ok(Value::Array(machine.heap.add_array(self.0)))
    }
}

/// A builder for a new string. It stores bytes as long as all units are ASCII.
#[derive(Default)]
pub(crate) struct TextBuilder {
    ascii: Vec<u8>,
    wide: Option<Vec<u16>>,
}

impl TextBuilder {
    /// Appends a string and charges for it.
    pub(crate) fn push_text<'p>(
        &mut self,
        machine: &mut Machine<'p>,
        text: &Text,
    ) -> Result<(), Trap> {
        machine.spend(text.len() as u64 / 16)?;
        machine.charge(text.byte_size())?;
        match (&mut self.wide, text.units()) {
            (None, Units::Ascii(ascii)) => self.ascii.extend_from_slice(ascii),
            (None, Units::Wide(units)) => {
                machine.charge(self.ascii.len() * 2)?;
                self.widen().extend_from_slice(units);
            }
            (Some(wide), _) => wide.extend(text.iter_units()),
        }
        Ok(())
    }

    /// Appends a string repeatedly up to a length in units, charging in advance.
    pub(crate) fn push_repeated<'p>(
        &mut self,
        machine: &mut Machine<'p>,
        text: &Text,
        units: usize,
    ) -> Result<(), Trap> {
        if text.is_empty() {
            return Ok(());
        }
        machine.charge(units.saturating_mul(2))?;
        machine.spend(units as u64 / 16)?;
        let rest = text.slice(0, units % text.len());
        match (&mut self.wide, text.units()) {
            (None, Units::Ascii(ascii)) => {
                self.ascii
                    .extend_from_slice(&ascii.repeat(units / text.len()));
            }
            _ => {
                let repeated = match units / text.len() {
                    0 => Vec::new(),
                    count => text.to_units().repeat(count),
                };
                self.widen().extend_from_slice(&repeated);
            }
        }
        self.push_text(machine, &rest)
    }

    /// Appends a Rust string and charges for it.
    #[inline]
    pub(crate) fn push_str<'p>(
        &mut self,
        machine: &mut Machine<'p>,
        text: &str,
    ) -> Result<(), Trap> {
        machine.charge(text.len())?;
        match (&mut self.wide, text.is_ascii()) {
            (None, true) => self.ascii.extend_from_slice(text.as_bytes()),
            (Some(wide), true) => wide.extend(text.bytes().map(u16::from)),
            _ => self.widen().extend(text.encode_utf16()),
        }
        Ok(())
    }

    /// Appends a JSON string literal.
    pub(crate) fn push_quoted<'p>(
        &mut self,
        machine: &mut Machine<'p>,
        text: &Text,
    ) -> Result<(), Trap> {
        if self.wide.is_none() && text.as_ascii_bytes().is_some() {
            let before = self.ascii.len();
            write_quoted(text, &mut self.ascii);
            return machine.charge(self.ascii.len() - before);
        }
        let mut quoted = String::new();
        quote_json(text, &mut quoted);
        self.push_str(machine, &quoted)
    }

    fn widen(&mut self) -> &mut Vec<u16> {
        let ascii = std::mem::take(&mut self.ascii);
        self.wide
            .get_or_insert_with(|| ascii.into_iter().map(u16::from).collect())
    }

    /// Returns the built string. Its memory was already counted while it grew.
    pub(crate) fn finish(self) -> Text {
        match self.wide {
            None => Text::from_ascii(&self.ascii).expect("the buffer is ASCII"),
            Some(wide) => Text::from_units(&wide),
        }
    }

    pub(crate) fn finish_value<'p>(self, machine: &mut Machine<'p>) -> Result<Value<'p>, Trap> {
        machine.charge(32)?;
        Ok(machine.text(self.finish()))
    }
}

/// Allocates an object and charges for it.
pub(crate) fn new_object<'p>(
    machine: &mut Machine<'p>,
    kind: ObjectKind<'p>,
    properties: PropertyTable<Value<'p>>,
) -> Result<Value<'p>, Trap> {
    machine.charge(64 + properties.len() * 40)?;
    let object = HeapObject {
        kind,
        ..HeapObject::plain(properties)
    };
    Ok(Value::Object(machine.heap.add_object(object)))
}

/// Returns a substring as a value and charges for it.
pub(crate) fn slice_value<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    start: usize,
    end: usize,
) -> Result<Value<'p>, Trap> {
    let end = end.min(text.len());
    let count = end.saturating_sub(start);
    if machine.shares_text(count)
        && let Some(part) = machine.share_text(text, start, count)?
    {
        return Ok(part);
    }
    machine.spend(count as u64 / 64)?;
    machine.charge(32 + count * 2)?;
    Ok(machine.text(text.slice(start, end.max(start))))
}

/// Declares the built-in functions of one module.
macro_rules! natives {
    ($($name:literal / $length:literal $(@ $host:ident)? => $run:expr;)*) => {
        &[$(
            $crate::machine::natives::Native {
                name: $name,
                length: $length,
                run: $run,
                takes_host: natives!(@host $($host)?),
            },
        )*]
    };
    (@host host) => { true };
    (@host) => { false };
}
pub(crate) use natives;

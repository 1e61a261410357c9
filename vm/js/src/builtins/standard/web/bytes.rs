//! Metered conversions of arguments and results to and from bytes.

use super::super::binary::{bytes_of, new_buffer};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// Pays for a linear pass over `length` bytes that allocates up to `growth` bytes for each.
pub(super) fn pay(machine: &mut Machine<'_>, length: usize, growth: usize) -> Result<(), Trap> {
    machine.spend(4 + length as u64 / 4)?;
    machine.charge(length.saturating_mul(growth))
}

/// Converts a value to UTF-8, with U+FFFD for unpaired surrogates.
pub(super) fn utf8_of<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<String, Trap> {
    let text = machine.to_text(value)?;
    let growth = if text.as_ascii_bytes().is_some() {
        1
    } else {
        3
    };
    pay(machine, text.len(), growth)?;
    Ok(text.to_string_lossy())
}

/// Copies the bytes of a buffer or view, or throws a `TypeError`.
pub(super) fn source_of<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Vec<u8>, Trap> {
    if let Some(bytes) = bytes_of(machine, value)? {
        return Ok(bytes);
    }
    let found = machine.describe(value);
    Err(machine.type_error(format!(
        "expected an ArrayBuffer, a typed array or a DataView, not {found}"
    )))
}

/// Creates an `ArrayBuffer`.
pub(super) fn buffer<'p>(machine: &mut Machine<'p>, bytes: Vec<u8>) -> Completion<'p> {
    new_buffer(machine, bytes).map(Value::Node)
}

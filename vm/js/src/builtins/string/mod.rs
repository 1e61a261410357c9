//! The `String` function and its static functions. The submodules implement the methods.

pub(super) mod building;
pub(super) mod cases;
pub(super) mod parts;
pub(super) mod patterns;
pub(super) mod replacing;
pub(super) mod searching;

use super::support::{argument, natives, unwrapped};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::stored::messages::revised;
use crate::text::Text;

pub(crate) static FAMILIES: [&Family; 9] = [
    &FAMILY,
    &SHARED,
    &building::FAMILY,
    &cases::FAMILY,
    &parts::FAMILY,
    &parts::SPLIT,
    &patterns::FAMILY,
    &replacing::FAMILY,
    &searching::FAMILY,
];

static FAMILY: Family = Family {
    natives: natives! {
        "String" / 1 => string;
    },
    constants: &[],
};

/// The functions that both object models use.
pub(super) static SHARED: Family = Family {
    natives: natives! {
        "String.fromCharCode" / 1 => from_char_code;
        "String.fromCodePoint" / 1 => from_code_point;
        "String.prototype.toString" / 0 => to_string;
        "String.prototype.valueOf" / 0 => to_string;
    },
    constants: &[],
};

/// Converts the receiver to a string. Throws for `undefined` and `null`.
pub(super) fn receiver_text<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    method: &str,
) -> Result<&'p Text, Trap> {
    if let Value::Text(text) = receiver {
        return Ok(text);
    }
    if receiver.is_nullish() {
        let found = machine.describe(receiver);
        let message = revised!(
            machine.semantics,
            string_receiver(method, found),
            "`{method}` needs a string, not {found}"
        );
        return Err(machine.type_error(message));
    }
    let text = machine.to_text(receiver)?;
    Ok(machine.keep_text(text))
}

fn string<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    match arguments.first() {
        None => Ok(machine.text(Text::empty())),
        Some(value) => {
            let text = machine.to_text(value)?;
            Ok(machine.text(text))
        }
    }
}

fn from_char_code<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    machine.spend(arguments.len() as u64)?;
    machine.charge(arguments.len() * 2)?;
    let mut units = Vec::with_capacity(arguments.len());
    for value in arguments {
        units.push(crate::text::number::to_uint32(machine.to_number(value)?) as u16);
    }
    machine.new_text(Text::from_units(&units))
}

fn from_code_point<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    machine.spend(arguments.len() as u64)?;
    machine.charge(arguments.len() * 4)?;
    let mut units = Vec::with_capacity(arguments.len());
    for value in arguments {
        let number = machine.to_number(value)?;
        if !(number >= 0.0 && number <= f64::from(0x0010_FFFF) && number.fract() == 0.0) {
            let number = crate::text::number::number_to_text(number);
            return Err(machine.range_error(format!("Invalid code point {number}")));
        }
        push_code_point(&mut units, number as u32);
    }
    machine.new_text(Text::from_units(&units))
}

/// Appends a code point as one or two units. A surrogate is one unit.
pub(super) fn push_code_point(units: &mut Vec<u16>, code_point: u32) {
    match code_point.checked_sub(0x10000) {
        None => units.push(code_point as u16),
        Some(above) => {
            units.push(0xD800 + (above >> 10) as u16);
            units.push(0xDC00 + (above & 0x3FF) as u16);
        }
    }
}

fn to_string<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    match unwrapped(machine, receiver).as_text() {
        Some(text) => Ok(machine.text(text.clone())),
        None => {
            let message = revised!(
                machine.semantics,
                string_to_string(),
                "`String.prototype.toString` needs a string"
            );
            Err(machine.type_error(message))
        }
    }
}

pub(super) fn text_argument<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    at: usize,
) -> Result<Text, Trap> {
    machine.to_text(argument(arguments, at))
}

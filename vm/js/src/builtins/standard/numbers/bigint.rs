//! The `BigInt` function and its methods.

use std::sync::Arc;

use num_bigint::BigInt;
use num_traits::{FromPrimitive, One, Signed};

use crate::builtins::support::{argument, natives, unwrapped};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, Preferred};
use crate::text::number::number_to_text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "BigInt" / 1 => convert;
        "new BigInt" / 1 => |machine, _, _| Err(machine.type_error("`BigInt` is not a constructor; call it without `new`"));
        "BigInt.asIntN" / 2 => |machine, _, arguments| wrap(machine, arguments, true);
        "BigInt.asUintN" / 2 => |machine, _, arguments| wrap(machine, arguments, false);
        "BigInt.prototype.toString" / 0 => to_string;
        "BigInt.prototype.toLocaleString" / 0 => |machine, this, _| to_string(machine, this, &[]);
        "BigInt.prototype.valueOf" / 0 => |machine, this, _| receiver(machine, this, "valueOf").map(Value::BigInt);
    },
    constants: &[],
};

fn convert<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let primitive = machine.to_primitive_value(argument(arguments, 0), Preferred::Number)?;
    let Some(number) = primitive.as_number() else {
        return machine.to_bigint(&primitive).map(Value::BigInt);
    };
    match BigInt::from_f64(number).filter(|_| number.fract() == 0.0) {
        Some(integer) => machine.new_bigint(integer),
        None => Err(machine.range_error(format!(
            "cannot convert {} to a BigInt: it is not an integer",
            number_to_text(number)
        ))),
    }
}

/// Implements `asIntN` and `asUintN`.
fn wrap<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>], is_signed: bool) -> Completion<'p> {
    let bits = machine.to_index(argument(arguments, 0))?;
    let integer = machine.to_bigint(argument(arguments, 1))?;
    if integer.bits() < bits && (is_signed || !integer.is_negative()) {
        return Ok(Value::BigInt(integer));
    }
    machine.reserve_bigint(bits.max(integer.bits()))?;
    let modulus = BigInt::one() << bits;
    let low = &**integer & (&modulus - 1u8);
    machine.new_bigint(if is_signed && bits > 0 && low.bit(bits - 1) {
        low - modulus
    } else {
        low
    })
}

fn receiver<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    method: &str,
) -> Result<&'p Arc<BigInt>, Trap> {
    match unwrapped(machine, this) {
        Value::BigInt(integer) => Ok(integer),
        _ => Err(machine.type_error(format!(
            "`{method}` needs a BigInt, not {}",
            machine.describe(this)
        ))),
    }
}

fn to_string<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let integer = receiver(machine, this, "toString")?;
    let radix = match argument(arguments, 0) {
        Value::Undefined => 10.0,
        radix => machine.to_integer(radix)?,
    };
    if !(2.0..=36.0).contains(&radix) {
        return Err(machine.range_error("toString() radix must be between 2 and 36"));
    }
    let digits = machine.bigint_text(integer, radix as u32)?;
    Ok(machine.text(digits))
}

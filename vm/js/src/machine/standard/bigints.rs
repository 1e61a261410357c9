//! BigInt arithmetic. Each operation is charged before it runs, by the sizes of its operands.

use std::cmp::Ordering;
use std::sync::Arc;

use num_bigint::{BigInt, Sign};
use num_traits::{FromPrimitive, One, Signed, ToPrimitive, Zero};

use super::{Completion, Machine};
use crate::bytecode::Instruction;
use crate::data::ErrorKind;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Preferred;
use crate::text::Text;
use crate::text::number::is_space;

/// The maximum size of a BigInt, about 78,000 decimal digits.
pub const BIGINT_BITS_MAX: u64 = 1 << 18;

fn words(integer: &BigInt) -> u64 {
    integer.bits() / 64 + 1
}

/// `StringToBigInt`
pub fn parse_bigint(text: &str) -> Option<BigInt> {
    let text = text.trim_matches(is_space);
    let (radix, digits) = match text.as_bytes() {
        [] => return Some(BigInt::ZERO),
        [b'0', b'x' | b'X', digits @ ..] => (16, digits),
        [b'0', b'o' | b'O', digits @ ..] => (8, digits),
        [b'0', b'b' | b'B', digits @ ..] => (2, digits),
        [b'+' | b'-', digits @ ..] | digits => (10, digits),
    };
    let is_valid = digits
        .iter()
        .all(|digit| char::from(*digit).is_digit(radix));
    let magnitude = BigInt::parse_bytes(digits, radix).filter(|_| is_valid)?;
    Some(if text.starts_with('-') {
        -magnitude
    } else {
        magnitude
    })
}

/// Returns the nearest double.
pub fn bigint_to_number(integer: &BigInt) -> f64 {
    integer.to_f64().unwrap_or(f64::NAN)
}

/// Compares a BigInt with a number exactly.
pub(super) fn compare(integer: &BigInt, number: f64) -> Option<Ordering> {
    match BigInt::from_f64(number.trunc()) {
        Some(whole) => Some(integer.cmp(&whole).then(0.0.partial_cmp(&number.fract())?)),
        None => 0.0.partial_cmp(&number),
    }
}

impl<'p> Machine<'p> {
    /// Throws unless a BigInt may have this many bits, and charges for them.
    pub fn reserve_bigint(&mut self, bits: u64) -> Result<(), Trap> {
        if bits > BIGINT_BITS_MAX {
            return Err(self.range_error(format!(
                "a BigInt cannot have more than {BIGINT_BITS_MAX} bits"
            )));
        }
        self.spend(bits / 512)?;
        self.charge(48 + bits as usize / 8)
    }

    /// Allocates a BigInt and charges for it.
    pub fn new_bigint(&mut self, integer: BigInt) -> Completion<'p> {
        self.reserve_bigint(integer.bits())?;
        Ok(Value::BigInt(self.memory.keep_bigint(Arc::new(integer))))
    }

    /// `ToBigInt`
    pub fn to_bigint(&mut self, value: &Value<'p>) -> Result<&'p Arc<BigInt>, Trap> {
        let primitive = self.to_primitive_value(value, Preferred::Number)?;
        let (integer, kind) = match primitive {
            Value::BigInt(integer) => return Ok(integer),
            Value::Boolean(boolean) => (Some(BigInt::from(boolean.get())), ErrorKind::TypeError),
            Value::Text(text) => (self.text_to_bigint(text)?, ErrorKind::SyntaxError),
            _ => (None, ErrorKind::TypeError),
        };
        let Some(integer) = integer else {
            return Err(self.error(
                kind,
                format!("cannot convert {} to a BigInt", self.describe(&primitive)),
            ));
        };
        self.reserve_bigint(integer.bits())?;
        Ok(self.memory.keep_bigint(Arc::new(integer)))
    }

    pub(super) fn text_to_bigint(&mut self, text: &Text) -> Result<Option<BigInt>, Trap> {
        self.reserve_bigint(text.len() as u64)?;
        let words = text.len() as u64 / 16 + 1;
        self.spend(words + words * words / 16)?;
        Ok(parse_bigint(&text.to_string_lossy()))
    }

    /// Formats a BigInt in a radix from 2 to 36.
    pub fn bigint_text(&mut self, integer: &BigInt, radix: u32) -> Result<Text, Trap> {
        self.spend(words(integer) * (8 + words(integer) / 8))?;
        let digits = integer.to_str_radix(radix);
        self.charge(digits.len())?;
        Ok(Text::from(digits))
    }

    pub(in crate::machine) fn bigint_unary(
        &mut self,
        operator: Instruction,
        operand: &BigInt,
    ) -> Completion<'p> {
        self.new_bigint(match operator {
            Instruction::Negate => -operand,
            Instruction::Increment => operand + 1,
            Instruction::Decrement => operand - 1,
            _ => !operand,
        })
    }

    pub(super) fn bigint_binary(
        &mut self,
        operator: Instruction,
        left: &BigInt,
        right: &BigInt,
    ) -> Completion<'p> {
        use Instruction::*;
        self.spend(match operator {
            Multiply | Divide | Remainder => 4 + words(left) * words(right) / 8,
            _ => 2 + (words(left) + words(right)) / 8,
        })?;
        let result = match operator {
            Add => left + right,
            Subtract => left - right,
            Multiply => left * right,
            Divide | Remainder if right.is_zero() => {
                return Err(self.range_error("division by zero"));
            }
            Divide => left / right,
            Remainder => left % right,
            BitAnd => left & right,
            BitOr => left | right,
            BitXor => left ^ right,
            ShiftLeft => self.shift_left(left, right)?,
            ShiftRight => self.shift_left(left, &-right)?,
            Power => self.bigint_power(left, right)?,
            _ => return Err(self.type_error("a BigInt has no unsigned right shift; use `>>`")),
        };
        self.new_bigint(result)
    }

    fn shift_left(&mut self, integer: &BigInt, count: &BigInt) -> Result<BigInt, Trap> {
        let bits = count.magnitude().to_u64().unwrap_or(u64::MAX);
        if count.sign() == Sign::Minus || integer.is_zero() {
            return Ok(integer >> bits.min(integer.bits() + 1));
        }
        self.reserve_bigint(bits)?;
        Ok(integer << bits)
    }

    fn bigint_power(&mut self, base: &BigInt, exponent: &BigInt) -> Result<BigInt, Trap> {
        if exponent.is_negative() {
            return Err(self.range_error("the exponent of a BigInt must not be negative"));
        }
        if base.bits() <= 1 {
            return Ok(match (exponent.is_zero(), exponent.bit(0)) {
                (true, _) => BigInt::one(),
                (_, true) => base.clone(),
                _ => base.abs(),
            });
        }
        let exponent = exponent.to_u32().unwrap_or(u32::MAX);
        let bits = (base.bits() - 1).saturating_mul(u64::from(exponent));
        self.reserve_bigint(bits)?;
        self.spend((bits / 64).pow(2) / 8)?;
        Ok(base.pow(exponent))
    }
}

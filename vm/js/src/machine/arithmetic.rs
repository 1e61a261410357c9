//! Arithmetic, bitwise and string operators, as ECMAScript defines them.
//!
//! `**` uses the portable implementation in `libm`. A new string is charged before it is allocated.

use super::Machine;
use super::comparison::primitive_number;
use super::conversion::{Preferred, primitive_text};
use crate::bytecode::Instruction;
use crate::bytecode::ops::Operator;
use crate::data::Data;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::host::Misuse;
use crate::text::Text;
use crate::text::number::{to_int32, to_uint32};

/// The maximum string length in UTF-16 units, similar to other JavaScript engines.
pub(super) const TEXT_UNITS_MAX: usize = 1 << 29;

impl<'p> Machine<'p> {
    /// Applies a binary operator to values that are not both numbers.
    pub(super) fn binary(
        &mut self,
        operator: Instruction,
        to: usize,
        left: usize,
        right: usize,
    ) -> Result<(), Trap> {
        if operator == Instruction::Add
            && let (Some(first), Some(second)) =
                (self.stack[left].as_text(), self.stack[right].as_text())
        {
            self.stack[to] = self.concat(first, second)?;
            return Ok(());
        }
        let (left, right) = (self.stack[left], self.stack[right]);
        self.stack[to] = self.slow_binary(operator, &left, &right)?;
        Ok(())
    }

    /// Applies a binary operator to a non-number and an integer constant.
    pub(super) fn binary_integer(
        &mut self,
        operator: Instruction,
        to: usize,
        left: usize,
        number: i32,
    ) -> Result<(), Trap> {
        let left = self.stack[left];
        let right = Value::number(f64::from(number));
        self.stack[to] = self.slow_binary(operator, &left, &right)?;
        Ok(())
    }

    /// Applies a unary operator.
    pub(super) fn unary(
        &mut self,
        operator: Instruction,
        to: usize,
        from: usize,
    ) -> Result<(), Trap> {
        let mut operand = self.stack[from];
        if matches!(operand, Value::Node(_) | Value::BigInt(_)) && operator != Instruction::ToNumber
        {
            operand = self.to_numeric(&operand)?;
            if let Value::BigInt(integer) = operand {
                self.stack[to] = self.bigint_unary(operator, integer)?;
                return Ok(());
            }
        }
        let result = self.unary_number(operator, &operand)?;
        self.stack[to] = Value::number(result);
        Ok(())
    }

    /// Applies a unary operator or a template to the top of the stack.
    pub(super) fn on_top(&mut self, instruction: Instruction) -> Result<(), Trap> {
        if let Instruction::Template(parts) = instruction {
            return self.template(usize::from(parts));
        }
        let top = self.stack.len() - 1;
        self.unary(instruction, top, top)
    }

    fn slow_binary(
        &mut self,
        instruction: Instruction,
        left: &Value<'p>,
        right: &Value<'p>,
    ) -> Result<Value<'p>, Trap> {
        for operand in [left, right] {
            if let Value::Host(host) = operand {
                return Err(self
                    .host
                    .misuse(self, *host, Misuse::Operator(instruction.symbol())));
            }
        }
        if self.is_standard() {
            return self.standard_binary(instruction, left, right);
        }
        if instruction == Instruction::Add {
            return self.add(left, right);
        }
        let left = self.to_number(left)?;
        let right = self.to_number(right)?;
        Ok(Value::number(apply(instruction, left, right)))
    }

    fn add(&mut self, left: &Value<'p>, right: &Value<'p>) -> Result<Value<'p>, Trap> {
        let left = self.to_primitive(left, Preferred::Either)?;
        let right = self.to_primitive(right, Preferred::Either)?;
        if matches!(left, Data::Text(_)) || matches!(right, Data::Text(_)) {
            return self.concat(&primitive_text(&left), &primitive_text(&right));
        }
        Ok(Value::number(
            primitive_number(&left) + primitive_number(&right),
        ))
    }

    /// Concatenates two strings, charging memory and instructions.
    pub fn concat(&mut self, left: &Text, right: &Text) -> Result<Value<'p>, Trap> {
        if self.shares_text(left.len().max(right.len())) {
            return self.append_text(left, right);
        }
        let bytes = left.byte_size() + right.byte_size();
        self.charge_concat(left.len() + right.len(), bytes)?;
        Ok(self.text(left.concat(right)))
    }

    /// Charges memory and instructions for a concatenation.
    pub(super) fn charge_concat(&mut self, units: usize, bytes: usize) -> Result<(), Trap> {
        if units > TEXT_UNITS_MAX {
            return Err(self.range_error("Invalid string length"));
        }
        self.charge(32 + bytes)?;
        self.spend(units as u64 / 64)
    }

    fn unary_number(&mut self, instruction: Instruction, operand: &Value<'p>) -> Result<f64, Trap> {
        if let Value::Host(host) = operand {
            return Err(self
                .host
                .misuse(self, *host, Misuse::Operator(instruction.symbol())));
        }
        let number = self.to_number(operand)?;
        Ok(match instruction {
            Instruction::Negate => -number,
            Instruction::Increment => number + 1.0,
            Instruction::Decrement => number - 1.0,
            Instruction::BitNot => f64::from(!to_int32(number)),
            _ => number,
        })
    }

    /// Converts the top `parts` values of the stack to strings and joins them.
    fn template(&mut self, parts: usize) -> Result<(), Trap> {
        let from = self.stack.len() - parts;
        for at in from..from + parts {
            self.text_op(at, at)?;
        }
        let texts = (from..from + parts).filter_map(|at| self.stack[at].as_text());
        if self.shares_text(texts.map(Text::len).max().unwrap_or(0)) {
            let mut joined = self.stack[from];
            for at in from + 1..from + parts {
                if let (Some(left), Some(right)) = (joined.as_text(), self.stack[at].as_text()) {
                    joined = self.concat(left, right)?;
                }
            }
            self.stack.set_top(from);
            self.push(joined);
            return Ok(());
        }
        let (mut units, mut bytes) = (0, 0);
        for text in (from..from + parts).filter_map(|at| self.stack[at].as_text()) {
            units += text.len();
            bytes += text.byte_size();
        }
        self.charge_concat(units, bytes)?;
        let texts = (from..from + parts).filter_map(|at| self.stack[at].as_text());
        let joined = Text::join(texts);
        self.stack.set_top(from);
        self.push(self.text(joined));
        Ok(())
    }

    /// Converts a template part to a string now, before later parts can modify it.
    #[inline]
    pub(super) fn text_op(&mut self, to: usize, from: usize) -> Result<(), Trap> {
        match &self.stack[from] {
            Value::Text(_) if to == from => Ok(()),
            Value::Text(_) => {
                self.stack[to] = self.stack[from];
                Ok(())
            }
            _ => self.make_text(to, from),
        }
    }

    #[inline(never)]
    fn make_text(&mut self, to: usize, from: usize) -> Result<(), Trap> {
        let value = self.stack[from];
        if let Value::Host(host) = value {
            return Err(self.host.misuse(self, host, Misuse::Template));
        }
        let text = self.to_text(&value)?;
        self.charge(32 + text.byte_size())?;
        self.stack[to] = self.text(text);
        Ok(())
    }
}

/// Applies an operator to a number and an integer constant.
#[inline(never)]
pub(super) fn apply_integer(operator: Operator, left: f64, number: i32) -> f64 {
    apply(operator.instruction(), left, f64::from(number))
}

/// `&`
#[inline(always)]
pub(super) fn bit_and(left: f64, right: f64) -> f64 {
    f64::from(to_int32(left) & to_int32(right))
}

/// `|`
#[inline(always)]
pub(super) fn bit_or(left: f64, right: f64) -> f64 {
    f64::from(to_int32(left) | to_int32(right))
}

/// `%` with an integer constant.
#[inline(always)]
pub(super) fn remainder_of(left: f64, right: i32) -> f64 {
    let small = left as i32;
    if small > 0 && right > 0 && f64::from(small) == left {
        return f64::from(small % right);
    }
    long_remainder(left, f64::from(right))
}

/// Applies an operator to two numbers.
#[inline(never)]
pub(super) fn apply(instruction: Instruction, left: f64, right: f64) -> f64 {
    let shift = || to_uint32(right) & 31;
    match instruction {
        Instruction::Add => left + right,
        Instruction::Subtract => left - right,
        Instruction::Multiply => left * right,
        Instruction::Divide => left / right,
        Instruction::Remainder => remainder(left, right),
        Instruction::Power => power(left, right),
        Instruction::BitAnd => bit_and(left, right),
        Instruction::BitOr => bit_or(left, right),
        Instruction::BitXor => f64::from(to_int32(left) ^ to_int32(right)),
        Instruction::ShiftLeft => f64::from(to_int32(left) << shift()),
        Instruction::ShiftRight => f64::from(to_int32(left) >> shift()),
        Instruction::ShiftRightUnsigned => f64::from(to_uint32(left) >> shift()),
        _ => f64::NAN,
    }
}

/// `%`, with a fast path for small positive integers.
#[inline(always)]
pub(super) fn remainder(left: f64, right: f64) -> f64 {
    let (small_left, small_right) = (left as i32, right as i32);
    // A negative number can have -0 as its remainder.
    if small_left > 0
        && small_right > 0
        && f64::from(small_left) == left
        && f64::from(small_right) == right
    {
        return f64::from(small_left % small_right);
    }
    long_remainder(left, right)
}

#[inline(never)]
fn long_remainder(left: f64, right: f64) -> f64 {
    left % right
}

/// `Number::exponentiate`: like `pow`, except that 1 to the power of infinity or NaN is NaN.
pub fn power(base: f64, exponent: f64) -> f64 {
    if exponent.is_nan() || (exponent.is_infinite() && base.abs() == 1.0) {
        return f64::NAN;
    }
    libm::pow(base, exponent)
}

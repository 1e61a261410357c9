//! Comparisons and `typeof`, and the shortcuts of comparisons, which return `None` if the general method is needed.

use std::cmp::Ordering;
use std::sync::LazyLock;

use super::lookup::{FREE_UNITS, Reader, paid};
use super::{Machine, bigints};
use crate::bytecode::ops::Comparison;
use crate::bytecode::{Code, Instruction};
use crate::data::Data;
use crate::data::value::{Value, strict_equal};
use crate::error::Trap;
use crate::image::Site;
use crate::machine::Preferred;
use crate::machine::meter::Meter;
use crate::text::Text;

impl<'p> Machine<'p> {
    /// Applies an equality or relational operator, or `in`.
    pub(in crate::machine) fn standard_comparison(
        &mut self,
        operator: Instruction,
        left: &Value<'p>,
        right: &Value<'p>,
    ) -> Result<bool, Trap> {
        use Instruction::*;
        match operator {
            StrictEqual | StrictNotEqual => {
                Ok(self.strict_equal_counted(left, right)? == (operator == StrictEqual))
            }
            Equal | NotEqual => Ok(self.loosely_equal(*left, *right)? == (operator == Equal)),
            In => self.has_in(left, right),
            _ => {
                let left = self.to_primitive_value(left, Preferred::Number)?;
                let right = self.to_primitive_value(right, Preferred::Number)?;
                Ok(self
                    .order(left, right)?
                    .is_some_and(|order| match operator {
                        Less => order.is_lt(),
                        LessOrEqual => order.is_le(),
                        Greater => order.is_gt(),
                        _ => order.is_ge(),
                    }))
            }
        }
    }

    fn loosely_equal(&mut self, left: Value<'p>, right: Value<'p>) -> Result<bool, Trap> {
        if left.is_nullish() || right.is_nullish() {
            return Ok(left.is_nullish() && right.is_nullish());
        }
        if !left.is_primitive() && !right.is_primitive() {
            if self.state.compares_contents {
                return self.strict_equal_counted(&left, &right);
            }
            return Ok(strict_equal(&left, &right));
        }
        let left = self.to_primitive_value(&left, Preferred::Either)?;
        let right = self.to_primitive_value(&right, Preferred::Either)?;
        match (left, right) {
            (Value::Symbol(_) | Value::Undefined | Value::Null, _)
            | (_, Value::Symbol(_) | Value::Undefined | Value::Null) => {
                Ok(strict_equal(&left, &right))
            }
            _ => Ok(self.order(left, right)? == Some(Ordering::Equal)),
        }
    }

    /// Compares two primitives as `<` does. Returns `None` if one is not a number.
    fn order(&mut self, left: Value<'p>, right: Value<'p>) -> Result<Option<Ordering>, Trap> {
        Ok(match (left, right) {
            (Value::Text(left), Value::Text(right)) => {
                self.spend_on_units(left.len().min(right.len()))?;
                Some(left.cmp(right))
            }
            (Value::BigInt(left), Value::BigInt(right)) => {
                self.spend(left.bits().min(right.bits()) / 512)?;
                Some(left.cmp(right))
            }
            (Value::BigInt(left), Value::Text(right)) => self
                .text_to_bigint(right)?
                .map(|right| (**left).cmp(&right)),
            (Value::BigInt(left), right) => bigints::compare(left, self.to_number(&right)?),
            (left, Value::BigInt(_)) => self.order(right, left)?.map(Ordering::reverse),
            _ => self.to_number(&left)?.partial_cmp(&self.to_number(&right)?),
        })
    }
}

/// Returns the result of `typeof`.
#[inline(never)]
pub(in crate::machine) fn type_name(value: Value<'_>) -> Value<'static> {
    static TYPES: LazyLock<[Text; 8]> = LazyLock::new(|| {
        [
            "undefined",
            "boolean",
            "number",
            "string",
            "symbol",
            "bigint",
            "function",
            "object",
        ]
        .map(Text::from)
    });
    let [
        undefined,
        boolean,
        number,
        string,
        symbol,
        bigint,
        function,
        object,
    ] = &*TYPES;
    Value::Text(match value {
        Value::Undefined => undefined,
        Value::Boolean(_) => boolean,
        Value::Number(_) => number,
        Value::Text(_) => string,
        Value::Symbol(_) => symbol,
        Value::BigInt(_) => bigint,
        _ if value.is_function() => function,
        _ => object,
    })
}

/// Returns whether two values are equal, by `===` or `==` as the comparison says, and whether or not it is negated.
#[inline(always)]
pub(in crate::machine) fn equal<'p>(
    comparison: Comparison,
    left: Value<'p>,
    right: Value<'p>,
    by_content: bool,
) -> Option<bool> {
    match (left, right) {
        (Value::Number(left), Value::Number(right)) => Some(left.get() == right.get()),
        _ => equal_other(comparison, left, right, by_content),
    }
}

#[inline(never)]
fn equal_other<'p>(
    comparison: Comparison,
    left: Value<'p>,
    right: Value<'p>,
    by_content: bool,
) -> Option<bool> {
    use Value::{Boolean, Node, Null, Number, Symbol, Text, Undefined};
    let is_strict = matches!(
        comparison,
        Comparison::StrictEqual | Comparison::StrictNotEqual
    );
    let is_plain = |value| {
        matches!(
            value,
            Undefined | Null | Boolean(_) | Number(_) | Text(_) | Node(_) | Symbol(_)
        )
    };
    match (left, right) {
        (Text(left), Text(right)) => {
            (right.is_short() || right.len().min(left.len()) < FREE_UNITS).then(|| left == right)
        }
        (Node(left), Node(right)) if by_content && left != right => None,
        (Node(left), Node(right)) | (Symbol(left), Symbol(right)) => Some(left == right),
        (Boolean(left), Boolean(right)) => Some(left == right),
        (Undefined, Undefined) | (Null, Null) => Some(true),
        _ if !is_plain(left) || !is_plain(right) => None,
        _ if is_strict => Some(false),
        _ => (left.is_nullish() || right.is_nullish())
            .then(|| left.is_nullish() && right.is_nullish()),
    }
}

/// Returns the result of any comparison.
#[inline(always)]
pub(in crate::machine) fn compare<'p>(
    comparison: Comparison,
    left: Value<'p>,
    right: Value<'p>,
    by_content: bool,
) -> Option<bool> {
    use Comparison::{Equal, NotEqual, StrictEqual, StrictNotEqual};
    match (left, right, comparison) {
        (Value::Number(left), Value::Number(right), _) => {
            Some(comparison.holds(left.get(), right.get()))
        }
        (_, _, StrictEqual | StrictNotEqual | Equal | NotEqual) => {
            Some(equal_other(comparison, left, right, by_content)? != comparison.is_negated())
        }
        _ => None,
    }
}

/// Compares a value with a constant by `===`.
#[inline(always)]
pub(in crate::machine) fn is_constant(
    value: Value<'_>,
    code: &Code,
    constant: u32,
) -> Option<bool> {
    match (value, &code.constants[constant as usize]) {
        (Value::Host(_), _) => None,
        (_, Data::Text(text)) if text.is_short() || text.len() < FREE_UNITS => {
            Some(value.as_text() == Some(text))
        }
        _ => crate::machine::comparison::is_constant(value, code, constant),
    }
}

impl<'p> Reader<'_, 'p> {
    /// Compares a property with a constant by `===`.
    #[inline(never)]
    pub(in crate::machine) fn property_is(
        self,
        meter: &mut Meter,
        target: Value<'p>,
        site: &Site,
        (code, constant): (&Code, u32),
    ) -> Option<bool> {
        let (value, steps) = self.peek(target, site)?;
        paid(meter, (is_constant(value, code, constant)?, steps))
    }
}

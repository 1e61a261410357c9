//! The parts of the interpreter's fast path that only standard programs use. Each returns `None` or false, and changes
//! nothing, if its step needs the slow path.

use std::sync::LazyLock;

use super::State;
use super::lookup::{FREE_UNITS, Reader};
use crate::bytecode::steps::{Comparison, Register};
use crate::bytecode::{Code, Instruction};
use crate::data::Data;
use crate::data::value::Value;
use crate::image::Intrinsic;
use crate::machine::meter::Meter;
use crate::machine::stack::Window;
use crate::text::Text;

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
) -> Option<bool> {
    match (left, right) {
        (Value::Number(left), Value::Number(right)) => Some(left.get() == right.get()),
        _ => equal_other(comparison, left, right),
    }
}

#[inline(never)]
fn equal_other<'p>(comparison: Comparison, left: Value<'p>, right: Value<'p>) -> Option<bool> {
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
) -> Option<bool> {
    use Comparison::{Equal, NotEqual, StrictEqual, StrictNotEqual};
    match (left, right, comparison) {
        (Value::Number(left), Value::Number(right), _) => {
            Some(comparison.holds(left.get(), right.get()))
        }
        (_, _, StrictEqual | StrictNotEqual | Equal | NotEqual) => {
            Some(equal_other(comparison, left, right)? != comparison.is_negated())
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
    /// Reads a chain of properties.
    #[inline(never)]
    pub(in crate::machine) fn path(
        self,
        meter: &mut Meter,
        mut value: Value<'p>,
        code: &Code,
        path: &[u32],
    ) -> Option<Value<'p>> {
        let mut charged = *meter;
        for key in path {
            value = self.property(
                &mut charged,
                value,
                &code.links.property_keys[*key as usize],
            )?;
        }
        *meter = charged;
        Some(value)
    }

    /// Compares a property with a constant by `===`.
    #[inline(never)]
    pub(in crate::machine) fn property_is(
        self,
        meter: &mut Meter,
        target: Value<'p>,
        code: &Code,
        (key, constant): (u32, u32),
    ) -> Option<bool> {
        let mut charged = *meter;
        let value = self.property(
            &mut charged,
            target,
            &code.links.property_keys[key as usize],
        )?;
        let is_equal = is_constant(value, code, constant)?;
        *meter = charged;
        Some(is_equal)
    }

    /// Reads a global that is not `undefined`, which may also mean that it does not exist.
    #[inline(never)]
    fn global(self, meter: &mut Meter, code: &Code, key: u32) -> Option<Value<'p>> {
        let mut charged = *meter;
        let value = self.property(
            &mut charged,
            Intrinsic::GlobalObject.value(),
            &code.links.property_keys[key as usize],
        );
        let value = value.filter(|value| !value.is_undefined())?;
        *meter = charged;
        Some(value)
    }

    /// Reads a module variable.
    #[inline(always)]
    pub(in crate::machine) fn module(self, index: u32) -> Option<Value<'p>> {
        self.variable(
            self.nodes
                .base()
                .variables
                .get(index as usize)?
                .reference()?,
        )
    }

    /// Executes a stack instruction that modifies no node. `top` is the first free register.
    #[inline(always)]
    pub(in crate::machine) fn stack_step(
        self,
        (window, meter, state): (&mut Window<'_, 'p>, &mut Meter, &mut State<'p>),
        code: &Code,
        instruction: &Instruction,
        top: Register,
    ) -> bool {
        match *instruction {
            Instruction::Receiver => {
                let (this, new_target) = state.take_receiver();
                window.set(top, this) && window.set(top + 1, new_target)
            }
            Instruction::GetGlobal(key) => window.set_some(top, self.global(meter, code, key)),
            Instruction::ClearSlot(slot) => window.set(slot, Value::Uninitialised),
            Instruction::SetSlotChecked { slot, .. } => {
                !matches!(window[slot], Value::Uninitialised) && window.copy(slot, top - 1)
            }
            Instruction::RequireObject => !window[top - 1].is_nullish(),
            Instruction::DuplicatePair => {
                window.copy(top, top - 2) && window.copy(top + 1, top - 1)
            }
            Instruction::Negate => window.change(top - 1, top - 1, |number| -number),
            Instruction::ToNumber => window.number(top - 1).is_some(),
            _ => false,
        }
    }
}

//! The parts of the interpreter's fast path that only standard programs use. Each returns `None`, and changes
//! nothing, if its step needs the slow path.

use std::sync::LazyLock;

use super::lookup::{FREE_UNITS, Reader, paid};
use super::search::{CHAIN_MAX, find};
use crate::bytecode::Code;
use crate::bytecode::steps::Comparison;
use crate::data::Data;
use crate::data::value::{NodeId, Value};
use crate::image::{Class, Intrinsic, Key, KeyRef, NAMES};
use crate::machine::calls::NATIVE_INSTRUCTIONS;
use crate::machine::meter::Meter;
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
    #[inline(always)]
    pub(in crate::machine) fn path(
        self,
        meter: &mut Meter,
        mut value: Value<'p>,
        code: &Code,
        path: &[u32],
    ) -> Option<Value<'p>> {
        let mut cost = 0u32;
        for key in path {
            let steps;
            (value, steps) = self.peek(value, &code.links.property_keys[*key as usize])?;
            cost = cost.saturating_add(steps);
        }
        paid(meter, (value, cost))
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
        let (value, steps) = self.peek(target, &code.links.property_keys[key as usize])?;
        paid(meter, (is_constant(value, code, constant)?, steps))
    }

    /// Reads a global that is not `undefined`, which may also mean that it does not exist.
    #[inline(always)]
    pub(in crate::machine) fn global(self, key: &Key) -> Option<Value<'p>> {
        match find(
            self.nodes,
            Intrinsic::GlobalObject.id(),
            KeyRef::name(key.slot().as_text()?),
        )? {
            (entry, 0) => self.data(entry).filter(|value| !value.is_undefined()),
            _ => None,
        }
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

    /// `value instanceof class`, for a function that has the default `Symbol.hasInstance`.
    #[inline(never)]
    pub(in crate::machine) fn instance_of(
        self,
        meter: &mut Meter,
        value: Value<'p>,
        class: Option<NodeId>,
    ) -> Option<bool> {
        let class = class
            .filter(|id| id.is_marked() && self.nodes.get_inline(*id).class != Class::Bound)?;
        let (method, mut cost) = find(
            self.nodes,
            class,
            KeyRef::Symbol(Intrinsic::SymbolHasInstance.id()),
        )?;
        if self.data(method)?.as_node()? != Intrinsic::FunctionHasInstance.id() {
            return None;
        }
        let mut is_instance = false;
        if let Value::Node(mut object) = value {
            let (prototype, steps) = find(self.nodes, class, NAMES.prototype.borrowed()?)?;
            let prototype = self.data(prototype)?.as_node()?;
            cost += steps;
            is_instance = loop {
                let node = self.nodes.get_inline(object);
                object = match node.prototype {
                    _ if node.class == Class::Proxy || cost > CHAIN_MAX => return None,
                    Some(ancestor) if ancestor != prototype => ancestor,
                    ancestor => break ancestor.is_some(),
                };
                cost += 1;
            };
        }
        meter
            .try_add(NATIVE_INSTRUCTIONS as u32 + cost)
            .then_some(is_instance)
    }
}

//! Conversions and operators whose operands may be objects, symbols or BigInts.

use super::{Completion, Machine};
use crate::bytecode::Instruction;
use crate::data::Data;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, HeapNode, Intrinsic, Key, Slot};
use crate::machine::Preferred;
use crate::machine::arithmetic::apply;
use crate::machine::host::Misuse;
use crate::text::Text;

/// 2⁵³ − 1
const LENGTH_MAX: f64 = 9_007_199_254_740_991.0;

impl<'p> Machine<'p> {
    /// `ToPrimitive`. An address becomes its string form.
    pub fn to_primitive_value(
        &mut self,
        value: &Value<'p>,
        preferred: Preferred,
    ) -> Completion<'p> {
        let Value::Node(object) = *value else {
            return if value.is_primitive() {
                Ok(*value)
            } else {
                self.to_primitive(value, preferred)
                    .map(|data| self.value(data))
            };
        };
        let Some(method) = self.method(value, Intrinsic::SymbolToPrimitive)? else {
            return self.ordinary_to_primitive(object, preferred);
        };
        let hint = self.text(match preferred {
            Preferred::Number => "number",
            Preferred::Text => "string",
            Preferred::Either => "default",
        });
        match self.call_with_receiver(&method, value, &[hint])? {
            result if result.is_primitive() => Ok(result),
            _ => Err(self.type_error("cannot convert object to primitive value")),
        }
    }

    /// `OrdinaryToPrimitive`
    pub fn ordinary_to_primitive(
        &mut self,
        object: HeapId,
        preferred: Preferred,
    ) -> Completion<'p> {
        let order = match preferred {
            Preferred::Text => ["toString", "valueOf"],
            _ => ["valueOf", "toString"],
        };
        for name in order {
            let method = self.get(object, name)?;
            if method.is_function() {
                let result = self.call_with_receiver(&method, &Value::Node(object), &[])?;
                if result.is_primitive() {
                    return Ok(result);
                }
            }
        }
        Err(self.type_error("cannot convert object to primitive value"))
    }

    /// `ToPrimitive` for the callers that cannot use a symbol, and need a BigInt only as a string.
    pub(in crate::machine) fn primitive_data(
        &mut self,
        value: &Value<'p>,
        preferred: Preferred,
    ) -> Result<Data, Trap> {
        let wanted = if preferred == Preferred::Number {
            "number"
        } else {
            "string"
        };
        match self.to_primitive_value(value, preferred)? {
            Value::BigInt(integer) if preferred != Preferred::Number => {
                self.bigint_text(integer, 10).map(Data::Text)
            }
            primitive => match primitive.as_data() {
                Some(data) => Ok(data),
                None => Err(self.type_error(format!(
                    "cannot convert {} to a {wanted}",
                    self.describe(&primitive)
                ))),
            },
        }
    }

    /// `ToNumeric`
    pub fn to_numeric(&mut self, value: &Value<'p>) -> Completion<'p> {
        match self.to_primitive_value(value, Preferred::Number)? {
            numeric @ (Value::Number(_) | Value::BigInt(_)) => Ok(numeric),
            other => self.to_number(&other).map(Value::number),
        }
    }

    /// `ToLength`
    pub fn to_length(&mut self, value: &Value<'p>) -> Result<u64, Trap> {
        Ok(self.to_integer(value)?.clamp(0.0, LENGTH_MAX) as u64)
    }

    /// `ToIndex`
    pub fn to_index(&mut self, value: &Value<'p>) -> Result<u64, Trap> {
        match self.to_integer(value)? {
            index @ 0.0..=LENGTH_MAX => Ok(index as u64),
            _ => Err(self.range_error("the index or length is negative or too large")),
        }
    }

    /// `ToPropertyKey`
    #[inline]
    pub fn to_property_key(&mut self, value: &Value<'p>) -> Result<Key, Trap> {
        if let Some(index) = value.as_index() {
            return Ok(Key::from(index as u64));
        }
        match value {
            Value::Host(host) => return Err(self.host.misuse(self, *host, Misuse::Element)),
            Value::Text(name) => {
                return self
                    .spend_on_units(name.len())
                    .map(|()| Key::from((*name).clone()));
            }
            _ => {}
        }
        match self.to_primitive_value(value, Preferred::Text)? {
            Value::Symbol(id) => Ok(Key::symbol(id)),
            other => self.to_key(&other).map(Key::from),
        }
    }

    /// Converts a key to a string or a symbol.
    pub fn key_value(&self, key: &Key) -> Value<'p> {
        key.to_text()
            .map_or_else(|| self.load(key.slot()), |text| self.text(text))
    }

    /// Returns the object in which the properties of a primitive or an address are looked up.
    #[inline]
    pub(super) fn prototype_of_primitive(value: &Value<'p>) -> Option<HeapId> {
        Some(Intrinsic::id(match value {
            Value::Text(_) => Intrinsic::StringPrototype,
            Value::Number(_) => Intrinsic::NumberPrototype,
            Value::Boolean(_) => Intrinsic::BooleanPrototype,
            Value::Symbol(_) => Intrinsic::SymbolPrototype,
            Value::BigInt(_) => Intrinsic::BigIntPrototype,
            Value::Frozen(_) => Intrinsic::AddressPrototype,
            _ => return None,
        }))
    }

    /// `ToObject`
    pub fn to_object(&mut self, value: &Value<'p>) -> Result<HeapId, Trap> {
        match (value, Machine::prototype_of_primitive(value)) {
            (Value::Node(id), _) => Ok(*id),
            (Value::Host(host), _) => Err(self.host.misuse(self, *host, Misuse::Spread)),
            (_, None) => Err(self.type_error(format!(
                "cannot convert {} to an object",
                self.describe(value)
            ))),
            (_, prototype) => self.allocate(
                HeapNode::new(Class::Primitive, prototype).with_slots([Slot::from(*value)]),
            ),
        }
    }

    /// Applies an arithmetic or bitwise operator.
    pub(in crate::machine) fn standard_binary(
        &mut self,
        operator: Instruction,
        left: &Value<'p>,
        right: &Value<'p>,
    ) -> Completion<'p> {
        let (mut left, mut right) = (*left, *right);
        if operator == Instruction::Add {
            left = self.to_primitive_value(&left, Preferred::Either)?;
            right = self.to_primitive_value(&right, Preferred::Either)?;
            if left.as_text().is_some() || right.as_text().is_some() {
                let (left, right): (Text, Text) = (self.to_text(&left)?, self.to_text(&right)?);
                return self.concat(&left, &right);
            }
        }
        match (self.to_numeric(&left)?, self.to_numeric(&right)?) {
            (Value::Number(left), Value::Number(right)) => {
                Ok(Value::number(apply(operator, left.get(), right.get())))
            }
            (Value::BigInt(left), Value::BigInt(right)) => {
                self.bigint_binary(operator, left, right)
            }
            _ => Err(self.type_error(
                "cannot mix a BigInt with other types; convert with `BigInt(…)` or `Number(…)`",
            )),
        }
    }
}

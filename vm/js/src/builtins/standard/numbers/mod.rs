//! `Number`, `Math`, `BigInt` and `Date`.

mod bigint;
mod dates;

use super::Library;
use crate::builtins::support::natives;
use crate::builtins::{date, math, number};
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::{Attributes, Class, HeapNode, Intrinsic};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, bigint_to_number};

pub(super) static LIBRARY: Library = Library {
    families: &[
        &Family {
            natives: natives! {
                "Number" / 1 => |machine, _, arguments| convert(machine, arguments).map(Value::number);
                "new Number" / 1 => construct;
            },
            constants: &[],
        },
        &number::SHARED,
        &number::formatting::FAMILY,
        &number::parsing::FAMILY,
        &math::FAMILY,
        &math::OF_ONE_NUMBER,
        &bigint::FAMILY,
        &dates::FAMILY,
        &date::format::SHARED,
        &date::getters::FAMILY,
        &date::setters::FAMILY,
    ],
    setup: |realm| {
        let prototype = realm.node(Intrinsic::NumberPrototype.id());
        prototype.class = Class::Primitive;
        prototype.set_slot(0, 0.0);
        realm.alias("Number.parseInt", "parseInt");
        realm.alias("Number.parseFloat", "parseFloat");
        realm.alias("Date.prototype.toGMTString", "Date.prototype.toUTCString");
        realm.tag(Intrinsic::Math, "Math");
        realm.tag(Intrinsic::BigIntPrototype, "BigInt");
        let method = realm.property("Date.prototype[@@toPrimitive]");
        realm.value(
            Intrinsic::DatePrototype,
            Intrinsic::SymbolToPrimitive,
            method,
            Attributes::CONFIGURABLE,
        );
    },
};

/// Converts the argument of `Number`, which unlike other conversions accepts a BigInt.
fn convert<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>]) -> Result<f64, Trap> {
    match arguments
        .first()
        .map(|value| machine.to_numeric(value))
        .transpose()?
    {
        None => Ok(0.0),
        Some(Value::BigInt(integer)) => machine
            .spend(integer.bits() / 512)
            .map(|()| bigint_to_number(integer)),
        Some(number) => machine.to_number(&number),
    }
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let number = convert(machine, arguments)?;
    let prototype = machine.prototype_for(new_target, Intrinsic::NumberPrototype)?;
    machine
        .allocate(HeapNode::new(Class::Primitive, Some(prototype)).with_slots([number.into()]))
        .map(Value::Node)
}

//! The `Array` constructor, its static functions, and the creation of the arrays that methods return.

use super::elements::{ArrayLike, Elements, Kind};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::Intrinsic;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Array" / 1 @host => |machine, _, arguments| construct(machine, &Value::Undefined, arguments);
        "new Array" / 1 @host => construct;
        "Array.from" / 1 @host => from;
        "Array.isArray" / 1 @host => |machine, _, arguments| machine.is_array(argument(arguments, 0)).map(Value::boolean);
        "Array.of" / 0 @host => of;
        "get Array[@@species]" / 0 => |_, this, _| Ok(*this);
    },
    constants: &[],
};

/// `ArrayCreate`
pub(super) fn new_array(machine: &mut Machine<'_>, length: u64) -> Result<Elements, Trap> {
    let object = machine.array_of_length(length, Intrinsic::ArrayPrototype.id())?;
    Ok(Elements { object, length })
}

/// `ArraySpeciesCreate`
pub(super) fn species_array(
    machine: &mut Machine<'_>,
    original: Elements,
    length: u64,
) -> Result<Elements, Trap> {
    if !machine.is_array(&original.value())? {
        return new_array(machine, length);
    }
    let species = match machine.get_by(original.object, &crate::image::NAMES.constructor)? {
        Value::Node(constructor) => match machine.species_of(constructor)? {
            Value::Null => Value::Undefined,
            species => species,
        },
        other => other,
    };
    if !species.is_undefined() && !machine.is_constructor(&species) {
        return Err(machine.type_error("`Symbol.species` of an array must be a constructor"));
    }
    instantiate(machine, &species, Some(length))
}

/// Calls a constructor with an optional length. Creates an ordinary array if the value is not a constructor.
fn instantiate<'p>(
    machine: &mut Machine<'p>,
    class: &Value<'p>,
    length: Option<u64>,
) -> Result<Elements, Trap> {
    let arguments = length.map(|length| Value::number(length as f64));
    let length = length.unwrap_or(0);
    if class.as_node() == Some(Intrinsic::Array.id()) || !machine.is_constructor(class) {
        return new_array(machine, length);
    }
    let object = machine.construct(class, arguments.as_slice())?;
    Ok(Elements { object, length })
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let prototype = machine.prototype_for(new_target, Intrinsic::ArrayPrototype)?;
    if let [length @ Value::Number(_)] = arguments {
        let length = length.as_index().map_or(u64::MAX, |length| length as u64);
        return machine.array_of_length(length, prototype).map(Value::Node);
    }
    machine.spend(arguments.len() as u64)?;
    let array = machine.array_of(arguments.iter().copied())?;
    machine.node_mut(array).prototype = Some(prototype);
    Ok(Value::Node(array))
}

fn of<'p>(machine: &mut Machine<'p>, this: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    machine.spend(arguments.len() as u64)?;
    let result = instantiate(machine, this, Some(arguments.len() as u64))?;
    for (index, item) in (0..).zip(arguments) {
        result.create(machine, index, *item)?;
    }
    result.set_length(machine, result.length)?;
    Ok(result.value())
}

fn from<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (source, map) = (argument(arguments, 0), argument(arguments, 1));
    if !map.is_undefined() {
        machine.require_function(map)?;
    }
    let mut count = 0;
    let add = |machine: &mut Machine<'p>, result: Elements, count: u64, mut item: Value<'p>| {
        if !map.is_undefined() {
            item = machine.call_with_receiver(
                map,
                argument(arguments, 2),
                &[item, Value::number(count as f64)],
            )?;
        }
        result.create(machine, count, item)
    };
    let result;
    if let Some(method) = machine.method(source, Intrinsic::SymbolIterator)? {
        result = instantiate(machine, this, None)?;
        let cursor = machine.cursor_from(source, &method)?;
        if map.is_undefined() && result.ends_at(machine, 0) {
            count = machine.try_append_remaining(result.object, cursor) as u64;
        }
        machine.for_each_value(cursor, |machine, item| {
            count += 1;
            add(machine, result, count - 1, item)
        })?;
    } else {
        let source = ArrayLike::elements(machine, source)?;
        result = instantiate(machine, this, Some(source.length))?;
        for index in 0..source.length {
            let item = source.get(machine, index)?;
            add(machine, result, index, item)?;
        }
        count = source.length;
    }
    result.set_length(machine, count)?;
    Ok(result.value())
}

//! Operations on properties and prototypes that several built-ins share.

use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, Key};
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// Returns the enumerable own string keys of an object.
pub(in crate::builtins::standard) fn enumerable_keys(
    machine: &mut Machine<'_>,
    object: HeapId,
) -> Result<Vec<Key>, Trap> {
    if machine.node(object).class != Class::Object {
        let mut keys = Vec::new();
        for key in machine.own_keys(object)? {
            if key.as_symbol().is_none() && machine.is_enumerable(object, &key)? {
                keys.push(key);
            }
        }
        return Ok(keys);
    }
    let count = machine.node(object).properties.len();
    machine.spend(count as u64 / 2)?;
    machine.charge(count * 16)?;
    let entries = machine.node(object).properties.iter();
    let mut keys: Vec<Key> = entries
        .filter(|entry| entry.attributes().has(Attributes::ENUMERABLE))
        .map(|entry| Key::of_entry(&entry.key))
        .filter(|key| key.as_symbol().is_none())
        .collect();
    keys.sort_by_key(|key| key.as_index().unwrap_or(u32::MAX));
    Ok(keys)
}

/// Returns the value of a property if it is an enumerable own property.
pub(in crate::builtins::standard) fn enumerable_value<'p>(
    machine: &mut Machine<'p>,
    object: HeapId,
    key: &Key,
) -> Result<Option<Value<'p>>, Trap> {
    let own = machine.own_descriptor(object, key)?;
    let Some(own) = own.filter(|own| own.enumerable == Some(true)) else {
        return Ok(None);
    };
    match own.value {
        Some(value) if machine.node(object).class != Class::Proxy => Ok(Some(value)),
        _ => machine.get(object, key).map(Some),
    }
}

/// Returns the descriptor of an own property as an object, or `undefined`.
pub(super) fn descriptor_of<'p>(
    machine: &mut Machine<'p>,
    object: HeapId,
    key: &Key,
) -> Completion<'p> {
    match machine.own_descriptor(object, key)? {
        Some(descriptor) => machine.descriptor_object(&descriptor),
        None => Ok(Value::Undefined),
    }
}

/// Returns an array of keys as strings and symbols.
pub(super) fn key_array<'p>(machine: &mut Machine<'p>, keys: &[Key]) -> Completion<'p> {
    let slots = keys
        .iter()
        .map(|key| key.to_text().map_or_else(|| key.slot().clone(), Into::into));
    machine.array_of(slots).map(Value::Node)
}

/// Returns the prototype of a value, or `null`.
pub(super) fn prototype_of<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Completion<'p> {
    let object = machine.to_object(value)?;
    Ok(machine.prototype(object)?.map_or(Value::Null, Value::Node))
}

/// Converts an argument that must be an object or `null`.
pub(super) fn to_prototype<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
) -> Result<Option<HeapId>, Trap> {
    match value {
        Value::Null => Ok(None),
        _ => machine
            .require_node(value, "a prototype other than null")
            .map(Some),
    }
}

/// Sets the prototype of an object, or throws. Does nothing for a primitive.
pub(super) fn set_prototype<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    prototype: Option<HeapId>,
) -> Result<(), Trap> {
    match value.as_node() {
        Some(object) if !machine.try_set_prototype(object, prototype)? => Err(machine.type_error(
            "cannot set the prototype: the object is not extensible, or the chain would be cyclic",
        )),
        _ => Ok(()),
    }
}

/// `RequireObjectCoercible`
pub(super) fn require_value<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<(), Trap> {
    if value.is_nullish() {
        machine.to_object(value).map(drop)
    } else {
        Ok(())
    }
}

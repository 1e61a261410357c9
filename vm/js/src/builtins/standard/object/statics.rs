//! The `Object` constructor and its functions.

use super::properties::{
    descriptor_of, enumerable_keys, enumerable_value, key_array, prototype_of, require_value,
    set_prototype, to_prototype,
};
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, Entries, HeapNode, Intrinsic, Key, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Object" / 1 => |machine, _, arguments| convert(machine, argument(arguments, 0));
        "new Object" / 1 => construct;
        "Object.assign" / 2 => assign;
        "Object.create" / 2 => create;
        "Object.defineProperties" / 2 => define_properties;
        "Object.defineProperty" / 3 => define_property;
        "Object.entries" / 1 => |machine, _, arguments| values(machine, argument(arguments, 0), true);
        "Object.freeze" / 1 => |machine, _, arguments| restrict(machine, argument(arguments, 0), Integrity::Frozen);
        "Object.fromEntries" / 1 => from_entries;
        "Object.getOwnPropertyDescriptor" / 2 => own_descriptor;
        "Object.getOwnPropertyDescriptors" / 1 => own_descriptors;
        "Object.getOwnPropertyNames" / 1 => |machine, _, arguments| own_keys(machine, argument(arguments, 0), false);
        "Object.getOwnPropertySymbols" / 1 => |machine, _, arguments| own_keys(machine, argument(arguments, 0), true);
        "Object.getPrototypeOf" / 1 => |machine, _, arguments| prototype_of(machine, argument(arguments, 0));
        "Object.groupBy" / 2 => group_by_property;
        "Object.hasOwn" / 2 => has_own;
        "Object.is" / 2 => is;
        "Object.isExtensible" / 1 => |machine, _, arguments| has_integrity(machine, argument(arguments, 0), Integrity::NotExtensible).map(|has| Value::boolean(!has));
        "Object.isFrozen" / 1 => |machine, _, arguments| has_integrity(machine, argument(arguments, 0), Integrity::Frozen).map(Value::boolean);
        "Object.isSealed" / 1 => |machine, _, arguments| has_integrity(machine, argument(arguments, 0), Integrity::Sealed).map(Value::boolean);
        "Object.keys" / 1 => keys;
        "Object.preventExtensions" / 1 => |machine, _, arguments| restrict(machine, argument(arguments, 0), Integrity::NotExtensible);
        "Object.seal" / 1 => |machine, _, arguments| restrict(machine, argument(arguments, 0), Integrity::Sealed);
        "Object.setPrototypeOf" / 2 => set_prototype_of;
        "Object.values" / 1 => |machine, _, arguments| values(machine, argument(arguments, 0), false);
    },
    constants: &[],
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Integrity {
    NotExtensible,
    Sealed,
    Frozen,
}

fn convert<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Completion<'p> {
    if value.is_nullish() {
        machine.object_of([]).map(Value::Node)
    } else {
        machine.to_object(value).map(Value::Node)
    }
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    if new_target.as_node() == Some(Intrinsic::Object.id()) {
        return convert(machine, argument(arguments, 0));
    }
    let prototype = machine.prototype_for(new_target, Intrinsic::ObjectPrototype)?;
    machine
        .allocate(HeapNode::new(Class::Object, Some(prototype)))
        .map(Value::Node)
}

fn assign<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let target = machine.to_object(argument(arguments, 0))?;
    machine.spend(arguments.len() as u64)?;
    for source in arguments
        .iter()
        .skip(1)
        .filter(|source| !source.is_nullish())
    {
        let source = machine.to_object(source)?;
        for key in machine.own_keys(source)? {
            if let Some(value) = enumerable_value(machine, source, &key)? {
                machine.set(target, key, value)?;
            }
        }
    }
    Ok(Value::Node(target))
}

fn create<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let prototype = to_prototype(machine, argument(arguments, 0))?;
    let object = machine.allocate(HeapNode::new(Class::Object, prototype))?;
    match argument(arguments, 1) {
        Value::Undefined => Ok(Value::Node(object)),
        descriptors => define_all(machine, object, descriptors),
    }
}

fn define_properties<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_node(
        argument(arguments, 0),
        "the target of `Object.defineProperties`",
    )?;
    define_all(machine, object, argument(arguments, 1))
}

/// `ObjectDefineProperties`
fn define_all<'p>(
    machine: &mut Machine<'p>,
    object: HeapId,
    descriptors: &Value<'p>,
) -> Completion<'p> {
    let source = machine.to_object(descriptors)?;
    let mut properties = Vec::new();
    for key in machine.own_keys(source)? {
        if let Some(descriptor) = enumerable_value(machine, source, &key)? {
            machine.spend(8)?;
            machine.charge(72)?;
            properties.push((key, machine.to_descriptor(&descriptor)?));
        }
    }
    for (key, descriptor) in properties {
        machine.define(object, key, descriptor)?;
    }
    Ok(Value::Node(object))
}

fn define_property<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_node(
        argument(arguments, 0),
        "the target of `Object.defineProperty`",
    )?;
    let key = machine.to_property_key(argument(arguments, 1))?;
    let descriptor = machine.to_descriptor(argument(arguments, 2))?;
    machine.note_computed_key(key.slot().as_text());
    machine.define(object, key, descriptor)?;
    Ok(Value::Node(object))
}

fn keys<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let object = machine.to_object(argument(arguments, 0))?;
    let keys = enumerable_keys(machine, object)?;
    key_array(machine, &keys)
}

/// Implements `Object.values`, or `Object.entries` if `with_keys` is set.
fn values<'p>(machine: &mut Machine<'p>, object: &Value<'p>, with_keys: bool) -> Completion<'p> {
    let object = machine.to_object(object)?;
    let mut items = Vec::new();
    for key in machine.own_keys(object)? {
        if key.as_symbol().is_none()
            && let Some(value) = enumerable_value(machine, object, &key)?
        {
            items.push(if with_keys {
                let name = Slot::Text(key.to_text().unwrap_or_default());
                Slot::Node(machine.array_of([name, value.into()])?)
            } else {
                value.into()
            });
        }
    }
    machine.array_of(items).map(Value::Node)
}

fn own_keys<'p>(
    machine: &mut Machine<'p>,
    object: &Value<'p>,
    wants_symbols: bool,
) -> Completion<'p> {
    let object = machine.to_object(object)?;
    let mut keys = machine.own_keys(object)?;
    keys.retain(|key| key.as_symbol().is_some() == wants_symbols);
    key_array(machine, &keys)
}

fn from_entries<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.object_of([])?;
    let cursor = machine.cursor(argument(arguments, 0))?;
    machine.for_each_value(cursor, |machine, entry| {
        let entry = machine.require_node(&entry, "an entry")?;
        let (key, value) = (machine.get(entry, 0)?, machine.get(entry, 1)?);
        let key = machine.to_property_key(&key)?;
        machine.note_computed_key(key.slot().as_text());
        machine.insert(object, key, value, Attributes::ALL)
    })?;
    Ok(Value::Node(object))
}

fn own_descriptor<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.to_object(argument(arguments, 0))?;
    let key = machine.to_property_key(argument(arguments, 1))?;
    descriptor_of(machine, object, &key)
}

fn own_descriptors<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.to_object(argument(arguments, 0))?;
    let result = machine.object_of([])?;
    for key in machine.own_keys(object)? {
        let descriptor = descriptor_of(machine, object, &key)?;
        if !descriptor.is_undefined() {
            machine.insert(result, key, descriptor, Attributes::ALL)?;
        }
    }
    Ok(Value::Node(result))
}

fn has_own<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.to_object(argument(arguments, 0))?;
    let key = machine.to_property_key(argument(arguments, 1))?;
    Ok(Value::boolean(
        machine.own_descriptor(object, &key)?.is_some(),
    ))
}

fn is<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    Ok(Value::boolean(
        match (argument(arguments, 0), argument(arguments, 1)) {
            (left @ Value::Number(_), right) => Slot::from(*left) == Slot::from(*right),
            (left, right) => machine.strict_equal_counted(left, right)?,
        },
    ))
}

fn set_prototype_of<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = argument(arguments, 0);
    require_value(machine, object)?;
    let prototype = to_prototype(machine, argument(arguments, 1))?;
    set_prototype(machine, object, prototype).map(|()| *object)
}

/// `SetIntegrityLevel`
fn restrict<'p>(machine: &mut Machine<'p>, value: &Value<'p>, level: Integrity) -> Completion<'p> {
    let Some(object) = value.as_node() else {
        return Ok(*value);
    };
    if !machine.try_prevent_extensions(object)? {
        return Err(machine.type_error(
            "cannot prevent extensions: a proxy has rejected the change, or the length is variable",
        ));
    }
    if level == Integrity::NotExtensible {
        return Ok(*value);
    }
    for key in machine.own_keys(object)? {
        machine.spend(2)?;
        let mut descriptor = Descriptor {
            configurable: Some(false),
            ..Descriptor::default()
        };
        if level == Integrity::Frozen {
            let Some(current) = machine.own_descriptor(object, &key)? else {
                continue;
            };
            descriptor.writable = current.is_data().then_some(false);
        }
        machine.define(object, key, descriptor)?;
    }
    Ok(*value)
}

/// `TestIntegrityLevel`
fn has_integrity<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    level: Integrity,
) -> Result<bool, Trap> {
    let Some(object) = value.as_node() else {
        return Ok(true);
    };
    if machine.is_extensible(object)? {
        return Ok(false);
    }
    if level == Integrity::NotExtensible {
        return Ok(true);
    }
    for key in machine.own_keys(object)? {
        let own = machine.own_descriptor(object, &key)?.unwrap_or_default();
        if own.configurable == Some(true)
            || (level == Integrity::Frozen && own.writable == Some(true))
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// `GroupBy`. Returns an array of items for each key, which `to_key` derives from the callback's result.
pub(in crate::builtins::standard) fn group_by<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    to_key: fn(&mut Machine<'p>, &Value<'p>) -> Result<Slot, Trap>,
) -> Result<Entries, Trap> {
    let (items, callback) = (argument(arguments, 0), argument(arguments, 1));
    require_value(machine, items)?;
    machine.require_function(callback)?;
    let (mut groups, mut index) = (Entries::default(), 0.0);
    let cursor = machine.cursor(items)?;
    machine.for_each_value(cursor, |machine, item| {
        let key = machine.call(callback, &[item, Value::number(index)])?;
        let key = to_key(machine, &key)?;
        index += 1.0;
        if let Some(group) = groups.get(&key).and_then(Slot::as_node) {
            return machine.append(group, item);
        }
        machine.charge(48)?;
        groups.insert(key, machine.array_of([item])?.into());
        Ok(())
    })?;
    Ok(groups)
}

fn group_by_property<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let groups = group_by(machine, arguments, |machine, key| {
        Ok(machine.to_property_key(key)?.slot().clone())
    })?;
    let object = machine.allocate(HeapNode::new(Class::Object, None))?;
    for group in groups.iter() {
        machine.insert(
            object,
            Key::of_entry(&group.key),
            group.value.clone(),
            Attributes::ALL,
        )?;
    }
    Ok(Value::Node(object))
}

impl Machine<'_> {
    /// Does what `Object.freeze` does.
    pub fn make_read_only(&mut self, object: crate::data::value::HeapId) -> Result<(), Trap> {
        restrict(self, &Value::Node(object), Integrity::Frozen).map(drop)
    }
}

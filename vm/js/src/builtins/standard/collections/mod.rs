//! `Map`, `Set`, `WeakMap` and `WeakSet`.

mod iteration;
mod set_operations;
mod storage;

use super::object::group_by;
use super::{Library, Realm};
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::symbol;
use crate::image::{Class, Entries, Flags, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use storage::{find, insert, key_in, new_collection, remove, size, to_key};

/// Implements a method of a collection with a function that receives the checked receiver.
macro_rules! method {
    ($class:ident, $name:ident) => {
        |machine, this, arguments| {
            let name = concat!(stringify!($class), ".prototype.", stringify!($name));
            let collection = machine.require_class(this, Class::$class, name)?;
            $name(machine, collection, arguments)
        }
    };
}

static FAMILY: Family = Family {
    natives: natives! {
        "Map" / 0 => |machine, _, _| Err(machine.type_error("`Map` cannot be called without `new`"));
        "new Map" / 0 => |machine, target, arguments| construct(machine, target, arguments, Class::Map, Intrinsic::MapPrototype);
        "Map.groupBy" / 2 => map_group_by;
        "get Map[@@species]" / 0 => |_, this, _| Ok(*this);
        "Map.prototype.clear" / 0 => method!(Map, clear);
        "Map.prototype.delete" / 1 => method!(Map, delete);
        "Map.prototype.get" / 1 => method!(Map, get);
        "Map.prototype.has" / 1 => method!(Map, has);
        "Map.prototype.set" / 2 => method!(Map, set);
        "get Map.prototype.size" / 0 => |machine, this, _| machine.require_class(this, Class::Map, "Map.prototype.size").map(|map| Value::number(size(machine, map) as f64));
        "Set" / 0 => |machine, _, _| Err(machine.type_error("`Set` cannot be called without `new`"));
        "new Set" / 0 => |machine, target, arguments| construct(machine, target, arguments, Class::Set, Intrinsic::SetPrototype);
        "get Set[@@species]" / 0 => |_, this, _| Ok(*this);
        "Set.prototype.add" / 1 => method!(Set, add);
        "Set.prototype.clear" / 0 => method!(Set, clear);
        "Set.prototype.delete" / 1 => method!(Set, delete);
        "Set.prototype.has" / 1 => method!(Set, has);
        "get Set.prototype.size" / 0 => |machine, this, _| machine.require_class(this, Class::Set, "Set.prototype.size").map(|set| Value::number(size(machine, set) as f64));
        "WeakMap" / 0 => |machine, _, _| Err(machine.type_error("`WeakMap` cannot be called without `new`"));
        "new WeakMap" / 0 => |machine, target, arguments| construct(machine, target, arguments, Class::WeakMap, Intrinsic::WeakMapPrototype);
        "WeakMap.prototype.delete" / 1 => method!(WeakMap, delete);
        "WeakMap.prototype.get" / 1 => method!(WeakMap, get);
        "WeakMap.prototype.has" / 1 => method!(WeakMap, has);
        "WeakMap.prototype.set" / 2 => method!(WeakMap, set);
        "WeakSet" / 0 => |machine, _, _| Err(machine.type_error("`WeakSet` cannot be called without `new`"));
        "new WeakSet" / 0 => |machine, target, arguments| construct(machine, target, arguments, Class::WeakSet, Intrinsic::WeakSetPrototype);
        "WeakSet.prototype.add" / 1 => method!(WeakSet, add);
        "WeakSet.prototype.delete" / 1 => method!(WeakSet, delete);
        "WeakSet.prototype.has" / 1 => method!(WeakSet, has);
    },
    constants: &[],
};

pub(super) static LIBRARY: Library = Library {
    families: &[&FAMILY, &iteration::FAMILY, &set_operations::FAMILY],
    setup,
};

fn setup(realm: &mut Realm) {
    realm.alias("Map.prototype[@@iterator]", "Map.prototype.entries");
    realm.alias("Set.prototype.keys", "Set.prototype.values");
    realm.alias("Set.prototype[@@iterator]", "Set.prototype.values");
    realm.tag(Intrinsic::MapPrototype, "Map");
    realm.tag(Intrinsic::SetPrototype, "Set");
    realm.tag(Intrinsic::WeakMapPrototype, "WeakMap");
    realm.tag(Intrinsic::WeakSetPrototype, "WeakSet");
    realm.tag(Intrinsic::MapIteratorPrototype, "Map Iterator");
    realm.tag(Intrinsic::SetIteratorPrototype, "Set Iterator");
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
    class: Class,
    default: Intrinsic,
) -> Completion<'p> {
    let prototype = machine.prototype_for(new_target, default)?;
    let this = Value::Node(new_collection(
        machine,
        class,
        prototype,
        Entries::default(),
    )?);
    let iterable = argument(arguments, 0);
    if iterable.is_nullish() {
        return Ok(this);
    }
    let is_map = matches!(class, Class::Map | Class::WeakMap);
    let adder = machine.get_of(&this, if is_map { "set" } else { "add" })?;
    machine.require_function(&adder)?;
    let cursor = machine.cursor(iterable)?;
    machine.for_each_value(cursor, |machine, item| {
        if !is_map {
            return machine.call_with_receiver(&adder, &this, &[item]).map(drop);
        }
        let entry = machine.require_node(&item, "an entry of a map")?;
        let pair = [machine.get(entry, 0)?, machine.get(entry, 1)?];
        machine.call_with_receiver(&adder, &this, &pair).map(drop)
    })?;
    Ok(this)
}

fn map_group_by<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let groups = group_by(machine, arguments, to_key)?;
    new_collection(machine, Class::Map, Intrinsic::MapPrototype.id(), groups).map(Value::Node)
}

/// Converts a key that is about to be stored. An address counts as an object; its weak entries are never collected.
fn new_key<'p>(
    machine: &mut Machine<'p>,
    collection: HeapId,
    key: &Value<'p>,
) -> Result<Slot, Trap> {
    let can_be_weak = match key {
        Value::Symbol(id) => machine.node(*id).word != symbol::IS_REGISTERED,
        other => !other.is_primitive(),
    };
    if !can_be_weak
        && matches!(
            machine.node(collection).class,
            Class::WeakMap | Class::WeakSet
        )
    {
        let key = machine.describe(key);
        return Err(machine.type_error(format!(
            "a weak key must be an object or a symbol that is not from `Symbol.for`, got {key}"
        )));
    }
    to_key(machine, key)
}

fn get<'p>(machine: &mut Machine<'p>, map: HeapId, arguments: &[Value<'p>]) -> Completion<'p> {
    let key = key_in(machine, map, argument(arguments, 0))?;
    Ok(find(machine, map, &key).map_or(Value::Undefined, |value| machine.load(value)))
}

fn has<'p>(
    machine: &mut Machine<'p>,
    collection: HeapId,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let key = key_in(machine, collection, argument(arguments, 0))?;
    Ok(Value::boolean(find(machine, collection, &key).is_some()))
}

fn set<'p>(machine: &mut Machine<'p>, map: HeapId, arguments: &[Value<'p>]) -> Completion<'p> {
    let key = new_key(machine, map, argument(arguments, 0))?;
    insert(machine, map, key, (*argument(arguments, 1)).into()).map(|()| Value::Node(map))
}

fn add<'p>(machine: &mut Machine<'p>, set: HeapId, arguments: &[Value<'p>]) -> Completion<'p> {
    let key = new_key(machine, set, argument(arguments, 0))?;
    // Writing would make the turn store the set again. A frozen set rejects the call either way.
    if find(machine, set, &key).is_none() || machine.node(set).has(Flags::FROZEN) {
        insert(machine, set, key, Slot::Undefined)?;
    }
    Ok(Value::Node(set))
}

fn delete<'p>(
    machine: &mut Machine<'p>,
    collection: HeapId,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    remove(machine, collection, argument(arguments, 0)).map(Value::boolean)
}

fn clear<'p>(machine: &mut Machine<'p>, collection: HeapId, _: &[Value<'p>]) -> Completion<'p> {
    machine.entries_mut(collection)?.clear();
    Ok(Value::Undefined)
}

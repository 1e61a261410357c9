//! The iterators and `forEach` of maps and sets.

use super::storage::next_entry;
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::{Class, HeapNode, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

/// The `word` of an iterator.
const KEYS: u32 = 0;
const VALUES: u32 = 1;
const ENTRIES: u32 = 2;

/// The slots of an iterator. The collection is `undefined` after the end.
const COLLECTION: usize = 0;
const POSITION: usize = 1;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Map.prototype.entries" / 0 => |machine, this, _| iterator(machine, this, Class::Map, ENTRIES, "Map.prototype.entries");
        "Map.prototype.forEach" / 1 => |machine, this, arguments| for_each(machine, this, arguments, Class::Map, "Map.prototype.forEach");
        "Map.prototype.keys" / 0 => |machine, this, _| iterator(machine, this, Class::Map, KEYS, "Map.prototype.keys");
        "Map.prototype.values" / 0 => |machine, this, _| iterator(machine, this, Class::Map, VALUES, "Map.prototype.values");
        "MapIterator.prototype.next" / 0 => |machine, this, _| next(machine, this, Class::MapIterator);
        "Set.prototype.entries" / 0 => |machine, this, _| iterator(machine, this, Class::Set, ENTRIES, "Set.prototype.entries");
        "Set.prototype.forEach" / 1 => |machine, this, arguments| for_each(machine, this, arguments, Class::Set, "Set.prototype.forEach");
        "Set.prototype.values" / 0 => |machine, this, _| iterator(machine, this, Class::Set, VALUES, "Set.prototype.values");
        "SetIterator.prototype.next" / 0 => |machine, this, _| next(machine, this, Class::SetIterator);
    },
    constants: &[],
};

fn iterator<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    class: Class,
    kind: u32,
    method: &str,
) -> Completion<'p> {
    let collection = machine.require_class(this, class, method)?;
    let node = match class {
        Class::Map => HeapNode::new(
            Class::MapIterator,
            Some(Intrinsic::MapIteratorPrototype.id()),
        ),
        _ => HeapNode::new(
            Class::SetIterator,
            Some(Intrinsic::SetIteratorPrototype.id()),
        ),
    };
    let node = node
        .with_word(kind)
        .with_slots([Slot::Node(collection), Slot::Number(0.0)]);
    machine.allocate(node).map(Value::Node)
}

fn next<'p>(machine: &mut Machine<'p>, this: &Value<'p>, class: Class) -> Completion<'p> {
    let iterator = machine.require_class(this, class, "next")?;
    let node = machine.node(iterator);
    let (kind, mut position) = (
        node.word,
        node.slot(POSITION).as_number().unwrap_or(0.0) as u64,
    );
    let Some(collection) = node.slot(COLLECTION).as_node() else {
        return machine.iterator_result(Value::Undefined, true);
    };
    let Some([key, value]) = next_entry(machine, collection, &mut position)? else {
        machine.set_field(iterator, COLLECTION, Slot::Undefined);
        return machine.iterator_result(Value::Undefined, true);
    };
    machine.set_field(iterator, POSITION, position as f64);
    let item = match kind {
        KEYS => key,
        VALUES => value,
        _ => Value::Node(machine.array_of([key, value])?),
    };
    machine.iterator_result(item, false)
}

fn for_each<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
    class: Class,
    method: &str,
) -> Completion<'p> {
    let collection = machine.require_class(this, class, method)?;
    let callback = argument(arguments, 0);
    machine.require_function(callback)?;
    let mut position = 0;
    while let Some([key, value]) = next_entry(machine, collection, &mut position)? {
        machine.call_with_receiver(callback, argument(arguments, 1), &[value, key, *this])?;
    }
    Ok(Value::Undefined)
}

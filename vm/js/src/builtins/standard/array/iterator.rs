//! The iterator over the keys, values or entries of an array or a typed array.

use super::elements::{ArrayLike, Elements, Kind};
use crate::builtins::support::natives;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Bounds, Class, HeapNode, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Array.prototype.keys" / 0 => iterate::<ArrayLike, KEYS>;
        "Array.prototype.values" / 0 => iterate::<ArrayLike, VALUES>;
        "Array.prototype.entries" / 0 => iterate::<ArrayLike, ENTRIES>;
        "ArrayIterator.prototype.next" / 0 => next;
    },
    constants: &[],
};

/// The stored `word` of an iterator over indices.
pub(crate) const KEYS: u32 = 0;
/// The stored `word` of an iterator over elements.
pub(crate) const VALUES: u32 = 1;
/// The stored `word` of an iterator over pairs of an index and an element.
pub(crate) const ENTRIES: u32 = 2;

/// The slots of an iterator. The source is `undefined` once the iteration has ended.
const SOURCE: usize = 0;
const NEXT: usize = 1;

/// `CreateArrayIterator`
pub(crate) fn iterate<'p, K: Kind, const PART: u32>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let source = K::object(machine, this)?;
    let node = HeapNode::new(
        Class::ArrayIterator,
        Some(Intrinsic::ArrayIteratorPrototype.id()),
    );
    machine
        .allocate(
            node.with_word(PART)
                .with_slots([Slot::Node(source), Slot::Number(0.0)]),
        )
        .map(Value::Node)
}

/// Returns the bounds of a typed array or `DataView`, or throws a `TypeError` if it has none.
pub(crate) fn require_bounds(machine: &mut Machine<'_>, view: HeapId) -> Result<Bounds, Trap> {
    machine.bounds(view).ok_or_else(|| {
        machine.type_error("the buffer is detached, or has become too short for this view")
    })
}

fn next<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let iterator = machine.require_class(this, Class::ArrayIterator, "next")?;
    let node = machine.node(iterator);
    let (part, index) = (node.word, node.slot(NEXT).as_number().unwrap_or(0.0));
    let Some(object) = node.slot(SOURCE).as_node() else {
        return machine.iterator_result(Value::Undefined, true);
    };
    let length = match machine.node(object).class {
        Class::TypedArray => require_bounds(machine, object)?.length as u64,
        _ => machine.length_of(object)?,
    };
    if index as u64 >= length {
        machine.set_field(iterator, SOURCE, Slot::Undefined);
        return machine.iterator_result(Value::Undefined, true);
    }
    machine.set_field(iterator, NEXT, index + 1.0);
    let source = Elements { object, length };
    let value = match part {
        KEYS => Value::number(index),
        VALUES => source.get(machine, index as u64)?,
        _ => {
            let element = source.get(machine, index as u64)?;
            Value::Node(machine.array_of([Value::number(index), element])?)
        }
    };
    machine.iterator_result(value, false)
}

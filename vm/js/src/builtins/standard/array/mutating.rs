//! The methods that modify an array in place.

use std::ops::Range;

use super::creating::species_array;
use super::elements::{ArrayLike, Elements, Kind, checked_length};
use super::reading::indices;
use crate::builtins::sorting::{comparator, sorted_by_text, sorted_with};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::Slot;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Array.prototype.copyWithin" / 2 @host => copy_within;
        "Array.prototype.fill" / 1 @host => fill;
        "Array.prototype.pop" / 0 @host => pop;
        "Array.prototype.push" / 1 @host => push;
        "Array.prototype.reverse" / 0 @host => reverse;
        "Array.prototype.shift" / 0 @host => shift;
        "Array.prototype.sort" / 1 @host => sort;
        "Array.prototype.splice" / 2 @host => splice;
        "Array.prototype.unshift" / 1 @host => unshift;
    },
    constants: &[],
};

/// The number of elements that one instruction pays for when a whole array moves at once.
const MOVED_PER_INSTRUCTION: u64 = 16;

fn push<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    let length = checked_length(machine, array.length + arguments.len() as u64)?;
    for (index, item) in (array.length..).zip(arguments) {
        array.set(machine, index, *item)?;
    }
    array.set_length(machine, length)?;
    Ok(Value::number(length as f64))
}

fn pop<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    let Some(last) = array.length.checked_sub(1) else {
        return array.set_length(machine, 0).map(|()| Value::Undefined);
    };
    let item = array.get(machine, last)?;
    // Shortening a dense array removes the element anyway.
    if !machine.is_dense(array.object) {
        machine.delete(array.object, last)?;
    }
    array.set_length(machine, last)?;
    Ok(item)
}

fn shift<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    if array.length == 0 {
        return array.set_length(machine, 0).map(|()| Value::Undefined);
    }
    let item = array.get(machine, 0)?;
    replace(machine, array, 0..1, &[])?;
    Ok(item)
}

fn unshift<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    let length = checked_length(machine, array.length + arguments.len() as u64)?;
    replace(machine, array, 0..0, arguments)?;
    Ok(Value::number(length as f64))
}

fn splice<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    let (removed, items) = splice_range(machine, array, arguments)?;
    let result = species_array(machine, array, removed.end - removed.start)?;
    copy_present(machine, array, removed.clone(), result, 0)?;
    result.set_length(machine, result.length)?;
    replace(machine, array, removed, items)?;
    Ok(result.value())
}

/// Converts the arguments of `splice` or `toSpliced` to the range to remove and the items to insert.
pub(super) fn splice_range<'a, 'p>(
    machine: &mut Machine<'p>,
    array: Elements,
    arguments: &'a [Value<'p>],
) -> Result<(Range<u64>, &'a [Value<'p>]), Trap> {
    let start = array.position(machine, argument(arguments, 0), 0)?;
    let (count, items) = match arguments {
        [] => (0, arguments),
        [_] => (u64::MAX, &[][..]),
        [_, count, items @ ..] => (machine.to_length(count)?, items),
    };
    let count = count.min(array.length - start);
    checked_length(machine, array.length - count + items.len() as u64)?;
    Ok((start..start + count, items))
}

/// Copies a range of elements to the positions from `start` of a new array, and keeps the holes.
pub(super) fn copy_present(
    machine: &mut Machine<'_>,
    source: Elements,
    range: Range<u64>,
    result: Elements,
    start: u64,
) -> Result<(), Trap> {
    let indices = range.start as usize..range.end as usize;
    if result.ends_at(machine, start)
        && machine.try_append_all(result.object, source.object, indices)
    {
        return Ok(());
    }
    for (from, to) in range.zip(start..) {
        if let Some(item) = source.present(machine, from)? {
            result.create(machine, to, item)?;
        }
    }
    Ok(())
}

/// Replaces a range of elements with `items`, moves the following elements, and sets the length.
fn replace<'p>(
    machine: &mut Machine<'p>,
    array: Elements,
    removed: Range<u64>,
    items: &[Value<'p>],
) -> Result<(), Trap> {
    let (inserted_end, following) = (
        removed.start + items.len() as u64,
        array.length - removed.end,
    );
    let length = inserted_end + following;
    if removed.start == 0 && removed.end + inserted_end == 1 && is_queue(machine, array) {
        return change_first(machine, array, items.first())
            .and_then(|()| array.set_length(machine, length));
    }
    let moved = if inserted_end == removed.end {
        0
    } else {
        following
    };
    // Moving in bulk copies all of a stored array, so a change near its end is cheaper element by element.
    let bulk_cost = array.length / MOVED_PER_INSTRUCTION;
    if moved > bulk_cost / 2 && array.is_plain(machine) {
        machine.spend(bulk_cost + items.len() as u64)?;
        machine.charge(length.saturating_sub(array.length) as usize * 16)?;
        let slots = machine.node_mut(array.object).slots.flat_mut();
        slots.splice(
            removed.start as usize..removed.end as usize,
            items.iter().copied().map(Slot::from),
        );
        return array.set_length(machine, length);
    }
    move_elements(
        machine,
        array,
        removed.end..removed.end + moved,
        inserted_end,
        inserted_end < removed.end,
    )?;
    for index in (length..array.length).rev() {
        array.set_or_delete(machine, index, None)?;
    }
    for (index, item) in (removed.start..).zip(items) {
        array.set(machine, index, *item)?;
    }
    array.set_length(machine, length)
}

/// Returns whether changing the front of an array is cheaper than moving its elements.
fn is_queue(machine: &Machine<'_>, array: Elements) -> bool {
    array.length > MOVED_PER_INSTRUCTION
        && machine.semantics.appends_in_place()
        && array.is_plain(machine)
}

/// Inserts an item at the front, or removes the first one. Only the first such change in a turn copies the array.
fn change_first<'p>(
    machine: &mut Machine<'p>,
    array: Elements,
    inserted: Option<&Value<'p>>,
) -> Result<(), Trap> {
    if machine.state.note_queue(array.object) {
        machine.spend(array.length / MOVED_PER_INSTRUCTION)?;
    }
    machine.charge(inserted.map_or(0, |_| 32))?;
    let slots = &mut machine.node_mut(array.object).slots;
    match inserted {
        Some(item) => slots.push_first(Slot::from(*item)),
        None => slots.remove_first(),
    }
    Ok(())
}

/// Copies a range of elements and holes to the positions from `target`.
fn move_elements(
    machine: &mut Machine<'_>,
    array: Elements,
    source: Range<u64>,
    target: u64,
    is_forward: bool,
) -> Result<(), Trap> {
    for offset in indices(source.end - source.start, is_forward) {
        let item = array.present(machine, source.start + offset)?;
        array.set_or_delete(machine, target + offset, item)?;
    }
    Ok(())
}

fn copy_within<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    let target = array.position(machine, argument(arguments, 0), 0)?;
    let start = array.position(machine, argument(arguments, 1), 0)?;
    let end = array.position(machine, argument(arguments, 2), array.length)?;
    let count = end.saturating_sub(start).min(array.length - target);
    let overlaps = start < target && target < start + count;
    move_elements(machine, array, start..start + count, target, !overlaps)?;
    Ok(array.value())
}

fn fill<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    let start = array.position(machine, argument(arguments, 1), 0)?;
    for index in start..array.position(machine, argument(arguments, 2), array.length)? {
        array.set(machine, index, *argument(arguments, 0))?;
    }
    Ok(array.value())
}

fn reverse<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let array = ArrayLike::elements(machine, this)?;
    if array.is_plain(machine) {
        machine.spend(array.length / 4)?;
        machine.node_mut(array.object).slots.flat_mut().reverse();
        return Ok(array.value());
    }
    for lower in 0..array.length / 2 {
        let upper = array.length - 1 - lower;
        let (first, last) = (
            array.present(machine, lower)?,
            array.present(machine, upper)?,
        );
        if first.is_some() || last.is_some() {
            array.set_or_delete(machine, lower, last)?;
            array.set_or_delete(machine, upper, first)?;
        }
    }
    Ok(array.value())
}

fn sort<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let comparator = comparator(machine, arguments)?;
    let array = ArrayLike::elements(machine, this)?;
    let mut items = sorted(machine, array.length, comparator, |machine, index| {
        array.present(machine, index)
    })?
    .into_iter();
    for index in 0..array.length {
        array.set_or_delete(machine, index, items.next())?;
    }
    Ok(array.value())
}

/// `SortIndexedProperties`: sorts the elements that `read` returns, with `undefined` last.
pub(super) fn sorted<'p>(
    machine: &mut Machine<'p>,
    length: u64,
    comparator: Option<&Value<'p>>,
    read: impl Fn(&mut Machine<'p>, u64) -> Result<Option<Value<'p>>, Trap>,
) -> Result<Vec<Value<'p>>, Trap> {
    let (mut items, mut count) = (Vec::new(), 0);
    for index in 0..length {
        if let Some(item) = read(machine, index)? {
            // The copy and the merge buffers.
            machine.charge(32)?;
            items.extend(Some(item).filter(|item| !item.is_undefined()));
            count += 1;
        }
    }
    let mut items = match comparator {
        _ if items.len() < 2 => items,
        Some(comparator) => sorted_with(machine, items, comparator)?,
        None => sorted_by_text(machine, items)?,
    };
    items.resize(count, Value::Undefined);
    Ok(items)
}

//! The methods that return a new array.

use super::creating::{new_array, species_array};
use super::elements::{ArrayLike, Elements, Kind, checked_length};
use super::mutating::{copy_present, sorted, splice_range};
use super::reading::{BACKWARD, Visitor, indices};
use crate::builtins::sorting::comparator;
use crate::builtins::support::{argument, natives, position_at};
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::Intrinsic;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Array.prototype.concat" / 1 @host => concat;
        "Array.prototype.filter" / 1 @host => filter;
        "Array.prototype.flat" / 0 @host => flat;
        "Array.prototype.flatMap" / 1 @host => flat_map;
        "Array.prototype.map" / 1 @host => map;
        "Array.prototype.slice" / 2 @host => slice;
        "Array.prototype.toReversed" / 0 @host => to_reversed;
        "Array.prototype.toSorted" / 1 @host => to_sorted;
        "Array.prototype.toSpliced" / 2 @host => to_spliced;
        "Array.prototype.with" / 2 @host => with;
    },
    constants: &[],
};

fn concat<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let first = Elements {
        object: machine.to_object(this)?,
        length: 0,
    };
    let result = species_array(machine, first, 0)?;
    let mut count = 0;
    for part in std::iter::once(&first.value()).chain(arguments) {
        machine.spend(2)?;
        let start = count;
        if is_spreadable(machine, part)? {
            let part = ArrayLike::elements(machine, part)?;
            count = checked_length(machine, start + part.length)?;
            copy_present(machine, part, 0..part.length, result, start)?;
        } else {
            count = checked_length(machine, start + 1)?;
            result.create(machine, start, *part)?;
        }
    }
    result.set_length(machine, count)?;
    Ok(result.value())
}

/// `IsConcatSpreadable`
fn is_spreadable<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<bool, Trap> {
    let Some(object) = value.as_node() else {
        return Ok(false);
    };
    match machine.get(object, Intrinsic::SymbolIsConcatSpreadable)? {
        Value::Undefined => machine.is_array(value),
        spreadable => Ok(is_truthy(&spreadable)),
    }
}

fn map<'p>(machine: &mut Machine<'p>, this: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let visitor = Visitor::new::<ArrayLike>(machine, this, arguments)?;
    let result = species_array(machine, visitor.source, visitor.source.length)?;
    for index in 0..result.length {
        if let Some(item) = visitor.source.present(machine, index)? {
            let mapped = visitor.call(machine, item, index)?;
            result.create(machine, index, mapped)?;
        }
    }
    Ok(result.value())
}

fn filter<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let visitor = Visitor::new::<ArrayLike>(machine, this, arguments)?;
    let mut result = species_array(machine, visitor.source, 0)?;
    for index in 0..visitor.source.length {
        if let Some(item) = visitor.source.present(machine, index)?
            && is_truthy(&visitor.call(machine, item, index)?)
        {
            append(machine, &mut result, item)?;
        }
    }
    Ok(result.value())
}

fn append<'p>(
    machine: &mut Machine<'p>,
    result: &mut Elements,
    item: Value<'p>,
) -> Result<(), Trap> {
    result.length += 1;
    result.create(machine, result.length - 1, item)
}

fn flat<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = ArrayLike::elements(machine, this)?;
    let depth = match argument(arguments, 0) {
        Value::Undefined => 1,
        depth => machine.to_integer(depth)? as usize,
    };
    flatten(machine, source, depth, None)
}

fn flat_map<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let visitor = Visitor::new::<ArrayLike>(machine, this, arguments)?;
    flatten(machine, visitor.source, 1, Some(&visitor))
}

/// `FlattenIntoArray`, with an explicit stack because a script controls the depth.
fn flatten<'p>(
    machine: &mut Machine<'p>,
    source: Elements,
    depth: usize,
    map: Option<&Visitor<'p>>,
) -> Completion<'p> {
    let mut result = species_array(machine, source, 0)?;
    let mut open = vec![(source, 0..source.length)];
    while let Some((array, remaining)) = open.last_mut() {
        let Some(index) = remaining.next() else {
            open.pop();
            continue;
        };
        let Some(mut item) = array.present(machine, index)? else {
            continue;
        };
        if let Some(visitor) = map.filter(|_| open.len() == 1) {
            item = visitor.call(machine, item, index)?;
        }
        if open.len() <= depth && machine.is_array(&item)? {
            machine.charge(32)?;
            let inner = ArrayLike::elements(machine, &item)?;
            open.push((inner, 0..inner.length));
        } else {
            append(machine, &mut result, item)?;
        }
    }
    Ok(result.value())
}

fn slice<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = ArrayLike::elements(machine, this)?;
    let start = source.position(machine, argument(arguments, 0), 0)?;
    let end = source.position(machine, argument(arguments, 1), source.length)?;
    let result = species_array(machine, source, end.saturating_sub(start))?;
    copy_present(machine, source, start..end, result, 0)?;
    result.set_length(machine, result.length)?;
    Ok(result.value())
}

/// Appends elements to a new array. Holes become `undefined`.
fn append_all(
    machine: &mut Machine<'_>,
    result: Elements,
    source: Elements,
    indices: impl Iterator<Item = u64>,
) -> Result<(), Trap> {
    for index in indices {
        let item = source.get(machine, index)?;
        let end = machine.node(result.object).slots.len() as u64;
        result.create(machine, end, item)?;
    }
    Ok(())
}

fn to_reversed<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let source = ArrayLike::elements(machine, this)?;
    let result = new_array(machine, source.length)?;
    append_all(machine, result, source, indices(source.length, BACKWARD))?;
    Ok(result.value())
}

fn to_sorted<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let comparator = comparator(machine, arguments)?;
    let source = ArrayLike::elements(machine, this)?;
    let result = new_array(machine, source.length)?;
    let items = sorted(machine, source.length, comparator, |machine, index| {
        source.get(machine, index).map(Some)
    })?;
    for (index, item) in (0..).zip(items) {
        result.create(machine, index, item)?;
    }
    Ok(result.value())
}

fn to_spliced<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = ArrayLike::elements(machine, this)?;
    let (removed, items) = splice_range(machine, source, arguments)?;
    copy_replacing(machine, source, removed, items)
}

fn with<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = ArrayLike::elements(machine, this)?;
    let Some(index) = position_at(machine, argument(arguments, 0), source.length as usize)? else {
        return Err(machine.range_error("the index is outside the array"));
    };
    copy_replacing(
        machine,
        source,
        index as u64..index as u64 + 1,
        &[*argument(arguments, 1)],
    )
}

/// Returns a copy of an array in which `items` replace a range.
fn copy_replacing<'p>(
    machine: &mut Machine<'p>,
    source: Elements,
    removed: std::ops::Range<u64>,
    items: &[Value<'p>],
) -> Completion<'p> {
    let result = new_array(
        machine,
        source.length - (removed.end - removed.start) + items.len() as u64,
    )?;
    append_all(machine, result, source, 0..removed.start)?;
    machine.spend(items.len() as u64)?;
    for (index, item) in (removed.start..).zip(items) {
        result.create(machine, index, *item)?;
    }
    append_all(machine, result, source, removed.end..source.length)?;
    Ok(result.value())
}

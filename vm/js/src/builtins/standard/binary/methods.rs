//! The methods of typed arrays. Those that only read are shared with `Array.prototype`.

use super::buffer;
use super::typed::{self, Typed, byte_range, validate};
use crate::builtins::sorting::{comparator, merge_sort, sorted_with};
use crate::builtins::standard::array::elements::{ArrayLike, Elements, Kind};
use crate::builtins::standard::array::iterator::{ENTRIES, KEYS, VALUES, iterate, require_bounds};
use crate::builtins::standard::array::reading::{self, BACKWARD, FORWARD, Visitor};
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Bounds, Class, Element};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "TypedArray.prototype.at" / 1 => reading::at::<Typed>;
        "TypedArray.prototype.copyWithin" / 2 => copy_within;
        "TypedArray.prototype.entries" / 0 => iterate::<Typed, ENTRIES>;
        "TypedArray.prototype.every" / 1 => reading::every::<Typed>;
        "TypedArray.prototype.fill" / 1 => fill;
        "TypedArray.prototype.filter" / 1 => filter;
        "TypedArray.prototype.find" / 1 => reading::find::<Typed, FORWARD>;
        "TypedArray.prototype.findIndex" / 1 => reading::find_index::<Typed, FORWARD>;
        "TypedArray.prototype.findLast" / 1 => reading::find::<Typed, BACKWARD>;
        "TypedArray.prototype.findLastIndex" / 1 => reading::find_index::<Typed, BACKWARD>;
        "TypedArray.prototype.forEach" / 1 => reading::for_each::<Typed>;
        "TypedArray.prototype.includes" / 1 => reading::includes::<Typed>;
        "TypedArray.prototype.indexOf" / 1 => reading::index_of::<Typed>;
        "TypedArray.prototype.join" / 1 => reading::join::<Typed>;
        "TypedArray.prototype.keys" / 0 => iterate::<Typed, KEYS>;
        "TypedArray.prototype.lastIndexOf" / 1 => reading::last_index_of::<Typed>;
        "TypedArray.prototype.map" / 1 => map;
        "TypedArray.prototype.reduce" / 1 => reading::reduce::<Typed, FORWARD>;
        "TypedArray.prototype.reduceRight" / 1 => reading::reduce::<Typed, BACKWARD>;
        "TypedArray.prototype.reverse" / 0 => reverse;
        "TypedArray.prototype.set" / 1 => set;
        "TypedArray.prototype.slice" / 2 => slice;
        "TypedArray.prototype.some" / 1 => reading::some::<Typed>;
        "TypedArray.prototype.sort" / 1 => sort;
        "TypedArray.prototype.subarray" / 2 => subarray;
        "TypedArray.prototype.toLocaleString" / 0 => reading::to_locale_string::<Typed>;
        "TypedArray.prototype.toReversed" / 0 => to_reversed;
        "TypedArray.prototype.toSorted" / 1 => to_sorted;
        "TypedArray.prototype.values" / 0 => iterate::<Typed, VALUES>;
        "TypedArray.prototype.with" / 2 => with;
    },
    constants: &[],
};

/// `TypedArraySpeciesCreate`
fn species_array<'p>(
    machine: &mut Machine<'p>,
    original: HeapId,
    arguments: &[Value<'p>],
) -> Result<Elements, Trap> {
    let element = Element::of(machine.node(original));
    let [constructor, _] = typed::intrinsics(element);
    let species = machine.species(original, constructor)?;
    let result = typed::instantiate(machine, &species, arguments)?;
    typed::check_content(machine, element, Element::of(machine.node(result.object)))?;
    Ok(result)
}

/// `TypedArrayCreateSameType`
fn same_type(machine: &mut Machine<'_>, bounds: Bounds) -> Result<Elements, Trap> {
    let [_, prototype] = typed::intrinsics(bounds.element);
    typed::allocate(
        machine,
        bounds.element,
        prototype.id(),
        bounds.length as u64,
    )
}

/// Returns a copy of the receiver that ignores `Symbol.species`.
fn duplicate<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Completion<'p> {
    let (_, source) = validate(machine, this)?;
    let result = same_type(machine, source)?;
    let target = require_bounds(machine, result.object)?;
    typed::copy_elements(machine, source, target, 0).map(|()| result.value())
}

/// Converts the arguments `start` and `end` from position `at` to a start and a count.
fn range<'p>(
    machine: &mut Machine<'p>,
    array: Elements,
    arguments: &[Value<'p>],
    at: usize,
) -> Result<(usize, usize), Trap> {
    let start = array.position(machine, argument(arguments, at), 0)?;
    let end = array.position(machine, argument(arguments, at + 1), array.length)?;
    Ok((start as usize, end.saturating_sub(start) as usize))
}

fn copy_within<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = Typed::elements(machine, this)?;
    let target = array.position(machine, argument(arguments, 0), 0)? as usize;
    let (start, count) = range(machine, array, arguments, 1)?;
    let count = count.min(array.length as usize - target);
    if count > 0 {
        let bounds = require_bounds(machine, array.object)?;
        let bytes = buffer::read(
            machine,
            bounds.buffer,
            byte_range(bounds, start..start + count),
        )?;
        buffer::write(
            machine,
            bounds.buffer,
            byte_range(bounds, target..target + count),
            &bytes,
        )?;
    }
    Ok(*this)
}

fn fill<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (array, Bounds { element, .. }) = validate(machine, this)?;
    let bits = machine.to_element(element, argument(arguments, 0))?;
    let (start, count) = range(machine, array, arguments, 1)?;
    let bounds = require_bounds(machine, array.object)?;
    let bytes = typed::element_bytes(element, bits).cycle();
    buffer::write_each(
        machine,
        bounds.buffer,
        byte_range(bounds, start..start + count),
        bytes,
    )?;
    Ok(*this)
}

fn filter<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let visitor = Visitor::new::<Typed>(machine, this, arguments)?;
    let mut kept = Vec::new();
    for index in 0..visitor.source.length {
        let item = visitor.source.get(machine, index)?;
        if is_truthy(&visitor.call(machine, item, index)?) {
            machine.charge(16)?;
            kept.push(item);
        }
    }
    let result = species_array(
        machine,
        visitor.source.object,
        &[Value::number(kept.len() as f64)],
    )?;
    typed::set_all(machine, result, &kept)
}

fn map<'p>(machine: &mut Machine<'p>, this: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let visitor = Visitor::new::<Typed>(machine, this, arguments)?;
    let source = visitor.source;
    let result = species_array(
        machine,
        source.object,
        &[Value::number(source.length as f64)],
    )?;
    for index in 0..source.length {
        let item = source.get(machine, index)?;
        let mapped = visitor.call(machine, item, index)?;
        result.set(machine, index, mapped)?;
    }
    Ok(result.value())
}

fn reverse<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let (_, bounds) = validate(machine, this)?;
    let range = byte_range(bounds, 0..bounds.length);
    let bytes = buffer::read(machine, bounds.buffer, range.clone())?;
    let reversed = bytes.rchunks(bounds.element.size()).flatten().copied();
    buffer::write_each(machine, bounds.buffer, range, reversed)?;
    Ok(*this)
}

fn to_reversed<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let copy = duplicate(machine, this)?;
    reverse(machine, &copy, &[])
}

fn set<'p>(machine: &mut Machine<'p>, this: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    machine.require_class(this, Class::TypedArray, "set")?;
    let start = match machine.to_integer(argument(arguments, 1))? {
        start if start < 0.0 => return Err(machine.range_error("the offset must not be negative")),
        start => start as u64,
    };
    let (target, bounds) = validate(machine, this)?;
    let source = argument(arguments, 0);
    let (source, source_bounds) = match machine.node_of(source, Class::TypedArray) {
        Some(_) => validate(machine, source).map(|(source, bounds)| (source, Some(bounds)))?,
        None => (ArrayLike::elements(machine, source)?, None),
    };
    if start.saturating_add(source.length) > target.length {
        return Err(
            machine.range_error("the source does not fit in the typed array at this offset")
        );
    }
    match source_bounds {
        Some(source) => typed::copy_elements(machine, source, bounds, start as usize)?,
        None => typed::set_from(machine, source, target, start)?,
    }
    Ok(Value::Undefined)
}

fn slice<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let array = Typed::elements(machine, this)?;
    let (start, count) = range(machine, array, arguments, 0)?;
    let result = species_array(machine, array.object, &[Value::number(count as f64)])?;
    if count == 0 {
        return Ok(result.value());
    }
    let source = require_bounds(machine, array.object)?;
    let target = require_bounds(machine, result.object)?;
    let length = count.min(source.length.saturating_sub(start));
    if source.buffer != target.buffer {
        let offset = byte_range(source, start..start).start;
        let part = Bounds {
            offset,
            length,
            ..source
        };
        return typed::copy_elements(machine, part, target, 0).map(|()| result.value());
    }
    // A species may return a view on the same buffer. Each element then sees the writes before it.
    for index in 0..length as u64 {
        let item = array.get(machine, start as u64 + index)?;
        result.set(machine, index, item)?;
    }
    Ok(result.value())
}

fn subarray<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_class(this, Class::TypedArray, "subarray")?;
    let length = machine
        .bounds(object)
        .map_or(0, |bounds| bounds.length as u64);
    let (start, count) = range(machine, Elements { object, length }, arguments, 0)?;
    let node = machine.node(object);
    let offset =
        node.slot(1).as_number().unwrap_or(0.0) + (start * Element::of(node).size()) as f64;
    let tracks_buffer = node.slot(2).as_number().is_none() && argument(arguments, 1).is_undefined();
    let mut parts = vec![
        typed::buffer_of(machine, this, Class::TypedArray)?,
        Value::number(offset),
    ];
    parts.extend((!tracks_buffer).then_some(Value::number(count as f64)));
    species_array(machine, object, &parts).map(Elements::value)
}

fn sort<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let comparator = comparator(machine, arguments)?;
    let array = Typed::elements(machine, this)?;
    // The copy and the merge buffers.
    machine.charge(array.length as usize * 32)?;
    let items = (0..array.length)
        .map(|index| array.get(machine, index))
        .collect::<Result<Vec<_>, _>>()?;
    let items = match comparator {
        Some(comparator) => sorted_with(machine, items, comparator)?,
        None => merge_sort(machine, items, |_, left, right| {
            Ok(f64::from(is_after(left, right)))
        })?,
    };
    typed::set_all(machine, array, &items)
}

/// The default order of elements, in which -0 precedes 0 and NaN is last.
fn is_after<'p>(left: &Value<'p>, right: &Value<'p>) -> bool {
    match (left, right) {
        (Value::BigInt(left), Value::BigInt(right)) => left > right,
        (Value::Number(left), Value::Number(right)) => {
            let (left, right) = (left.get(), right.get());
            !right.is_nan() && (left.is_nan() || left.total_cmp(&right).is_gt())
        }
        _ => false,
    }
}

fn to_sorted<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    comparator(machine, arguments)?;
    let copy = duplicate(machine, this)?;
    sort(machine, &copy, arguments)
}

fn with<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (array, bounds) = validate(machine, this)?;
    let position = match machine.to_integer(argument(arguments, 0))? {
        position if position < 0.0 => position + array.length as f64,
        position => position,
    };
    let bits = machine.to_element(bounds.element, argument(arguments, 1))?;
    let value = machine.load(&bounds.element.decode(bits));
    // The conversions may have resized the buffer.
    let current = machine
        .bounds(array.object)
        .map_or(0, |bounds| bounds.length);
    if !(0.0..current as f64).contains(&position) {
        return Err(machine.range_error("the index is outside the typed array"));
    }
    let result = same_type(machine, bounds)?;
    for index in 0..array.length {
        let item = if index == position as u64 {
            value
        } else {
            array.get(machine, index)?
        };
        result.set(machine, index, item)?;
    }
    Ok(result.value())
}

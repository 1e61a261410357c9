//! The constructors, static functions and accessors of typed arrays.

use std::ops::Range;

use super::buffer;
use crate::builtins::standard::array::elements::{ArrayLike, Elements, Kind};
use crate::builtins::standard::array::iterator::require_bounds;
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Bounds, Class, Element, HeapNode, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "TypedArray" / 0 => construct_abstract;
        "new TypedArray" / 0 => construct_abstract;
        "TypedArray.from" / 1 => from;
        "TypedArray.of" / 0 => of;
        "get TypedArray[@@species]" / 0 => |_, this, _| Ok(*this);
        "get TypedArray.prototype.buffer" / 0 => |machine, this, _| buffer_of(machine, this, Class::TypedArray);
        "get TypedArray.prototype.byteLength" / 0 => |machine, this, _| measure(machine, this, "byteLength", |bounds| bounds.length * bounds.element.size());
        "get TypedArray.prototype.byteOffset" / 0 => |machine, this, _| measure(machine, this, "byteOffset", |bounds| bounds.offset);
        "get TypedArray.prototype.length" / 0 => |machine, this, _| measure(machine, this, "length", |bounds| bounds.length);
        "get TypedArray.prototype[@@toStringTag]" / 0 => tag;
        "Int8Array" / 3 => buffer::without_new;
        "new Int8Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Int8);
        "Uint8Array" / 3 => buffer::without_new;
        "new Uint8Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Uint8);
        "Uint8ClampedArray" / 3 => buffer::without_new;
        "new Uint8ClampedArray" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Uint8Clamped);
        "Int16Array" / 3 => buffer::without_new;
        "new Int16Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Int16);
        "Uint16Array" / 3 => buffer::without_new;
        "new Uint16Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Uint16);
        "Int32Array" / 3 => buffer::without_new;
        "new Int32Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Int32);
        "Uint32Array" / 3 => buffer::without_new;
        "new Uint32Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Uint32);
        "Float32Array" / 3 => buffer::without_new;
        "new Float32Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Float32);
        "Float64Array" / 3 => buffer::without_new;
        "new Float64Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::Float64);
        "BigInt64Array" / 3 => buffer::without_new;
        "new BigInt64Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::BigInt64);
        "BigUint64Array" / 3 => buffer::without_new;
        "new BigUint64Array" / 3 => |machine, target, arguments| construct(machine, target, arguments, Element::BigUint64);
    },
    constants: &[],
};

/// A typed array that is within the bounds of its buffer.
pub(super) struct Typed;

impl Kind for Typed {
    const SKIPS_HOLES: bool = false;

    fn object<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Result<HeapId, Trap> {
        validate(machine, this).map(|(array, _)| array.object)
    }

    fn elements<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Result<Elements, Trap> {
        validate(machine, this).map(|(array, _)| array)
    }
}

/// `ValidateTypedArray`. The bounds hold until script code runs.
pub(super) fn validate<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
) -> Result<(Elements, Bounds), Trap> {
    let Some(object) = machine.node_of(value, Class::TypedArray) else {
        return Err(machine.type_error(format!(
            "expected a typed array, got {}",
            machine.describe(value)
        )));
    };
    let bounds = require_bounds(machine, object)?;
    Ok((
        Elements {
            object,
            length: bounds.length as u64,
        },
        bounds,
    ))
}

/// Returns the constructor and the prototype of the arrays of an element type.
pub(super) fn intrinsics(element: Element) -> [Intrinsic; 2] {
    use Intrinsic::*;
    match element {
        Element::Int8 => [Int8Array, Int8ArrayPrototype],
        Element::Uint8 => [Uint8Array, Uint8ArrayPrototype],
        Element::Uint8Clamped => [Uint8ClampedArray, Uint8ClampedArrayPrototype],
        Element::Int16 => [Int16Array, Int16ArrayPrototype],
        Element::Uint16 => [Uint16Array, Uint16ArrayPrototype],
        Element::Int32 => [Int32Array, Int32ArrayPrototype],
        Element::Uint32 => [Uint32Array, Uint32ArrayPrototype],
        Element::Float32 => [Float32Array, Float32ArrayPrototype],
        Element::Float64 => [Float64Array, Float64ArrayPrototype],
        Element::BigInt64 => [BigInt64Array, BigInt64ArrayPrototype],
        Element::BigUint64 => [BigUint64Array, BigUint64ArrayPrototype],
    }
}

/// Converts a range of elements to a range of the buffer, and clamps it to the view.
pub(super) fn byte_range(bounds: Bounds, range: Range<usize>) -> Range<usize> {
    let offset = |index: usize| bounds.offset + index.min(bounds.length) * bounds.element.size();
    offset(range.start)..offset(range.end)
}

/// Returns the slots of a view. Without a length, it tracks the length of its buffer.
pub(super) fn view_slots(buffer: HeapId, offset: u64, length: Option<u64>) -> [Slot; 3] {
    let length = length.map_or(Slot::Undefined, |length| Slot::Number(length as f64));
    [Slot::Node(buffer), Slot::Number(offset as f64), length]
}

/// Returns the node of a typed array.
pub(super) fn node(
    element: Element,
    prototype: HeapId,
    buffer: HeapId,
    offset: u64,
    length: Option<u64>,
) -> HeapNode {
    HeapNode::new(Class::TypedArray, Some(prototype))
        .with_word(element as u32)
        .with_slots(view_slots(buffer, offset, length))
}

/// Creates a typed array of zeros with a buffer of its own.
pub(super) fn allocate(
    machine: &mut Machine<'_>,
    element: Element,
    prototype: HeapId,
    length: u64,
) -> Result<Elements, Trap> {
    let bytes = length.saturating_mul(element.size() as u64);
    let buffer = buffer::allocate(machine, Intrinsic::ArrayBufferPrototype.id(), bytes, None)?;
    let object = machine.allocate(node(element, prototype, buffer, 0, Some(length)))?;
    Ok(Elements { object, length })
}

/// `TypedArrayCreateFromCtor`
pub(super) fn instantiate<'p>(
    machine: &mut Machine<'p>,
    class: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Elements, Trap> {
    let object = machine.construct(class, arguments)?;
    let (result, _) = validate(machine, &Value::Node(object))?;
    match arguments {
        [Value::Number(length)] if (result.length as f64) < length.get() => Err(machine
            .type_error(
                "the constructor has returned a typed array that is shorter than requested",
            )),
        _ => Ok(result),
    }
}

/// Throws a `TypeError` unless both types hold numbers or both hold BigInts.
pub(super) fn check_content(
    machine: &mut Machine<'_>,
    left: Element,
    right: Element,
) -> Result<(), Trap> {
    if left.is_big() == right.is_big() {
        Ok(())
    } else {
        Err(machine.type_error(
            "cannot mix typed arrays of BigInts and of numbers; convert the elements first",
        ))
    }
}

/// Copies all elements of a typed array to the positions from `start` of another, which may share its buffer.
pub(super) fn copy_elements(
    machine: &mut Machine<'_>,
    source: Bounds,
    target: Bounds,
    start: usize,
) -> Result<(), Trap> {
    check_content(machine, source.element, target.element)?;
    let bytes = buffer::read(machine, source.buffer, byte_range(source, 0..source.length))?;
    let range = byte_range(target, start..start + source.length);
    if source.element == target.element {
        return buffer::write(machine, target.buffer, range, &bytes);
    }
    machine.spend(source.length as u64)?;
    let converted = bytes.chunks(source.element.size()).flat_map(|bytes| {
        let bits = bytes
            .iter()
            .rfold(0, |bits, byte| bits << 8 | u64::from(*byte));
        element_bytes(
            target.element,
            target.element.encode(&source.element.decode(bits)),
        )
    });
    buffer::write_each(machine, target.buffer, range, converted)
}

/// Iterates over the bytes that store the bits of an element.
pub(super) fn element_bytes(element: Element, bits: u64) -> impl Iterator<Item = u8> + Clone {
    bits.to_le_bytes().into_iter().take(element.size())
}

fn construct_abstract<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    Err(machine.type_error("`TypedArray` is abstract; use a constructor such as `Uint8Array`"))
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
    element: Element,
) -> Completion<'p> {
    let ([_, default], source) = (intrinsics(element), argument(arguments, 0));
    let Some(object) = source.as_node() else {
        let length = machine.to_index(source)?;
        let prototype = machine.prototype_for(new_target, default)?;
        return allocate(machine, element, prototype, length).map(Elements::value);
    };
    let prototype = machine.prototype_for(new_target, default)?;
    match machine.node(object).class {
        Class::ArrayBuffer => {
            let (offset, length) = extent(machine, element, object, arguments)?;
            machine
                .allocate(node(element, prototype, object, offset, length))
                .map(Value::Node)
        }
        Class::TypedArray => {
            let source = require_bounds(machine, object)?;
            let result = allocate(machine, element, prototype, source.length as u64)?;
            let target = require_bounds(machine, result.object)?;
            copy_elements(machine, source, target, 0).map(|()| result.value())
        }
        _ => {
            let source = collect(machine, source)?;
            let result = allocate(machine, element, prototype, source.length)?;
            set_from(machine, source, result, 0).map(|()| result.value())
        }
    }
}

/// Converts and checks the offset and the length with which a typed array is created on a buffer.
fn extent<'p>(
    machine: &mut Machine<'p>,
    element: Element,
    buffer: HeapId,
    arguments: &[Value<'p>],
) -> Result<(u64, Option<u64>), Trap> {
    let size = element.size() as u64;
    let offset = machine.to_index(argument(arguments, 1))?;
    if offset % size != 0 {
        return Err(machine.range_error(format!("the byte offset must be a multiple of {size}")));
    }
    let length = buffer::optional_index(machine, argument(arguments, 2))?;
    let available = buffer::attached_length(machine, buffer)?;
    if offset + length.unwrap_or(0) * size > available {
        return Err(machine.range_error(format!(
            "the typed array does not fit in a buffer of {available} bytes"
        )));
    }
    if length.is_some() || buffer::maximum(machine, buffer).is_some() {
        return Ok((offset, length));
    }
    match available % size {
        0 => Ok((offset, Some((available - offset) / size))),
        _ => Err(machine.range_error(format!(
            "the length of the buffer must be a multiple of {size}"
        ))),
    }
}

/// Reads an iterable to its end. Any other value is treated as array-like.
fn collect<'p>(machine: &mut Machine<'p>, source: &Value<'p>) -> Result<Elements, Trap> {
    let Some(method) = machine.method(source, Intrinsic::SymbolIterator)? else {
        return ArrayLike::elements(machine, source);
    };
    let cursor = machine.cursor_from(source, &method)?;
    let values = machine.remaining_values(cursor)?;
    ArrayLike::elements(machine, &values)
}

/// Assigns the elements of an array-like object to the positions from `start` of a typed array.
pub(super) fn set_from(
    machine: &mut Machine<'_>,
    source: Elements,
    target: Elements,
    start: u64,
) -> Result<(), Trap> {
    for index in 0..source.length {
        let item = source.get(machine, index)?;
        target.set(machine, start + index, item)?;
    }
    Ok(())
}

fn from<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    if !machine.is_constructor(this) {
        return Err(
            machine.type_error("`from` must be called on a constructor such as `Uint8Array`")
        );
    }
    let map = argument(arguments, 1);
    if !map.is_undefined() {
        machine.require_function(map)?;
    }
    let source = collect(machine, argument(arguments, 0))?;
    let result = instantiate(machine, this, &[Value::number(source.length as f64)])?;
    for index in 0..source.length {
        let mut item = source.get(machine, index)?;
        if !map.is_undefined() {
            item = machine.call_with_receiver(
                map,
                argument(arguments, 2),
                &[item, Value::number(index as f64)],
            )?;
        }
        result.set(machine, index, item)?;
    }
    Ok(result.value())
}

fn of<'p>(machine: &mut Machine<'p>, this: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let result = instantiate(machine, this, &[Value::number(arguments.len() as f64)])?;
    set_all(machine, result, arguments)
}

/// Assigns the leading elements of a typed array, and returns it.
pub(super) fn set_all<'p>(
    machine: &mut Machine<'p>,
    array: Elements,
    items: &[Value<'p>],
) -> Completion<'p> {
    for (index, item) in (0..).zip(items) {
        array.set(machine, index, *item)?;
    }
    Ok(array.value())
}

/// Implements the `buffer` accessor of a view.
pub(super) fn buffer_of<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    class: Class,
) -> Completion<'p> {
    let view = machine.require_class(this, class, "buffer")?;
    Ok(machine
        .node(view)
        .slot(0)
        .as_node()
        .map_or(Value::Undefined, Value::Node))
}

/// Implements an accessor that returns 0 if the array is out of bounds.
fn measure<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    name: &str,
    size: fn(Bounds) -> usize,
) -> Completion<'p> {
    let array = machine.require_class(this, Class::TypedArray, name)?;
    Ok(Value::number(machine.bounds(array).map_or(0, size) as f64))
}

fn tag<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    Ok(machine
        .node_of(this, Class::TypedArray)
        .map_or(Value::Undefined, |array| {
            let [constructor, _] = intrinsics(Element::of(machine.node(array)));
            machine.text(constructor.name())
        }))
}

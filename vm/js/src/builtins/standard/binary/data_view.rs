//! `DataView`.

use super::{buffer, typed};
use crate::builtins::standard::array::iterator::require_bounds;
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Bounds, Class, Element, HeapNode, Intrinsic};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "DataView" / 1 => buffer::without_new;
        "new DataView" / 1 => construct;
        "get DataView.prototype.buffer" / 0 => |machine, this, _| typed::buffer_of(machine, this, Class::DataView);
        "get DataView.prototype.byteLength" / 0 => |machine, this, _| measure(machine, this, "byteLength", |bounds| bounds.length);
        "get DataView.prototype.byteOffset" / 0 => |machine, this, _| measure(machine, this, "byteOffset", |bounds| bounds.offset);
        "DataView.prototype.getInt8" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Int8);
        "DataView.prototype.setInt8" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Int8);
        "DataView.prototype.getUint8" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Uint8);
        "DataView.prototype.setUint8" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Uint8);
        "DataView.prototype.getInt16" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Int16);
        "DataView.prototype.setInt16" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Int16);
        "DataView.prototype.getUint16" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Uint16);
        "DataView.prototype.setUint16" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Uint16);
        "DataView.prototype.getInt32" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Int32);
        "DataView.prototype.setInt32" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Int32);
        "DataView.prototype.getUint32" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Uint32);
        "DataView.prototype.setUint32" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Uint32);
        "DataView.prototype.getFloat32" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Float32);
        "DataView.prototype.setFloat32" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Float32);
        "DataView.prototype.getFloat64" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::Float64);
        "DataView.prototype.setFloat64" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::Float64);
        "DataView.prototype.getBigInt64" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::BigInt64);
        "DataView.prototype.setBigInt64" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::BigInt64);
        "DataView.prototype.getBigUint64" / 1 => |machine, this, arguments| get(machine, this, arguments, Element::BigUint64);
        "DataView.prototype.setBigUint64" / 2 => |machine, this, arguments| set(machine, this, arguments, Element::BigUint64);
    },
    constants: &[],
};

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = argument(arguments, 0);
    let Some(buffer) = machine.node_of(source, Class::ArrayBuffer) else {
        return Err(machine.type_error(format!(
            "a DataView needs an ArrayBuffer, got {}",
            machine.describe(source)
        )));
    };
    let offset = machine.to_index(argument(arguments, 1))?;
    let available = buffer::attached_length(machine, buffer)?;
    check_end(machine, offset, available)?;
    let wanted = buffer::optional_index(machine, argument(arguments, 2))?;
    let end = offset + wanted.unwrap_or(0);
    check_end(machine, end, available)?;
    let prototype = machine.prototype_for(new_target, Intrinsic::DataViewPrototype)?;
    // Reading the prototype may have run a getter that has detached or resized the buffer.
    let available = buffer::attached_length(machine, buffer)?;
    check_end(machine, end, available)?;
    let length = wanted.or(buffer::maximum(machine, buffer)
        .is_none()
        .then_some(available - offset));
    let node = HeapNode::new(Class::DataView, Some(prototype));
    machine
        .allocate(node.with_slots(typed::view_slots(buffer, offset, length)))
        .map(Value::Node)
}

fn check_end(machine: &mut Machine<'_>, end: u64, available: u64) -> Result<(), Trap> {
    if end <= available {
        Ok(())
    } else {
        Err(machine.range_error(format!(
            "the range ends at byte {end}, but only {available} are available"
        )))
    }
}

fn measure<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    name: &str,
    size: fn(Bounds) -> usize,
) -> Completion<'p> {
    let view = machine.require_class(this, Class::DataView, name)?;
    Ok(Value::number(size(require_bounds(machine, view)?) as f64))
}

/// Returns the buffer and the byte offset of an element, or throws if it is outside the view.
fn locate(
    machine: &mut Machine<'_>,
    view: HeapId,
    index: u64,
    element: Element,
) -> Result<(HeapId, usize), Trap> {
    let bounds = require_bounds(machine, view)?;
    check_end(machine, index + element.size() as u64, bounds.length as u64)?;
    Ok((bounds.buffer, bounds.offset + index as usize))
}

/// Converts the bits of an element between little-endian order and the order that an argument selects.
fn reorder(element: Element, bits: u64, is_little_endian: &Value<'_>) -> u64 {
    if is_truthy(is_little_endian) {
        bits
    } else {
        bits.swap_bytes() >> (64 - 8 * element.size())
    }
}

fn get<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
    element: Element,
) -> Completion<'p> {
    let view = machine.require_class(this, Class::DataView, "DataView.prototype.get…")?;
    let index = machine.to_index(argument(arguments, 0))?;
    let (buffer, offset) = locate(machine, view, index, element)?;
    let bits = element.read(machine.node(buffer), offset).unwrap_or(0);
    Ok(machine.load(&element.decode(reorder(element, bits, argument(arguments, 1)))))
}

fn set<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
    element: Element,
) -> Completion<'p> {
    let view = machine.require_class(this, Class::DataView, "DataView.prototype.set…")?;
    let index = machine.to_index(argument(arguments, 0))?;
    let bits = machine.to_element(element, argument(arguments, 1))?;
    let (buffer, offset) = locate(machine, view, index, element)?;
    element.write(
        machine.node_mut(buffer),
        offset,
        reorder(element, bits, argument(arguments, 2)),
    );
    Ok(Value::Undefined)
}

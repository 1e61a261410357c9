//! `ArrayBuffer`, and metered access to its bytes.

use std::ops::Range;

use crate::builtins::support::{argument, natives, relative_index};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, HeapNode, Intrinsic, Payload};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "ArrayBuffer" / 1 => without_new;
        "new ArrayBuffer" / 1 => construct;
        "ArrayBuffer.isView" / 1 => is_view;
        "get ArrayBuffer[@@species]" / 0 => |_, this, _| Ok(*this);
        "get ArrayBuffer.prototype.byteLength" / 0 => byte_length;
        "get ArrayBuffer.prototype.maxByteLength" / 0 => max_byte_length;
        "get ArrayBuffer.prototype.resizable" / 0 => resizable;
        "get ArrayBuffer.prototype.detached" / 0 => detached;
        "ArrayBuffer.prototype.resize" / 1 => resize;
        "ArrayBuffer.prototype.slice" / 2 => slice;
        "ArrayBuffer.prototype.transfer" / 0 => |machine, this, arguments| transfer(machine, this, arguments, true);
        "ArrayBuffer.prototype.transferToFixedLength" / 0 => |machine, this, arguments| transfer(machine, this, arguments, false);
    },
    constants: &[],
};

/// The largest length of a buffer. The turn's memory limit is normally far lower.
const LENGTH_MAX: u64 = 1 << 32;
/// The number of bytes that one instruction writes one by one, and that it copies as a block.
const BYTES_PER_INSTRUCTION: usize = 4;
const COPIED_BYTES_PER_INSTRUCTION: usize = 64;

/// Implements a call of a constructor without `new`.
pub(super) fn without_new<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    Err(machine.type_error("this constructor cannot be called without `new`"))
}

/// Returns the node of a buffer. It is resizable if it has a maximum length.
pub(super) fn node(prototype: HeapId, bytes: Vec<u8>, maximum: Option<u64>) -> HeapNode {
    let slots: Vec<_> = maximum
        .map(|maximum| (maximum as f64).into())
        .into_iter()
        .collect();
    HeapNode::new(Class::ArrayBuffer, Some(prototype))
        .with_slots(slots)
        .with_payload(Payload::Bytes(Box::new(bytes.into())))
}

/// `AllocateArrayBuffer`. Checks and charges the length before it allocates.
pub(super) fn allocate(
    machine: &mut Machine<'_>,
    prototype: HeapId,
    length: u64,
    maximum: Option<u64>,
) -> Result<HeapId, Trap> {
    if maximum.unwrap_or(length) > LENGTH_MAX {
        return Err(machine.range_error("the buffer would be larger than 4 GiB"));
    }
    machine.charge(length as usize)?;
    machine.spend(length / 256)?;
    machine.allocate(node(prototype, vec![0; length as usize], maximum))
}

/// Returns the length of a buffer, which is 0 if it is detached.
pub(super) fn length(machine: &Machine<'_>, buffer: HeapId) -> usize {
    machine.node(buffer).bytes().map_or(0, |bytes| bytes.len())
}

/// Returns the length of a buffer, or throws a `TypeError` if it is detached.
pub(super) fn attached_length(machine: &mut Machine<'_>, buffer: HeapId) -> Result<u64, Trap> {
    let length = machine.node(buffer).bytes().map(|bytes| bytes.len() as u64);
    length.ok_or_else(|| {
        machine.type_error("the buffer is detached; use the one that `transfer` has returned")
    })
}

/// Returns the maximum length of a resizable buffer.
pub(super) fn maximum(machine: &Machine<'_>, buffer: HeapId) -> Option<u64> {
    machine
        .node(buffer)
        .slot(0)
        .as_number()
        .map(|maximum| (maximum as u64).min(LENGTH_MAX))
}

fn pay_for_copy(machine: &mut Machine<'_>, bytes: usize) -> Result<(), Trap> {
    let rate = if machine.semantics.copies_bytes_in_blocks() {
        COPIED_BYTES_PER_INSTRUCTION
    } else {
        BYTES_PER_INSTRUCTION
    };
    machine.spend((bytes / rate) as u64)
}

/// Copies the part of a range that is within a buffer. The caller charges for the copy if it keeps it.
pub(super) fn read(
    machine: &mut Machine<'_>,
    buffer: HeapId,
    range: Range<usize>,
) -> Result<Vec<u8>, Trap> {
    pay_for_copy(machine, range.len())?;
    let bytes = machine.node(buffer).bytes();
    Ok(bytes.map_or_else(Vec::new, |bytes| bytes.to_vec(range)))
}

/// Overwrites the part of a range that is within a buffer.
pub(super) fn write(
    machine: &mut Machine<'_>,
    buffer: HeapId,
    range: Range<usize>,
    source: &[u8],
) -> Result<(), Trap> {
    pay_for_copy(machine, range.len())?;
    if let Some(bytes) = machine.node_mut(buffer).bytes_mut() {
        bytes.overwrite(range.start, &source[..range.len().min(source.len())]);
    }
    Ok(())
}

/// Like `write`, for bytes that are computed one by one.
pub(super) fn write_each(
    machine: &mut Machine<'_>,
    buffer: HeapId,
    range: Range<usize>,
    source: impl IntoIterator<Item = u8>,
) -> Result<(), Trap> {
    machine.spend((range.len() / BYTES_PER_INSTRUCTION) as u64)?;
    if let Some(bytes) = machine.node_mut(buffer).bytes_mut() {
        let computed: Vec<u8> = source.into_iter().take(range.len()).collect();
        bytes.overwrite(range.start, &computed);
    }
    Ok(())
}

/// Copies a range of one buffer to an offset of another, or of the same one.
pub(super) fn copy(
    machine: &mut Machine<'_>,
    source: HeapId,
    range: Range<usize>,
    target: HeapId,
    offset: usize,
) -> Result<(), Trap> {
    let bytes = read(machine, source, range)?;
    write(machine, target, offset..offset + bytes.len(), &bytes)
}

/// Converts an optional length argument.
pub(super) fn optional_index<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
) -> Result<Option<u64>, Trap> {
    (!value.is_undefined())
        .then(|| machine.to_index(value))
        .transpose()
}

fn check_maximum(machine: &mut Machine<'_>, length: u64, maximum: Option<u64>) -> Result<(), Trap> {
    match maximum.filter(|maximum| length > *maximum) {
        Some(maximum) => Err(machine.range_error(format!(
            "the length {length} exceeds the buffer's `maxByteLength` of {maximum}"
        ))),
        None => Ok(()),
    }
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let length = machine.to_index(argument(arguments, 0))?;
    let maximum = match argument(arguments, 1).as_node() {
        Some(options) => machine.get(options, "maxByteLength")?,
        None => Value::Undefined,
    };
    let maximum = optional_index(machine, &maximum)?;
    check_maximum(machine, length, maximum)?;
    let prototype = machine.prototype_for(new_target, Intrinsic::ArrayBufferPrototype)?;
    allocate(machine, prototype, length, maximum).map(Value::Node)
}

fn is_view<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let class = argument(arguments, 0)
        .as_node()
        .map(|id| machine.node(id).class);
    Ok(Value::boolean(matches!(
        class,
        Some(Class::TypedArray | Class::DataView)
    )))
}

fn byte_length<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "byteLength")?;
    Ok(Value::number(length(machine, buffer) as f64))
}

fn max_byte_length<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "maxByteLength")?;
    let length = machine.node(buffer).bytes().map_or(0, |bytes| {
        maximum(machine, buffer).unwrap_or(bytes.len() as u64)
    });
    Ok(Value::number(length as f64))
}

fn resizable<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "resizable")?;
    Ok(Value::boolean(maximum(machine, buffer).is_some()))
}

fn detached<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "detached")?;
    Ok(Value::boolean(machine.node(buffer).bytes().is_none()))
}

fn resize<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "resize")?;
    let maximum = maximum(machine, buffer);
    if maximum.is_none() {
        return Err(machine
            .type_error("the buffer is not resizable; create it with the option `maxByteLength`"));
    }
    let length = machine.to_index(argument(arguments, 0))?;
    let added = length.saturating_sub(attached_length(machine, buffer)?) as usize;
    check_maximum(machine, length, maximum)?;
    machine.charge(added)?;
    machine.spend((added / BYTES_PER_INSTRUCTION) as u64)?;
    if let Some(bytes) = machine.node_mut(buffer).bytes_mut() {
        bytes.truncate(length as usize);
        (0..added).for_each(|_| bytes.push(0));
    }
    Ok(Value::Undefined)
}

fn slice<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "slice")?;
    let length = attached_length(machine, buffer)? as usize;
    let start = relative_index(machine, argument(arguments, 0), length, 0)?;
    let range = start..relative_index(machine, argument(arguments, 1), length, length)?;
    let species = machine.species(buffer, Intrinsic::ArrayBuffer)?;
    let result = machine.construct(&species, &[Value::number(range.len() as f64)])?;
    let is_other_buffer = machine.node(result).class == Class::ArrayBuffer && result != buffer;
    if !is_other_buffer || attached_length(machine, result)? < range.len() as u64 {
        return Err(machine.type_error(
            "`Symbol.species` must create a new ArrayBuffer of at least the requested length",
        ));
    }
    attached_length(machine, buffer)?;
    copy(machine, buffer, range, result, 0)?;
    Ok(Value::Node(result))
}

/// `ArrayBufferCopyAndDetach`
fn transfer<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
    stays_resizable: bool,
) -> Completion<'p> {
    let buffer = machine.require_class(this, Class::ArrayBuffer, "transfer")?;
    let wanted = optional_index(machine, argument(arguments, 0))?;
    let current = attached_length(machine, buffer)?;
    let (length, maximum) = (
        wanted.unwrap_or(current),
        maximum(machine, buffer).filter(|_| stays_resizable),
    );
    check_maximum(machine, length, maximum)?;
    let result = allocate(
        machine,
        Intrinsic::ArrayBufferPrototype.id(),
        length,
        maximum,
    )?;
    copy(machine, buffer, 0..length.min(current) as usize, result, 0)?;
    machine.node_mut(buffer).payload = Payload::None;
    Ok(Value::Node(result))
}

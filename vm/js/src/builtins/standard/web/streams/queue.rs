//! The chunks that wait in a stream, with their sizes.

use super::objects::{Fields, stream};
use crate::data::ErrorKind;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::Slot;
use crate::machine::Machine;

/// The slots of one entry: a chunk, its size, and the promise of its write if a script can observe that.
const CHUNK: usize = 0;
const SIZE: usize = 1;
const PROMISE: usize = 2;
const ENTRY_SLOTS: usize = 3;

/// The number of slots up to which moving all of them is cheaper than preparing a record for changes at its front.
const MOVED_SLOTS_MAX: usize = 12;

/// Returns the size that the stream can take before it reaches its high water mark.
pub(super) fn room(machine: &Machine<'_>, id: HeapId) -> f64 {
    machine.number(id, stream::HIGH_WATER_MARK) - machine.number(id, stream::QUEUED_SIZE)
}

pub(super) fn is_empty(machine: &Machine<'_>, id: HeapId) -> bool {
    let record = machine.link(id, stream::QUEUE);
    record.is_none_or(|record| machine.node(record).slots.is_empty())
}

/// Calls the stream's `size` function.
pub(super) fn measure<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    chunk: Value<'p>,
) -> Result<f64, Trap> {
    match machine.field(id, stream::SIZE) {
        Value::Undefined => Ok(1.0),
        function => {
            let size = machine.call(&function, &[chunk])?;
            machine.to_number(&size)
        }
    }
}

/// Returns the error for a size that cannot be added to the queue.
pub(super) fn size_error<'p>(machine: &mut Machine<'p>, size: f64) -> Option<Value<'p>> {
    let message = "the size of a chunk must be a finite number, and not negative";
    let is_valid = size.is_finite() && size >= 0.0;
    (!is_valid).then(|| Value::Node(machine.new_error(ErrorKind::RangeError, message)))
}

pub(super) fn push<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    chunk: Value<'p>,
    size: f64,
    promise: Option<HeapId>,
) -> Result<(), Trap> {
    let Some(record) = machine.link(id, stream::QUEUE) else {
        return Ok(());
    };
    machine.charge(16 * ENTRY_SLOTS)?;
    let slots = &mut machine.node_mut(record).slots;
    slots.push(chunk.into());
    slots.push(size.into());
    slots.push(promise.into());
    let total = machine.number(id, stream::QUEUED_SIZE) + size;
    machine.set_field(id, stream::QUEUED_SIZE, total);
    Ok(())
}

pub(super) fn first_chunk<'p>(machine: &Machine<'p>, id: HeapId) -> Value<'p> {
    let record = machine.link(id, stream::QUEUE);
    record.map_or(Value::Undefined, |record| machine.field(record, CHUNK))
}

/// Removes the first entry, and returns the promise of its write.
pub(super) fn remove_first(machine: &mut Machine<'_>, id: HeapId) -> Result<Option<HeapId>, Trap> {
    let Some(record) = machine.link(id, stream::QUEUE) else {
        return Ok(None);
    };
    let promise = machine.link(record, PROMISE);
    // Rounding errors can make the difference negative.
    let total = (machine.number(id, stream::QUEUED_SIZE) - machine.number(record, SIZE)).max(0.0);
    machine.set_field(id, stream::QUEUED_SIZE, total);
    remove_front(machine, record, ENTRY_SLOTS).map(|()| promise)
}

/// Removes the first slots of a record, in amortized constant time.
pub(super) fn remove_front(
    machine: &mut Machine<'_>,
    record: HeapId,
    count: usize,
) -> Result<(), Trap> {
    let length = machine.node(record).slots.len();
    if length <= MOVED_SLOTS_MAX {
        let slots = machine.node_mut(record).slots.flat_mut();
        slots.drain(..count.min(length));
        return Ok(());
    }
    if machine.state.note_queue(record) {
        machine.spend(length as u64 / 2)?;
    }
    let slots = &mut machine.node_mut(record).slots;
    (0..count).for_each(|_| slots.remove_first());
    Ok(())
}

/// Removes all entries, and returns the promises of their writes.
pub(super) fn clear(machine: &mut Machine<'_>, id: HeapId) -> Result<Vec<HeapId>, Trap> {
    machine.set_field(id, stream::QUEUED_SIZE, 0.0);
    let Some(record) = machine.link(id, stream::QUEUE) else {
        return Ok(Vec::new());
    };
    machine.spend(machine.node(record).slots.len() as u64)?;
    let slots = machine.node(record).slots.iter();
    let promises = slots
        .skip(PROMISE)
        .step_by(ENTRY_SLOTS)
        .filter_map(Slot::as_node)
        .collect();
    machine.node_mut(record).slots.truncate(0);
    Ok(promises)
}

/// Returns the promise of the last write in the queue, and creates it if it has none.
pub(super) fn last_promise(machine: &mut Machine<'_>, id: HeapId) -> Result<Option<HeapId>, Trap> {
    let Some(record) = machine.link(id, stream::QUEUE) else {
        return Ok(None);
    };
    let Some(entry) = machine.node(record).slots.len().checked_sub(ENTRY_SLOTS) else {
        return Ok(None);
    };
    if machine.link(record, entry + PROMISE).is_none() {
        let promise = machine.new_promise()?;
        machine.set_field(record, entry + PROMISE, promise);
    }
    Ok(machine.link(record, entry + PROMISE))
}

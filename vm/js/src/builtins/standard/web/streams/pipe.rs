//! Moves chunks from a reader to a writer, while the destination has room. The runtime propagates ends and errors.
//!
//! The pipe always runs in the scope that has started it, so the step to which the requests of a sink or a transformer
//! belong does not depend on whether a chunk was already waiting.

use super::callbacks::Callback;
use super::objects::{self, Fields, Kind, lock};
use super::readable::reader;
use super::writable::{self, writer};
use super::{OPERATION_INSTRUCTIONS, queue};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, HeapNode, Slot};
use crate::machine::Machine;
use crate::machine::standard::Completion;

const READER: usize = 0;
const WRITER: usize = 1;
const SCOPE: usize = 2;
/// The chunk that has been read but not written, or [`Slot::Empty`].
const CHUNK: usize = 3;
/// Whether the source has a request of this pipe.
const IS_READING: usize = 4;
/// Whether [`pump`] is making that request, and will write its chunk without another job.
const IS_PUMPING: usize = 5;
const HAS_WRITTEN: usize = 6;
const IS_STOPPED: usize = 7;
const ON_WAKE: usize = 8;
const SLOTS: usize = 9;

pub(super) fn start<'p>(
    machine: &mut Machine<'p>,
    reader: HeapId,
    writer: Value<'p>,
) -> Completion<'p> {
    let writer = objects::require(machine, &writer, Kind::Writer)?;
    let id = machine.allocate(HeapNode::new(Class::Object, None))?;
    objects::brand(machine, id, Kind::Pipe, SLOTS)?;
    machine.set_field(id, READER, reader);
    machine.set_field(id, WRITER, writer);
    machine.set_field(id, SCOPE, machine.state.scope);
    machine.set_field(id, CHUNK, Slot::Empty);
    machine.set_field(writer, writer::PIPE, id);
    schedule(machine, id).map(|()| Value::Node(id))
}

/// Queues a job that runs [`pump`].
pub(super) fn schedule(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    let on_wake = Callback {
        owner: id,
        slot: ON_WAKE,
        native: "#streams.pump",
    };
    machine.in_scope(machine.link(id, SCOPE), |machine| on_wake.schedule(machine))
}

/// Takes the chunk that the pipe has requested. The standard forbids writing it within the source's `enqueue`.
pub(super) fn receive<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    chunk: Value<'p>,
) -> Result<(), Trap> {
    machine.set_field(id, CHUNK, chunk);
    machine.set_field(id, IS_READING, false);
    if machine.flag(id, IS_PUMPING) {
        return Ok(());
    }
    schedule(machine, id)
}

fn destination(machine: &Machine<'_>, id: HeapId) -> Option<HeapId> {
    machine.link(machine.link(id, WRITER)?, lock::STREAM)
}

fn has_chunk(machine: &Machine<'_>, id: HeapId) -> bool {
    !machine.node(id).slot(CHUNK).is_empty()
}

fn should_read(machine: &Machine<'_>, id: HeapId) -> bool {
    let has_room = |stream| {
        writable::accepts_chunks(machine, stream) && !writable::has_backpressure(machine, stream)
    };
    !machine.flag(id, IS_READING)
        && !machine.flag(id, IS_STOPPED)
        && destination(machine, id).is_some_and(has_room)
}

/// Writes the chunk that has arrived, and requests the next one.
pub(super) fn pump(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    write_chunk(machine, id)?;
    let Some(reader) = machine
        .link(id, READER)
        .filter(|_| should_read(machine, id))
    else {
        return Ok(());
    };
    machine.spend(OPERATION_INSTRUCTIONS)?;
    machine.set_field(id, IS_READING, true);
    machine.set_field(id, IS_PUMPING, true);
    reader::read(machine, reader, id)?;
    machine.set_field(id, IS_PUMPING, false);
    // Each further chunk gets a job of its own, because a turn can end only between jobs.
    if write_chunk(machine, id)? && should_read(machine, id) {
        schedule(machine, id)?;
    }
    Ok(())
}

/// Returns whether there was a chunk. If the destination rejects it, the runtime learns the reason from `closed`.
fn write_chunk(machine: &mut Machine<'_>, id: HeapId) -> Result<bool, Trap> {
    let Some(writer) = machine.link(id, WRITER).filter(|_| has_chunk(machine, id)) else {
        return Ok(false);
    };
    machine.spend(OPERATION_INSTRUCTIONS)?;
    let chunk = machine.field(id, CHUNK);
    machine.set_field(id, CHUNK, Slot::Empty);
    machine.set_field(id, HAS_WRITTEN, true);
    writer::write(machine, writer, chunk, None).map(|_| true)
}

/// Ends the reading, and writes a chunk that has been read. Returns the promise of the last write, unless it is done.
pub(super) fn stop<'p>(machine: &mut Machine<'p>, id: HeapId) -> Completion<'p> {
    machine.set_field(id, IS_STOPPED, true);
    machine.in_scope(machine.link(id, SCOPE), |machine| write_chunk(machine, id))?;
    let Some(stream) = destination(machine, id).filter(|_| machine.flag(id, HAS_WRITTEN)) else {
        return Ok(Value::Undefined);
    };
    Ok(queue::last_promise(machine, stream)?.map_or(Value::Undefined, Value::Node))
}

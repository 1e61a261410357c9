//! The writer of a stream.

use super::super::callbacks::{reject_field, settled};
use super::super::connectors::Connectors;
use super::super::objects::{self, Fields, Kind, State, lock, stream};
use super::super::{OPERATION_INSTRUCTIONS, queue};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::Slot;
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// The promise `ready`. Until a script asks for it, a boolean that says whether it has been fulfilled.
const READY: usize = lock::OWN;
/// The pipe that writes through this writer.
pub(in super::super) const PIPE: usize = lock::OWN + 1;

const RELEASED: &str = "the writer has released its lock on the stream";

/// Makes an object the writer of a stream.
pub(in super::super) fn acquire<'p>(
    machine: &mut Machine<'p>,
    writer: HeapId,
    stream: Value<'p>,
) -> Result<(), Trap> {
    let id = objects::require(machine, &stream, Kind::Writable)?;
    if machine.link(id, stream::LOCK).is_some() {
        let error = objects::type_error(machine, "the stream is locked by another writer");
        return Err(machine.throw(error));
    }
    objects::brand(machine, writer, Kind::Writer, PIPE + 1)?;
    machine.set_field(writer, lock::STREAM, id);
    machine.set_field(id, stream::LOCK, writer);
    let is_blocked = super::accepts_chunks(machine, id) && super::has_backpressure(machine, id);
    machine.set_field(writer, READY, !is_blocked);
    let state = machine.state_of(id);
    let error = machine.field(id, stream::ERROR);
    if matches!(state, State::Erroring | State::Errored) {
        reject_ready(machine, writer, error)?;
    }
    let closed = match state {
        State::Open | State::Erroring => machine.new_promise()?,
        State::Closed => settled(machine, Ok(Value::Undefined))?,
        State::Errored => return reject_field(machine, writer, lock::CLOSED, error),
    };
    machine.set_field(writer, lock::CLOSED, closed);
    Ok(())
}

pub(in super::super) fn release(machine: &mut Machine<'_>, writer: HeapId) -> Result<(), Trap> {
    let Some(id) = machine.link(writer, lock::STREAM) else {
        return Ok(());
    };
    let error = objects::type_error(machine, RELEASED);
    reject_ready(machine, writer, error)?;
    reject_field(machine, writer, lock::CLOSED, error)?;
    machine.set_field(id, stream::LOCK, Slot::Undefined);
    machine.set_field(writer, lock::STREAM, Slot::Undefined);
    Ok(())
}

/// Returns whether the promise `closed` is pending.
pub(in super::super) fn awaits_end(machine: &Machine<'_>, writer: HeapId) -> bool {
    let closed = machine.link(writer, lock::CLOSED);
    closed.is_some_and(|promise| machine.outcome(promise).is_none())
}

/// Returns the promise `ready`.
pub(in super::super) fn ready<'p>(machine: &mut Machine<'p>, writer: HeapId) -> Completion<'p> {
    if machine.link(writer, READY).is_none() {
        let promise = if machine.flag(writer, READY) {
            settled(machine, Ok(Value::Undefined))?
        } else {
            machine.new_promise()?
        };
        machine.set_field(writer, READY, promise);
    }
    Ok(machine.field(writer, READY))
}

/// Fulfils `ready`, or replaces it with a pending promise.
pub(in super::super) fn set_ready(
    machine: &mut Machine<'_>,
    writer: HeapId,
    is_ready: bool,
) -> Result<(), Trap> {
    match machine.link(writer, READY) {
        Some(promise) if is_ready => machine.settle(promise, Ok(Value::Undefined))?,
        _ => machine.set_field(writer, READY, is_ready),
    }
    match machine.link(writer, PIPE) {
        Some(pipe) if is_ready => machine.wake_pipe(pipe),
        _ => Ok(()),
    }
}

pub(in super::super) fn reject_ready<'p>(
    machine: &mut Machine<'p>,
    writer: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    reject_field(machine, writer, READY, error)
}

/// `WritableStreamDefaultWriter.prototype.write`
pub(in super::super) fn write_as_promise<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    chunk: Value<'p>,
) -> Completion<'p> {
    machine.spend(OPERATION_INSTRUCTIONS)?;
    let promise = machine.new_promise()?;
    let writer = objects::require(machine, receiver, Kind::Writer);
    let rejection = match machine.caught(writer)? {
        Ok(writer) => write(machine, writer, chunk, Some(promise))?,
        Err(error) => Some(error),
    };
    if let Some(error) = rejection {
        machine.settle(promise, Err(error))?;
    }
    Ok(Value::Node(promise))
}

/// `WritableStreamDefaultWriterWrite`. Returns the reason if the stream does not accept the chunk.
pub(in super::super) fn write<'p>(
    machine: &mut Machine<'p>,
    writer: HeapId,
    chunk: Value<'p>,
    promise: Option<HeapId>,
) -> Result<Option<Value<'p>>, Trap> {
    let Some(id) = machine.link(writer, lock::STREAM) else {
        return Ok(Some(objects::type_error(machine, RELEASED)));
    };
    let size = queue::measure(machine, id, chunk);
    let size = match machine.caught(size)? {
        Ok(size) => size,
        Err(error) => super::fail(machine, id, error).map(|()| 1.0)?,
    };
    // The function `size` may have released the lock.
    if machine.link(writer, lock::STREAM).is_none() {
        return Ok(Some(objects::type_error(machine, RELEASED)));
    }
    let is_closing = super::is_closing(machine, id);
    Ok(match machine.state_of(id) {
        State::Open if !is_closing => {
            super::enqueue(machine, id, chunk, size, promise).map(|()| None)?
        }
        State::Erroring if !is_closing => Some(machine.field(id, stream::ERROR)),
        State::Errored => Some(machine.field(id, stream::ERROR)),
        _ => Some(objects::type_error(
            machine,
            "the stream is closing or closed",
        )),
    })
}

//! The reader of a stream, and its pending requests.
//!
//! A request is the promise of a `read`, a pipe, or an object of the runtime with the methods `chunk`, `close` and `error`.

use super::super::callbacks::{reject_field, settled};
use super::super::connectors::Connectors;
use super::super::objects::{self, Fields, Kind, State, lock, stream};
use super::super::{OPERATION_INSTRUCTIONS, queue};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, HeapNode, Slot};
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// The record of the pending requests, oldest first.
const REQUESTS: usize = lock::OWN;

const RELEASED: &str = "the reader has released its lock on the stream";

/// Makes an object the reader of a stream.
pub(in super::super) fn acquire<'p>(
    machine: &mut Machine<'p>,
    reader: HeapId,
    stream: Value<'p>,
    kind: Kind,
) -> Result<(), Trap> {
    let id = objects::require(machine, &stream, Kind::Readable)?;
    let problem = if machine.link(id, stream::LOCK).is_some() {
        Some("the stream is locked by another reader")
    } else if kind == Kind::ByobReader && !super::is_byte_stream(machine, id) {
        Some("only a byte stream can have a BYOB reader")
    } else {
        None
    };
    if let Some(problem) = problem {
        let error = objects::type_error(machine, problem);
        return Err(machine.throw(error));
    }
    objects::brand(machine, reader, kind, REQUESTS + 1)?;
    let requests = machine.allocate(HeapNode::internal(Class::Record, []))?;
    machine.set_field(reader, REQUESTS, requests);
    machine.set_field(reader, lock::STREAM, id);
    machine.set_field(id, stream::LOCK, reader);
    let closed = match machine.state_of(id) {
        State::Open => machine.new_promise()?,
        State::Closed => settled(machine, Ok(Value::Undefined))?,
        _ => {
            return reject_field(
                machine,
                reader,
                lock::CLOSED,
                machine.field(id, stream::ERROR),
            );
        }
    };
    machine.set_field(reader, lock::CLOSED, closed);
    Ok(())
}

pub(in super::super) fn release(machine: &mut Machine<'_>, reader: HeapId) -> Result<(), Trap> {
    let Some(id) = machine.link(reader, lock::STREAM) else {
        return Ok(());
    };
    let error = objects::type_error(machine, RELEASED);
    reject_field(machine, reader, lock::CLOSED, error)?;
    if super::is_byte_stream(machine, id) {
        machine.invoke(&machine.field(id, stream::HOOKS), "release", &[])?;
    }
    machine.set_field(id, stream::LOCK, Slot::Undefined);
    machine.set_field(reader, lock::STREAM, Slot::Undefined);
    end_requests(machine, reader, Some(error))
}

/// `ReadableStreamDefaultReader.prototype.read`
pub(in super::super) fn read_as_promise<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
) -> Completion<'p> {
    machine.spend(OPERATION_INSTRUCTIONS)?;
    let promise = machine.new_promise()?;
    let reader = objects::require(machine, receiver, Kind::Reader);
    match machine.caught(reader)? {
        Ok(reader) => read(machine, reader, promise)?,
        Err(error) => machine.settle(promise, Err(error))?,
    }
    Ok(Value::Node(promise))
}

/// `ReadableStreamDefaultReaderRead`
pub(in super::super) fn read(
    machine: &mut Machine<'_>,
    reader: HeapId,
    request: HeapId,
) -> Result<(), Trap> {
    let Some(id) = machine.link(reader, lock::STREAM) else {
        let error = objects::type_error(machine, RELEASED);
        return end_request(machine, request, Some(error));
    };
    machine.set_field(id, super::IS_DISTURBED, true);
    match machine.state_of(id) {
        State::Open if super::is_byte_stream(machine, id) => {
            let hooks = machine.field(id, stream::HOOKS);
            machine
                .invoke(&hooks, "serve", &[Value::Node(request)])
                .map(drop)
        }
        State::Open => super::serve(machine, id, request),
        State::Closed => end_request(machine, request, None),
        _ => end_request(machine, request, Some(machine.field(id, stream::ERROR))),
    }
}

fn requests_of(machine: &Machine<'_>, stream: HeapId) -> Option<HeapId> {
    machine.link(machine.link(stream, stream::LOCK)?, REQUESTS)
}

pub(in super::super) fn request_count(machine: &Machine<'_>, stream: HeapId) -> usize {
    requests_of(machine, stream).map_or(0, |record| machine.node(record).slots.len())
}

pub(in super::super) fn add_request<'p>(
    machine: &mut Machine<'p>,
    stream: HeapId,
    request: Value<'p>,
) -> Result<(), Trap> {
    match requests_of(machine, stream) {
        Some(record) => machine.append(record, request),
        None => Ok(()),
    }
}

/// Removes the oldest request of a stream's reader.
pub(in super::super) fn take_request(
    machine: &mut Machine<'_>,
    stream: HeapId,
) -> Result<Option<HeapId>, Trap> {
    let Some(record) = requests_of(machine, stream) else {
        return Ok(None);
    };
    let request = machine.link(record, 0);
    if request.is_some() {
        queue::remove_front(machine, record, 1)?;
    }
    Ok(request)
}

/// Answers a request with a chunk.
pub(in super::super) fn deliver<'p>(
    machine: &mut Machine<'p>,
    request: HeapId,
    chunk: Value<'p>,
) -> Result<(), Trap> {
    if machine.is_kind(request, Kind::Pipe) {
        machine.deliver_to_pipe(request, chunk)
    } else if machine.node(request).class == Class::Promise {
        let result = machine.iterator_result(chunk, false)?;
        machine.resolve_promise(request, result)
    } else {
        machine
            .invoke(&Value::Node(request), "chunk", &[chunk])
            .map(drop)
    }
}

/// Answers all requests of a reader with an error, or with the end of the stream.
pub(in super::super) fn end_requests<'p>(
    machine: &mut Machine<'p>,
    reader: HeapId,
    error: Option<Value<'p>>,
) -> Result<(), Trap> {
    let Some(record) = machine.link(reader, REQUESTS) else {
        return Ok(());
    };
    let requests = machine.fields(record, 0)?;
    machine.node_mut(record).slots.truncate(0);
    for request in requests.iter().filter_map(Value::as_node) {
        machine.spend(OPERATION_INSTRUCTIONS)?;
        end_request(machine, request, error)?;
    }
    Ok(())
}

fn end_request<'p>(
    machine: &mut Machine<'p>,
    request: HeapId,
    error: Option<Value<'p>>,
) -> Result<(), Trap> {
    // A pipe learns of the end through its reader's promise `closed`.
    if machine.is_kind(request, Kind::Pipe) {
        return Ok(());
    }
    let is_promise = machine.node(request).class == Class::Promise;
    match error {
        Some(error) if is_promise => machine.settle(request, Err(error)),
        Some(error) => machine
            .invoke(&Value::Node(request), "error", &[error])
            .map(drop),
        None if is_promise => {
            let result = machine.iterator_result(Value::Undefined, true)?;
            machine.resolve_promise(request, result)
        }
        None => machine
            .invoke(&Value::Node(request), "close", &[])
            .map(drop),
    }
}

//! A readable stream and its default controller. The hooks of a byte stream implement its controller instead.

pub(super) mod reader;

use super::callbacks::{Callback, await_result, call_hook, reject_field, settle_field, settled};
use super::connectors::Connectors;
use super::objects::{self, Fields, Kind, State, lock, stream};
use super::queue;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::standard::{Capability, Completion};

pub(super) const IS_DISTURBED: usize = stream::OWN;
/// Whether the stream closes once its queue is empty.
const IS_CLOSE_REQUESTED: usize = stream::OWN + 1;
/// Whether another pull follows the current one.
const PULLS_AGAIN: usize = stream::OWN + 2;
const SLOTS: usize = stream::OWN + 3;

pub(super) fn init<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    settings: Value<'p>,
) -> Result<(), Trap> {
    objects::brand(machine, id, Kind::Readable, SLOTS)?;
    objects::init_stream(machine, id, settings, Kind::ReadableController)
}

pub(super) fn init_bytes<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    hooks: Value<'p>,
) -> Result<(), Trap> {
    objects::brand(machine, id, Kind::Readable, SLOTS)?;
    machine.set_field(id, stream::HOOKS, hooks);
    Ok(())
}

pub(super) fn is_byte_stream(machine: &Machine<'_>, id: HeapId) -> bool {
    machine.link(id, stream::QUEUE).is_none()
}

pub(super) fn start(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_field(id, stream::IS_STARTED, true);
    pull_if_needed(machine, id)
}

pub(super) fn can_enqueue(machine: &Machine<'_>, id: HeapId) -> bool {
    machine.state_of(id) == State::Open && !machine.flag(id, IS_CLOSE_REQUESTED)
}

/// `ReadableStreamDefaultControllerShouldCallPull`
pub(super) fn wants_chunks(machine: &Machine<'_>, id: HeapId) -> bool {
    can_enqueue(machine, id)
        && machine.flag(id, stream::IS_STARTED)
        && (queue::room(machine, id) > 0.0 || reader::request_count(machine, id) > 0)
}

/// Returns the callback for the end of a pull.
pub(super) fn on_pulled(owner: HeapId) -> Callback {
    Callback {
        owner,
        slot: stream::ON_DONE,
        native: "#streams.pulled",
    }
}

/// `ReadableStreamDefaultControllerCallPullIfNeeded`
fn pull_if_needed(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    let algorithm = machine.link(id, stream::ALGORITHM);
    let Some(algorithm) = algorithm.filter(|_| wants_chunks(machine, id)) else {
        return Ok(());
    };
    if machine.flag(id, stream::IS_BUSY) {
        machine.set_field(id, PULLS_AGAIN, true);
        return Ok(());
    }
    machine.set_field(id, stream::IS_BUSY, true);
    if machine.is_kind(algorithm, Kind::Transformer) {
        return machine.pull_transformer(algorithm);
    }
    // A source may read another stream, whose source does the same. A long chain continues in a new job.
    if machine.is_deeply_nested() {
        machine.set_field(id, PULLS_AGAIN, true);
        return on_pulled(id).schedule(machine);
    }
    let source = machine.field(id, stream::UNDERLYING);
    let controller = machine.field(id, stream::CONTROLLER);
    let result = machine.call_with_receiver(&Value::Node(algorithm), &source, &[controller]);
    let on_failed = Callback {
        owner: id,
        slot: stream::ON_FAILED,
        native: "#streams.pullFailed",
    };
    await_result(machine, result, on_pulled(id), on_failed)
}

pub(super) fn finish_pull(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_field(id, stream::IS_BUSY, false);
    if !machine.flag(id, PULLS_AGAIN) {
        return Ok(());
    }
    machine.set_field(id, PULLS_AGAIN, false);
    pull_if_needed(machine, id)
}

/// Answers a request from the queue of an open stream, or lets it wait.
pub(super) fn serve(machine: &mut Machine<'_>, id: HeapId, request: HeapId) -> Result<(), Trap> {
    if queue::is_empty(machine, id) {
        reader::add_request(machine, id, Value::Node(request))?;
        return pull_if_needed(machine, id);
    }
    let chunk = queue::first_chunk(machine, id);
    queue::remove_first(machine, id)?;
    if machine.flag(id, IS_CLOSE_REQUESTED) && queue::is_empty(machine, id) {
        objects::clear_algorithms(machine, id);
        close(machine, id)?;
    } else {
        pull_if_needed(machine, id)?;
    }
    reader::deliver(machine, request, chunk)
}

/// `ReadableStreamDefaultControllerEnqueue`. Returns false if the stream accepts no more chunks.
pub(super) fn enqueue<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    chunk: Value<'p>,
) -> Result<bool, Trap> {
    if !can_enqueue(machine, id) {
        return Ok(false);
    }
    match reader::take_request(machine, id)? {
        Some(request) => reader::deliver(machine, request, chunk)?,
        None => store(machine, id, chunk)?,
    }
    pull_if_needed(machine, id).map(|()| true)
}

fn store<'p>(machine: &mut Machine<'p>, id: HeapId, chunk: Value<'p>) -> Result<(), Trap> {
    let size = queue::measure(machine, id, chunk);
    let error = match machine.caught(size)? {
        Ok(size) => match queue::size_error(machine, size) {
            Some(error) => error,
            None => return queue::push(machine, id, chunk, size, None),
        },
        Err(error) => error,
    };
    fail(machine, id, error)?;
    Err(machine.throw(error))
}

/// `ReadableStreamDefaultControllerClose`. Returns false if the stream has already ended.
pub(super) fn request_close(machine: &mut Machine<'_>, id: HeapId) -> Result<bool, Trap> {
    if !can_enqueue(machine, id) {
        return Ok(false);
    }
    machine.set_field(id, IS_CLOSE_REQUESTED, true);
    if queue::is_empty(machine, id) {
        objects::clear_algorithms(machine, id);
        close(machine, id)?;
    }
    Ok(true)
}

/// `ReadableStreamClose`. The requests of a BYOB reader stay, until the source returns their buffers.
pub(super) fn close(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_state(id, State::Closed);
    let Some(reader) = machine.link(id, stream::LOCK) else {
        return Ok(());
    };
    settle_field(machine, reader, lock::CLOSED, Ok(Value::Undefined))?;
    if machine.is_kind(reader, Kind::Reader) {
        reader::end_requests(machine, reader, None)?;
    }
    Ok(())
}

/// `ReadableStreamDefaultControllerError` and `ReadableStreamError`
pub(super) fn fail<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    if machine.state_of(id) != State::Open {
        return Ok(());
    }
    if !is_byte_stream(machine, id) {
        queue::clear(machine, id)?;
        objects::clear_algorithms(machine, id);
    }
    machine.set_state(id, State::Errored);
    machine.set_field(id, stream::ERROR, error);
    let Some(reader) = machine.link(id, stream::LOCK) else {
        return Ok(());
    };
    reject_field(machine, reader, lock::CLOSED, error)?;
    reader::end_requests(machine, reader, Some(error))
}

/// `ReadableStreamCancel`
pub(super) fn cancel<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    reason: Value<'p>,
) -> Completion<'p> {
    machine.set_field(id, IS_DISTURBED, true);
    let error = machine.field(id, stream::ERROR);
    match machine.state_of(id) {
        State::Open => close(machine, id)?,
        State::Closed => return settled(machine, Ok(Value::Undefined)).map(Value::Node),
        _ => return settled(machine, Err(error)).map(Value::Node),
    }
    if let Some(reader) = machine.link(id, stream::LOCK) {
        reader::end_requests(machine, reader, None)?;
    }
    queue::clear(machine, id)?;
    let cancelled = call_hook(machine, id, "cancel", reason)?;
    if !is_byte_stream(machine, id) {
        objects::clear_algorithms(machine, id);
    }
    let promise = machine.new_promise()?;
    let callbacks = [machine.new_native("#streams.ignore", [])?, Value::Undefined];
    let result = Capability {
        promise,
        functions: None,
    };
    machine.then(cancelled, callbacks, Some(&result))?;
    Ok(Value::Node(promise))
}

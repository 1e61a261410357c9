//! A writable stream and its controller. A chunk stays first in the queue until the sink has written it.

pub(super) mod writer;

use super::callbacks::{
    Callback, await_result, call_hook, reject_field, settle_field, settled, upon,
};
use super::connectors::Connectors;
use super::objects::{self, Fields, Kind, State, lock, stream};
use super::queue;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::Slot;
use crate::machine::Machine;
use crate::machine::standard::Completion;

const HAS_BACKPRESSURE: usize = stream::OWN;
/// The promise of `close`, until it settles.
const CLOSE_REQUEST: usize = stream::OWN + 1;
/// Whether the sink is closing.
const IS_CLOSE_IN_FLIGHT: usize = stream::OWN + 2;
/// The promise of `abort`, until it settles.
const ABORT_REQUEST: usize = stream::OWN + 3;
/// Whether `abort` has caused the error. Only then is the sink aborted.
const IS_ABORTED: usize = stream::OWN + 4;
const SLOTS: usize = stream::OWN + 5;

pub(super) fn init<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    settings: Value<'p>,
) -> Result<(), Trap> {
    objects::brand(machine, id, Kind::Writable, SLOTS)?;
    objects::init_stream(machine, id, settings, Kind::WritableController)?;
    update_backpressure(machine, id)
}

pub(super) fn start(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_field(id, stream::IS_STARTED, true);
    advance(machine, id)
}

pub(super) fn fail_start<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    machine.set_field(id, stream::IS_STARTED, true);
    handle_rejection(machine, id, error)
}

/// `WritableStreamCloseQueuedOrInFlight`
pub(super) fn is_closing(machine: &Machine<'_>, id: HeapId) -> bool {
    machine.link(id, CLOSE_REQUEST).is_some()
}

pub(super) fn accepts_chunks(machine: &Machine<'_>, id: HeapId) -> bool {
    machine.state_of(id) == State::Open && !is_closing(machine, id)
}

pub(super) fn has_backpressure(machine: &Machine<'_>, id: HeapId) -> bool {
    machine.flag(id, HAS_BACKPRESSURE)
}

fn update_backpressure(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    let is_full = queue::room(machine, id) <= 0.0;
    if is_full == has_backpressure(machine, id) || !accepts_chunks(machine, id) {
        return Ok(());
    }
    machine.set_field(id, HAS_BACKPRESSURE, is_full);
    match machine.link(id, stream::LOCK) {
        Some(writer) => writer::set_ready(machine, writer, !is_full),
        None => Ok(()),
    }
}

/// `WritableStreamDefaultControllerWrite`, for a stream that accepts chunks.
pub(super) fn enqueue<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    chunk: Value<'p>,
    size: f64,
    promise: Option<HeapId>,
) -> Result<(), Trap> {
    if let Some(error) = queue::size_error(machine, size) {
        // The chunk is never written, but its promise is rejected in its turn.
        queue::push(machine, id, chunk, 0.0, promise)?;
        return fail(machine, id, error);
    }
    queue::push(machine, id, chunk, size, promise)?;
    update_backpressure(machine, id)?;
    advance(machine, id)
}

fn is_in_flight(machine: &Machine<'_>, id: HeapId) -> bool {
    machine.flag(id, stream::IS_BUSY) || machine.flag(id, IS_CLOSE_IN_FLIGHT)
}

/// `WritableStreamDefaultControllerAdvanceQueueIfNeeded`
fn advance(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    if !machine.flag(id, stream::IS_STARTED) || is_in_flight(machine, id) {
        return Ok(());
    }
    match machine.state_of(id) {
        State::Erroring => finish_erroring(machine, id),
        State::Open if !queue::is_empty(machine, id) => begin_write(machine, id),
        State::Open if is_closing(machine, id) => begin_close(machine, id),
        _ => Ok(()),
    }
}

/// Returns the callback for a successful write.
pub(super) fn on_written(owner: HeapId) -> Callback {
    Callback {
        owner,
        slot: stream::ON_DONE,
        native: "#streams.written",
    }
}

/// Returns the callback for a failed write.
pub(super) fn on_write_failed(owner: HeapId) -> Callback {
    Callback {
        owner,
        slot: stream::ON_FAILED,
        native: "#streams.writeFailed",
    }
}

fn begin_write(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_field(id, stream::IS_BUSY, true);
    let Some(algorithm) = machine.link(id, stream::ALGORITHM) else {
        return on_written(id).schedule(machine);
    };
    if machine.is_kind(algorithm, Kind::Transformer) {
        return machine.write_to_transformer(algorithm);
    }
    let sink = machine.field(id, stream::UNDERLYING);
    let arguments = [
        queue::first_chunk(machine, id),
        machine.field(id, stream::CONTROLLER),
    ];
    let result = machine.call_with_receiver(&Value::Node(algorithm), &sink, &arguments);
    await_result(machine, result, on_written(id), on_write_failed(id))
}

fn end_write<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    outcome: Result<Value<'p>, Value<'p>>,
) -> Result<(), Trap> {
    machine.set_field(id, stream::IS_BUSY, false);
    match queue::remove_first(machine, id)? {
        Some(promise) => machine.settle(promise, outcome),
        None => Ok(()),
    }
}

pub(super) fn finish_write(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    end_write(machine, id, Ok(Value::Undefined))?;
    update_backpressure(machine, id)?;
    advance(machine, id)
}

pub(super) fn fail_write<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    end_write(machine, id, Err(error))?;
    handle_rejection(machine, id, error)
}

/// `WritableStreamClose`
pub(super) fn close<'p>(machine: &mut Machine<'p>, id: HeapId) -> Completion<'p> {
    if matches!(machine.state_of(id), State::Closed | State::Errored) || is_closing(machine, id) {
        let error = objects::type_error(machine, "the stream is closing, closed or errored");
        return settled(machine, Err(error)).map(Value::Node);
    }
    let is_blocked = accepts_chunks(machine, id) && has_backpressure(machine, id);
    let promise = machine.new_promise()?;
    machine.set_field(id, CLOSE_REQUEST, promise);
    if is_blocked && let Some(writer) = machine.link(id, stream::LOCK) {
        writer::set_ready(machine, writer, true)?;
    }
    advance(machine, id).map(|()| Value::Node(promise))
}

fn begin_close(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_field(id, IS_CLOSE_IN_FLIGHT, true);
    let closed = call_hook(machine, id, "close", Value::Undefined)?;
    machine.set_field(id, stream::SIZE, Slot::Undefined);
    upon(
        machine,
        closed,
        id,
        ["#streams.closed", "#streams.closeFailed"],
    )
}

/// Settles and removes the promise of `close` or `abort`.
fn end_request<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    at: usize,
    outcome: Result<Value<'p>, Value<'p>>,
) -> Result<(), Trap> {
    settle_field(machine, id, at, outcome)?;
    machine.set_field(id, at, Slot::Undefined);
    Ok(())
}

/// `WritableStreamFinishInFlightClose`. A close that succeeds overrides an error that has arisen meanwhile.
pub(super) fn finish_close(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_field(id, IS_CLOSE_IN_FLIGHT, false);
    end_request(machine, id, CLOSE_REQUEST, Ok(Value::Undefined))?;
    end_request(machine, id, ABORT_REQUEST, Ok(Value::Undefined))?;
    machine.set_state(id, State::Closed);
    machine.set_field(id, stream::ERROR, Slot::Undefined);
    objects::clear_algorithms(machine, id);
    match machine.link(id, stream::LOCK) {
        Some(writer) => settle_field(machine, writer, lock::CLOSED, Ok(Value::Undefined)),
        None => Ok(()),
    }
}

pub(super) fn fail_close<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    machine.set_field(id, IS_CLOSE_IN_FLIGHT, false);
    end_request(machine, id, CLOSE_REQUEST, Err(error))?;
    end_request(machine, id, ABORT_REQUEST, Err(error))?;
    handle_rejection(machine, id, error)
}

/// `WritableStreamAbort`
pub(super) fn abort<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    reason: Value<'p>,
) -> Completion<'p> {
    let has_ended =
        |machine: &Machine<'p>| matches!(machine.state_of(id), State::Closed | State::Errored);
    if !has_ended(machine) {
        call_hook(machine, id, "signal", reason)?;
    }
    // A listener of the signal may have ended the stream.
    if has_ended(machine) {
        return settled(machine, Ok(Value::Undefined)).map(Value::Node);
    }
    if let Some(earlier) = machine.link(id, ABORT_REQUEST) {
        return Ok(Value::Node(earlier));
    }
    let promise = machine.new_promise()?;
    machine.set_field(id, ABORT_REQUEST, promise);
    if machine.state_of(id) == State::Open {
        machine.set_field(id, IS_ABORTED, true);
        start_erroring(machine, id, reason)?;
    }
    Ok(Value::Node(promise))
}

/// `WritableStreamDefaultControllerErrorIfNeeded`
pub(super) fn fail<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    if machine.state_of(id) != State::Open {
        return Ok(());
    }
    machine.set_field(id, stream::SIZE, Slot::Undefined);
    start_erroring(machine, id, error)
}

/// `WritableStreamDealWithRejection`
fn handle_rejection<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    match machine.state_of(id) {
        State::Open => start_erroring(machine, id, error),
        _ => finish_erroring(machine, id),
    }
}

fn start_erroring<'p>(machine: &mut Machine<'p>, id: HeapId, error: Value<'p>) -> Result<(), Trap> {
    machine.set_state(id, State::Erroring);
    machine.set_field(id, stream::ERROR, error);
    if let Some(writer) = machine.link(id, stream::LOCK) {
        writer::reject_ready(machine, writer, error)?;
    }
    advance(machine, id)
}

fn finish_erroring(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    machine.set_state(id, State::Errored);
    let error = machine.field(id, stream::ERROR);
    for promise in queue::clear(machine, id)? {
        machine.settle(promise, Err(error))?;
    }
    if machine.flag(id, IS_ABORTED) && machine.link(id, ABORT_REQUEST).is_some() {
        let aborted = call_hook(machine, id, "abort", error)?;
        objects::clear_algorithms(machine, id);
        return upon(
            machine,
            aborted,
            id,
            ["#streams.aborted", "#streams.abortFailed"],
        );
    }
    objects::clear_algorithms(machine, id);
    finish_abort(machine, id, Err(error))
}

/// Settles the promises that remain after an error: that of `abort` with `outcome`, and the others with the error.
pub(super) fn finish_abort<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    outcome: Result<Value<'p>, Value<'p>>,
) -> Result<(), Trap> {
    let error = machine.field(id, stream::ERROR);
    end_request(machine, id, ABORT_REQUEST, outcome)?;
    end_request(machine, id, CLOSE_REQUEST, Err(error))?;
    let writer = machine.link(id, stream::LOCK);
    match writer.filter(|writer| writer::awaits_end(machine, *writer)) {
        Some(writer) => reject_field(machine, writer, lock::CLOSED, error),
        None => Ok(()),
    }
}

//! The controller of a transform stream, which is the sink of its writable side and the source of its readable side.
//!
//! With backpressure, a write waits until the readable side pulls. Without it, that pull waits until backpressure returns.

use super::callbacks::{Callback, await_result};
use super::objects::{self, Fields, Kind, State, lock, stream};
use super::{OPERATION_INSTRUCTIONS, queue, readable, writable};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::Slot;
use crate::machine::Machine;

/// The `TransformStream` itself has only these first two slots.
const READABLE: usize = lock::STREAM;
pub(super) const WRITABLE: usize = 1;
/// The function `transform`. Without one, chunks pass unchanged.
const TRANSFORM: usize = 2;
/// The receiver of that function.
const UNDERLYING: usize = 3;
/// Whether the transformer has been flushed, cancelled or errored.
const HAS_ENDED: usize = 4;
const HAS_BACKPRESSURE: usize = 5;
/// Whether a write or a pull waits for the next change of backpressure.
const HAS_WAITER: usize = 6;
/// The scope of the write that waits.
const WRITE_SCOPE: usize = 7;
const ON_UNBLOCKED: usize = 8;
const ON_FAILED: usize = 9;
const SLOTS: usize = 10;

pub(super) fn init<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    settings: Value<'p>,
) -> Result<(), Trap> {
    objects::brand(machine, id, Kind::Transformer, SLOTS)?;
    machine.set_field(id, HAS_BACKPRESSURE, true);
    let slots = [
        ("readable", READABLE),
        ("writable", WRITABLE),
        ("transform", TRANSFORM),
        ("underlying", UNDERLYING),
    ];
    objects::copy_settings(machine, id, settings, &slots)?;
    let stream = machine.get_of(&settings, "stream")?;
    let stream = machine.require_node(&stream, "a transform stream")?;
    objects::brand(machine, stream, Kind::Transform, WRITABLE + 1)?;
    objects::copy_settings(machine, stream, settings, &slots[..=WRITABLE])
}

fn side(machine: &mut Machine<'_>, id: HeapId, at: usize) -> Result<HeapId, Trap> {
    machine.require_node(&machine.field(id, at), "a side of a transform stream")
}

/// `TransformStreamSetBackpressure`
fn set_backpressure(
    machine: &mut Machine<'_>,
    id: HeapId,
    has_backpressure: bool,
) -> Result<(), Trap> {
    if machine.flag(id, HAS_BACKPRESSURE) == has_backpressure {
        return Ok(());
    }
    machine.set_field(id, HAS_BACKPRESSURE, has_backpressure);
    if !machine.flag(id, HAS_WAITER) {
        return Ok(());
    }
    machine.set_field(id, HAS_WAITER, false);
    if has_backpressure {
        return readable::on_pulled(side(machine, id, READABLE)?).schedule(machine);
    }
    let on_unblocked = Callback {
        owner: id,
        slot: ON_UNBLOCKED,
        native: "#streams.unblocked",
    };
    let scope = machine.link(id, WRITE_SCOPE);
    machine.set_field(id, WRITE_SCOPE, Slot::Undefined);
    machine.in_scope(scope, |machine| on_unblocked.schedule(machine))
}

pub(super) fn pull(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    set_backpressure(machine, id, false)?;
    machine.set_field(id, HAS_WAITER, true);
    Ok(())
}

/// Transforms the first chunk of the writable side, once there is no backpressure.
pub(super) fn write(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    if !machine.flag(id, HAS_BACKPRESSURE) {
        return perform(machine, id);
    }
    machine.set_field(id, HAS_WAITER, true);
    machine.set_field(id, WRITE_SCOPE, machine.state.scope);
    Ok(())
}

pub(super) fn resume_write(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    let input = side(machine, id, WRITABLE)?;
    if machine.state_of(input) == State::Erroring {
        return reject_write(machine, input, machine.field(input, stream::ERROR));
    }
    perform(machine, id)
}

fn reject_write<'p>(
    machine: &mut Machine<'p>,
    input: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    let result = Err(machine.throw(error));
    await_result(
        machine,
        result,
        writable::on_written(input),
        writable::on_write_failed(input),
    )
}

/// `TransformStreamDefaultControllerPerformTransform`
fn perform(machine: &mut Machine<'_>, id: HeapId) -> Result<(), Trap> {
    let input = side(machine, id, WRITABLE)?;
    let chunk = queue::first_chunk(machine, input);
    let result = match machine.field(id, TRANSFORM) {
        // The readable side is being cancelled, and its reason will error the writable side.
        _ if machine.flag(id, HAS_ENDED) => Ok(Value::Undefined),
        Value::Undefined => enqueue(machine, id, chunk).map(|()| Value::Undefined),
        function => {
            let transformer = machine.field(id, UNDERLYING);
            machine.call_with_receiver(&function, &transformer, &[chunk, Value::Node(id)])
        }
    };
    let on_failed = Callback {
        owner: id,
        slot: ON_FAILED,
        native: "#streams.transformFailed",
    };
    await_result(machine, result, writable::on_written(input), on_failed)
}

pub(super) fn fail_transform<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    let output = side(machine, id, READABLE)?;
    readable::fail(machine, output, error)?;
    fail_input(machine, id, error)?;
    let input = side(machine, id, WRITABLE)?;
    reject_write(machine, input, error)
}

/// `TransformStreamDefaultControllerEnqueue`
pub(super) fn enqueue<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    chunk: Value<'p>,
) -> Result<(), Trap> {
    machine.spend(OPERATION_INSTRUCTIONS)?;
    let output = side(machine, id, READABLE)?;
    let enqueued = readable::enqueue(machine, output, chunk);
    let error = match machine.caught(enqueued)? {
        Ok(true) if readable::wants_chunks(machine, output) => return Ok(()),
        Ok(true) => return set_backpressure(machine, id, true),
        Ok(false) => {
            objects::type_error(machine, "the readable side is closing, closed or errored")
        }
        Err(error) => {
            fail_input(machine, id, error)?;
            machine.field(output, stream::ERROR)
        }
    };
    Err(machine.throw(error))
}

/// `TransformStreamErrorWritableAndUnblockWrite`
pub(super) fn fail_input<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    error: Value<'p>,
) -> Result<(), Trap> {
    end(machine, id);
    let input = side(machine, id, WRITABLE)?;
    writable::fail(machine, input, error)?;
    set_backpressure(machine, id, false)
}

/// Lets go of the transformer. Returns false if that has happened before.
pub(super) fn end(machine: &mut Machine<'_>, id: HeapId) -> bool {
    let had_ended = machine.flag(id, HAS_ENDED);
    machine.set_field(id, HAS_ENDED, true);
    machine.set_field(id, TRANSFORM, Slot::Undefined);
    machine.set_field(id, UNDERLYING, Slot::Undefined);
    !had_ended
}

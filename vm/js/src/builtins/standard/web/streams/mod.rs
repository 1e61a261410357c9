//! The state machines of the Streams standard, for default streams, transforms and pipes.
//!
//! These functions move chunks. The classes that scripts see, and the work that happens once per stream, are in
//! `vm/runtime/web/streams`, whose `natives.d.ts` describes each function.
//!
//! The state of a stream is in the slots of its own object, so it is stored and migrated like any other value. A promise
//! of the standard is created only if a script can observe it. In place of the others, a job is queued directly.

mod callbacks;
mod connectors;
mod objects;
mod pipe;
mod queue;
mod readable;
mod transform;
mod writable;

use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use connectors::Connectors;
use objects::{Fields, Kind, State, lock, stream};
use readable::reader;
use writable::writer;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.streams.kindOf" / 1 => |machine, _, arguments| Ok(objects::kind_name(machine, argument(arguments, 0)));
        "#native.streams.streamOf" / 2 => |machine, _, arguments| objects::stream_of(machine, argument(arguments, 0), argument(arguments, 1));
        "#native.streams.stateOf" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| Ok(machine.text(machine.state_of(id).name())));
        "#native.streams.errorOf" / 1 => |machine, _, arguments| field(machine, arguments, stream::ERROR);
        "#native.streams.lockOf" / 1 => |machine, _, arguments| field(machine, arguments, stream::LOCK);
        "#native.streams.hooksOf" / 1 => |machine, _, arguments| field(machine, arguments, stream::HOOKS);
        "#native.streams.closedOf" / 1 => |machine, _, arguments| field(machine, arguments, lock::CLOSED);
        "#native.streams.desiredSize" / 1 => |machine, _, arguments| on(machine, arguments, desired_size);
        "#native.streams.isDeeplyNested" / 0 => |machine, _, _| Ok(machine.is_deeply_nested().into());
        "#native.streams.noteHandled" / 1 => |machine, _, arguments| {
            machine.note_handled(argument(arguments, 0));
            Ok(Value::Undefined)
        };

        "#native.streams.initReadable" / 2 => |machine, _, arguments| run(machine, arguments, readable::init);
        "#native.streams.initByteStream" / 2 => |machine, _, arguments| run(machine, arguments, readable::init_bytes);
        "#native.streams.startReadable" / 1 => |machine, _, arguments| run(machine, arguments, |machine, id, _| readable::start(machine, id));
        "#native.streams.enqueue" / 2 => |machine, _, arguments| on(machine, arguments, |machine, id, chunk| readable::enqueue(machine, id, chunk).map(Value::from));
        "#native.streams.requestClose" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| readable::request_close(machine, id).map(Value::from));
        "#native.streams.closeReadable" / 1 => |machine, _, arguments| run(machine, arguments, |machine, id, _| readable::close(machine, id));
        "#native.streams.failReadable" / 2 => |machine, _, arguments| run(machine, arguments, readable::fail);
        "#native.streams.cancel" / 2 => |machine, _, arguments| on(machine, arguments, readable::cancel);
        "#native.streams.isDisturbed" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| Ok(machine.flag(id, readable::IS_DISTURBED).into()));
        "#native.streams.disturb" / 1 => |machine, _, arguments| run(machine, arguments, |machine, id, _| {
            machine.set_field(id, readable::IS_DISTURBED, true);
            Ok(())
        });

        "#native.streams.acquireReader" / 3 => |machine, _, arguments| {
            let kind = if is_truthy(argument(arguments, 2)) { Kind::ByobReader } else { Kind::Reader };
            run(machine, arguments, |machine, id, stream| reader::acquire(machine, id, stream, kind))
        };
        "#native.streams.releaseReader" / 1 => |machine, _, arguments| run(machine, arguments, |machine, id, _| reader::release(machine, id));
        "#native.streams.read" / 1 => |machine, _, arguments| reader::read_as_promise(machine, argument(arguments, 0));
        "#native.streams.readWith" / 2 => |machine, _, arguments| run(machine, arguments, |machine, id, request| {
            let request = machine.require_node(&request, "a read request")?;
            reader::read(machine, id, request)
        });
        "#native.streams.addRequest" / 2 => |machine, _, arguments| run(machine, arguments, reader::add_request);
        "#native.streams.takeRequest" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| Ok(reader::take_request(machine, id)?.map_or(Value::Undefined, Value::Node)));
        "#native.streams.requestCount" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| Ok(Value::number(reader::request_count(machine, id) as f64)));
        "#native.streams.deliver" / 2 => |machine, _, arguments| run(machine, arguments, reader::deliver);

        "#native.streams.initWritable" / 2 => |machine, _, arguments| run(machine, arguments, writable::init);
        "#native.streams.startWritable" / 1 => |machine, _, arguments| run(machine, arguments, |machine, id, _| writable::start(machine, id));
        "#native.streams.failStart" / 2 => |machine, _, arguments| run(machine, arguments, writable::fail_start);
        "#native.streams.failWritable" / 2 => |machine, _, arguments| run(machine, arguments, writable::fail);
        "#native.streams.isClosing" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| Ok(writable::is_closing(machine, id).into()));
        "#native.streams.closeWritable" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| writable::close(machine, id));
        "#native.streams.abort" / 2 => |machine, _, arguments| on(machine, arguments, writable::abort);

        "#native.streams.acquireWriter" / 2 => |machine, _, arguments| run(machine, arguments, writer::acquire);
        "#native.streams.releaseWriter" / 1 => |machine, _, arguments| run(machine, arguments, |machine, id, _| writer::release(machine, id));
        "#native.streams.readyOf" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| writer::ready(machine, id));
        "#native.streams.write" / 2 => |machine, _, arguments| writer::write_as_promise(machine, argument(arguments, 0), *argument(arguments, 1));

        "#native.streams.initTransformer" / 2 => |machine, _, arguments| run(machine, arguments, transform::init);
        "#native.streams.inputOf" / 1 => |machine, _, arguments| field(machine, arguments, transform::WRITABLE);
        "#native.streams.enqueueOutput" / 2 => |machine, _, arguments| {
            let transformer = objects::require(machine, argument(arguments, 0), Kind::Transformer)?;
            transform::enqueue(machine, transformer, *argument(arguments, 1)).map(|()| Value::Undefined)
        };
        "#native.streams.failInput" / 2 => |machine, _, arguments| run(machine, arguments, transform::fail_input);
        "#native.streams.endTransformer" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| Ok(transform::end(machine, id).into()));

        "#native.streams.startPipe" / 2 => |machine, _, arguments| on(machine, arguments, pipe::start);
        "#native.streams.stopPipe" / 1 => |machine, _, arguments| on(machine, arguments, |machine, id, _| pipe::stop(machine, id));

        "#streams.pulled" / 0 => |machine, _, arguments| resume(machine, arguments, |machine, id, _| readable::finish_pull(machine, id));
        "#streams.pullFailed" / 1 => |machine, _, arguments| resume(machine, arguments, readable::fail);
        "#streams.written" / 0 => |machine, _, arguments| resume(machine, arguments, |machine, id, _| writable::finish_write(machine, id));
        "#streams.writeFailed" / 1 => |machine, _, arguments| resume(machine, arguments, writable::fail_write);
        "#streams.closed" / 0 => |machine, _, arguments| resume(machine, arguments, |machine, id, _| writable::finish_close(machine, id));
        "#streams.closeFailed" / 1 => |machine, _, arguments| resume(machine, arguments, writable::fail_close);
        "#streams.aborted" / 0 => |machine, _, arguments| resume(machine, arguments, |machine, id, _| writable::finish_abort(machine, id, Ok(Value::Undefined)));
        "#streams.abortFailed" / 1 => |machine, _, arguments| resume(machine, arguments, |machine, id, error| writable::finish_abort(machine, id, Err(error)));
        "#streams.unblocked" / 0 => |machine, _, arguments| resume(machine, arguments, |machine, id, _| transform::resume_write(machine, id));
        "#streams.transformFailed" / 1 => |machine, _, arguments| resume(machine, arguments, transform::fail_transform);
        "#streams.pump" / 0 => |machine, _, arguments| resume(machine, arguments, |machine, id, _| pipe::pump(machine, id));
        "#streams.ignore" / 0 => |_, _, _| Ok(Value::Undefined);
    },
    constants: &[],
};

/// The instructions that an operation costs in addition to its call. It reads and writes a few dozen slots.
const OPERATION_INSTRUCTIONS: u64 = 16;

impl<'p> Connectors<'p> for Machine<'p> {
    fn pull_transformer(&mut self, transformer: HeapId) -> Result<(), Trap> {
        transform::pull(self, transformer)
    }

    fn write_to_transformer(&mut self, transformer: HeapId) -> Result<(), Trap> {
        transform::write(self, transformer)
    }

    fn deliver_to_pipe(&mut self, pipe: HeapId, chunk: Value<'p>) -> Result<(), Trap> {
        pipe::receive(self, pipe, chunk)
    }

    fn wake_pipe(&mut self, pipe: HeapId) -> Result<(), Trap> {
        pipe::schedule(self, pipe)
    }
}

/// Calls an operation with the object in the first argument, and with the second argument.
fn on<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    operation: impl FnOnce(&mut Machine<'p>, HeapId, Value<'p>) -> Completion<'p>,
) -> Completion<'p> {
    machine.spend(OPERATION_INSTRUCTIONS)?;
    let object = machine.require_node(argument(arguments, 0), "a part of a stream")?;
    let object = objects::unwrapped(machine, object);
    operation(machine, object, *argument(arguments, 1))
}

/// Like [`on`], for an operation without a result.
fn run<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    operation: impl FnOnce(&mut Machine<'p>, HeapId, Value<'p>) -> Result<(), Trap>,
) -> Completion<'p> {
    on(machine, arguments, |machine, object, value| {
        operation(machine, object, value).map(|()| Value::Undefined)
    })
}

/// Runs a [callback](callbacks) with its owner and its argument.
fn resume<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    operation: impl FnOnce(&mut Machine<'p>, HeapId, Value<'p>) -> Result<(), Trap>,
) -> Completion<'p> {
    // The listener of an earlier job must not be taken for the cause of this one.
    machine.state.listener = None;
    let owner = machine.field(machine.callee(), 0);
    run(machine, &[owner, *argument(arguments, 0)], operation)
}

fn field<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>], at: usize) -> Completion<'p> {
    on(machine, arguments, |machine, id, _| {
        Ok(machine.field(id, at))
    })
}

fn desired_size<'p>(machine: &mut Machine<'p>, stream: HeapId, _: Value<'p>) -> Completion<'p> {
    Ok(match machine.state_of(stream) {
        State::Open => Value::number(queue::room(machine, stream)),
        State::Closed => Value::number(0.0),
        State::Erroring | State::Errored => Value::Null,
    })
}

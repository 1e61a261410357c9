//! Generator methods, and the operations that compiled code calls for `await`, `yield`, `yield*` and `for await`.

use super::{Library, Realm};
use crate::builtins::support::{argument, natives};
use crate::data::ErrorKind;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::cursor;
use crate::image::{Attributes, Class, Flags, HeapNode, Intrinsic, Slot};
use crate::machine::natives::Family;
use crate::machine::standard::{Capability, Completion, Resume};
use crate::machine::{Machine, is_truthy};

pub(super) static LIBRARY: Library = Library {
    families: &[&Family {
        natives: natives! {
            "GeneratorFunction" / 1 => from_source;
            "new GeneratorFunction" / 1 => from_source;
            "AsyncFunction" / 1 => from_source;
            "new AsyncFunction" / 1 => from_source;
            "AsyncGeneratorFunction" / 1 => from_source;
            "new AsyncGeneratorFunction" / 1 => from_source;
            "Iterator.prototype[@@iterator]" / 0 => |_, this, _| Ok(*this);
            "AsyncIterator.prototype[@@asyncIterator]" / 0 => |_, this, _| Ok(*this);
            "Generator.prototype.next" / 1 => |machine, this, arguments| resume(machine, this, Resume::Next, arguments);
            "Generator.prototype.throw" / 1 => |machine, this, arguments| resume(machine, this, Resume::Throw, arguments);
            "Generator.prototype.return" / 1 => |machine, this, arguments| resume(machine, this, Resume::Return, arguments);
            "AsyncGenerator.prototype.next" / 1 => |machine, this, arguments| request(machine, this, Resume::Next, arguments);
            "AsyncGenerator.prototype.throw" / 1 => |machine, this, arguments| request(machine, this, Resume::Throw, arguments);
            "AsyncGenerator.prototype.return" / 1 => |machine, this, arguments| request(machine, this, Resume::Return, arguments);
            "AsyncFromSyncIterator.prototype.next" / 1 => |machine, this, arguments| adapt(machine, this, Resume::Next, arguments);
            "AsyncFromSyncIterator.prototype.throw" / 1 => |machine, this, arguments| adapt(machine, this, Resume::Throw, arguments);
            "AsyncFromSyncIterator.prototype.return" / 1 => |machine, this, arguments| adapt(machine, this, Resume::Return, arguments);
            "#unwrap" / 1 => |machine, _, arguments| machine.iterator_result(*argument(arguments, 0), is_truthy(&machine.field(machine.callee(), 0)));
            "#coroutine" / 0 => |machine, _, _| machine.begin_coroutine();
            "#await" / 2 => |machine, _, arguments| with_node(machine, arguments, Machine::begin_await);
            "#yield" / 2 => |machine, _, arguments| with_node(machine, arguments, Machine::begin_yield);
            "#yieldResult" / 2 => |machine, _, arguments| with_node(machine, arguments, Machine::yield_result);
            "#return" / 2 => |machine, _, arguments| with_node(machine, arguments, |machine, id, value| machine.end_coroutine(id, Ok(value)));
            "#throw" / 2 => |machine, _, arguments| with_node(machine, arguments, |machine, id, value| machine.end_coroutine(id, Err(value)));
            "#catch" / 1 => catch;
            "#cancellation" / 1 => cancellation;
            "#rethrow" / 1 => rethrow;
            "#iterator" / 1 => iterator;
            "#asyncIterator" / 1 => async_iterator;
            "#next" / 1 => next;
            "#checkResult" / 1 => |machine, _, arguments| internal(machine, arguments, 0).map(Value::Node);
            "#isDone" / 1 => is_done;
            "#value" / 2 => |machine, _, arguments| with_node(machine, arguments, value);
            "#callReturn" / 1 => call_return;
            "#delegate" / 3 => delegate;
            "#forwarded" / 2 => |machine, _, arguments| with_node(machine, arguments, forwarded);
            "#closeAndThrow" / 1 => close_and_throw;
            "#delegated" / 2 => delegated;
        },
        constants: &[],
    }],
    setup,
};

fn setup(realm: &mut Realm) {
    use Intrinsic::*;
    let functions = [
        (
            GeneratorFunction,
            GeneratorFunctionPrototype,
            Some(GeneratorPrototype),
        ),
        (AsyncFunction, AsyncFunctionPrototype, None),
        (
            AsyncGeneratorFunction,
            AsyncGeneratorFunctionPrototype,
            Some(AsyncGeneratorPrototype),
        ),
    ];
    for (constructor, prototype, instances) in functions {
        realm.value(
            prototype,
            "constructor",
            constructor.id(),
            Attributes::CONFIGURABLE,
        );
        realm.tag(prototype, constructor.name());
        if let Some(instances) = instances {
            realm.value(
                prototype,
                "prototype",
                instances.id(),
                Attributes::CONFIGURABLE,
            );
            realm.value(
                instances,
                "constructor",
                prototype.id(),
                Attributes::CONFIGURABLE,
            );
            realm.tag(instances, instances.name().trim_end_matches(".prototype"));
        }
    }
}

pub(super) fn from_source<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let message = if machine.semantics.explains_code_generation() {
        "a worker cannot compile source text, except with a direct call of `Function`; if a package does this, \
             precompile its input, or move the code that uses it into a service"
    } else {
        "a worker cannot compile source text"
    };
    Err(machine.error(ErrorKind::EvalError, message))
}

fn internal<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    at: usize,
) -> Result<HeapId, Trap> {
    machine.require_node(argument(arguments, at), "the result of an iterator")
}

/// Runs an operation whose arguments are a value, and a coroutine or a cursor.
fn with_node<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    run: impl FnOnce(&mut Machine<'p>, HeapId, Value<'p>) -> Completion<'p>,
) -> Completion<'p> {
    let id = internal(machine, arguments, 1)?;
    run(machine, id, *argument(arguments, 0))
}

fn resume<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    method: Resume,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let generator = machine.require_class(this, Class::Generator, "Generator.prototype.next")?;
    machine.resume_generator(generator, method, *argument(arguments, 0))
}

/// Returns a new promise, which `run` settles, or which is rejected if `run` throws.
fn promised<'p>(
    machine: &mut Machine<'p>,
    run: impl FnOnce(&mut Machine<'p>, HeapId) -> Result<(), Trap>,
) -> Completion<'p> {
    let promise = machine.new_promise()?;
    let result = run(machine, promise);
    if let Err(reason) = machine.caught(result)? {
        machine.settle(promise, Err(reason))?;
    }
    Ok(Value::Node(promise))
}

fn request<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    method: Resume,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    promised(machine, |machine, promise| {
        let generator =
            machine.require_class(this, Class::AsyncGenerator, "AsyncGenerator.prototype.next")?;
        machine.request(generator, method, *argument(arguments, 0), promise)
    })
}

/// Calls a method of a synchronous iterator, and awaits the value that it yields.
fn adapt<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    method: Resume,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    promised(machine, |machine, promise| {
        let adapter = machine.require_class(this, Class::AsyncFromSyncIterator, "next")?;
        let source = machine.require_node(&machine.field(adapter, 0), "an iterator")?;
        let (iterator, given) = (
            machine.field(source, cursor::SOURCE),
            *argument(arguments, 0),
        );
        let function = match method {
            Resume::Next => Some(machine.field(source, cursor::NEXT)),
            Resume::Throw => machine.method(&iterator, "throw")?,
            Resume::Return => machine.method(&iterator, "return")?,
        };
        let result = match (function, method) {
            (Some(function), _) => machine.call_with_receiver(
                &function,
                &iterator,
                &arguments[..arguments.len().min(1)],
            )?,
            (None, Resume::Return) => {
                return machine
                    .iterator_result(given, true)
                    .and_then(|done| machine.resolve_promise(promise, done));
            }
            (None, _) => return Err(missing_throw(machine, source)),
        };
        let result = machine.require_node(&result, "the result of an iterator")?;
        let is_done = is_truthy(&machine.get(result, "done")?);
        let value = machine.get(result, "value")?;
        let mut awaited = machine.promise_of(&Intrinsic::Promise.value(), value);
        let mut on_rejected = Value::Undefined;
        // The consumer sees a rejected value as a failure of the iterator, so it will not close it.
        if !is_done && !matches!(method, Resume::Return) {
            awaited = machine.close_on_error(source, awaited);
            on_rejected = machine.new_native("#closeAndThrow", [Slot::Node(source)])?;
        }
        let awaited = awaited?;
        let unwrap = machine.new_native("#unwrap", [Slot::Boolean(is_done)])?;
        machine.then(
            awaited,
            [unwrap, on_rejected],
            Some(&Capability {
                promise,
                functions: None,
            }),
        )
    })
}

/// Closes a synchronous iterator whose value was rejected, and passes the reason on.
fn close_and_throw<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = machine.require_node(&machine.field(machine.callee(), 0), "an iterator")?;
    let thrown = machine.throw(*argument(arguments, 0));
    machine.close_on_error(source, Err(thrown))
}

/// Begins a `catch` block in a generator: passes a return completion on, and returns any other value.
fn catch<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let thrown = *argument(arguments, 0);
    match machine.returned_value(&thrown) {
        Some(_) => Err(machine.throw(thrown)),
        None => Ok(thrown),
    }
}

/// Returns a caught value if it is the cancellation of the running code, and otherwise `undefined`.
fn cancellation<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let thrown = argument(arguments, 0);
    Ok(if machine.is_own_cancellation(thrown)? {
        *thrown
    } else {
        Value::Undefined
    })
}

/// Ends a `catch` or `finally` block in an async function: throws the cancellation that entered it, if any.
fn rethrow<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    match argument(arguments, 0) {
        Value::Undefined => Ok(Value::Undefined),
        cancellation => Err(machine.throw(*cancellation)),
    }
}

/// Returns a cursor that always has an iterator object, for `yield*`.
fn iterator<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let iterable = argument(arguments, 0);
    let Some(method) = machine.method(iterable, Intrinsic::SymbolIterator)? else {
        return Err(machine.type_error(format!("{} is not iterable", machine.describe(iterable))));
    };
    let iterator = machine.call_with_receiver(&method, iterable, &[])?;
    machine.cursor_over(&iterator).map(Value::Node)
}

fn async_iterator<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let iterable = argument(arguments, 0);
    let iterator = match machine.method(iterable, Intrinsic::SymbolAsyncIterator)? {
        Some(method) => machine.call_with_receiver(&method, iterable, &[])?,
        None => {
            let synchronous = iterator(machine, this, arguments)?;
            let synchronous = machine.require_node(&synchronous, "an iterator")?;
            let adapter = HeapNode::new(
                Class::AsyncFromSyncIterator,
                Some(Intrinsic::AsyncFromSyncIteratorPrototype.id()),
            );
            Value::Node(machine.allocate(adapter.with_slots([Slot::Node(synchronous)]))?)
        }
    };
    machine.cursor_over(&iterator).map(Value::Node)
}

/// Calls `next` for `for await`. The cursor counts as done until `#value` has read the result.
fn next<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let id = internal(machine, arguments, 0)?;
    machine.node_mut(id).set_flag(Flags::DONE, true);
    machine.call_with_receiver(
        &machine.field(id, cursor::NEXT),
        &machine.field(id, cursor::SOURCE),
        &[],
    )
}

fn is_done<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let result = internal(machine, arguments, 0)?;
    Ok(Value::boolean(is_truthy(&machine.get(result, "done")?)))
}

fn value<'p>(machine: &mut Machine<'p>, id: HeapId, result: Value<'p>) -> Completion<'p> {
    let value = machine.get_of(&result, "value")?;
    machine.node_mut(id).set_flag(Flags::DONE, false);
    Ok(value)
}

/// Calls the `return` method of an async iterator. Returns the cursor itself if there is nothing to await.
fn call_return<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let id = internal(machine, arguments, 0)?;
    Ok(machine.call_return(id)?.unwrap_or(Value::Node(id)))
}

/// Forwards to the iterator of `yield*`, given its cursor, the received value and whether that was thrown.
fn delegate<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (id, received) = (internal(machine, arguments, 0)?, *argument(arguments, 1));
    let (iterator, returned) = (
        machine.field(id, cursor::SOURCE),
        machine.returned_value(&received),
    );
    let method = match (is_truthy(argument(arguments, 2)), returned) {
        (false, _) => Some(machine.field(id, cursor::NEXT)),
        (true, Some(_)) => machine.method(&iterator, "return")?,
        (true, None) => machine.method(&iterator, "throw")?,
    };
    match (method, returned) {
        (Some(method), _) => {
            machine.call_with_receiver(&method, &iterator, &[returned.unwrap_or(received)])
        }
        (None, Some(returned)) => {
            machine.node_mut(id).set_flag(Flags::DONE, true);
            Ok(returned)
        }
        (None, None) => Err(missing_throw(machine, id)),
    }
}

/// Closes an iterator that has no `throw` method, and returns the error for that.
fn missing_throw(machine: &mut Machine<'_>, cursor: HeapId) -> Trap {
    match machine.close_cursor(cursor) {
        Ok(()) => machine.type_error("the iterator has no `throw` method"),
        Err(trap) => trap,
    }
}

/// Passes on the awaited result of `#delegate`, or continues a return if the iterator had no method for it.
fn forwarded<'p>(machine: &mut Machine<'p>, id: HeapId, result: Value<'p>) -> Completion<'p> {
    if !machine.node(id).has(Flags::DONE) {
        return Ok(result);
    }
    let completion = machine.return_completion(result)?;
    Err(machine.throw(completion))
}

/// Returns the value of `yield*`, given the last result and the last received value, or continues a return.
fn delegated<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let value = machine.get_of(argument(arguments, 0), "value")?;
    if machine.returned_value(argument(arguments, 1)).is_none() {
        return Ok(value);
    }
    let completion = machine.return_completion(value)?;
    Err(machine.throw(completion))
}

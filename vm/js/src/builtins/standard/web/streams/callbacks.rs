//! Continues an operation in a later job, and settles the promises that scripts can observe.

use super::objects::{Fields, stream};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Flags, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// A built-in function that continues the work of its owner. The owner keeps it, so a chunk allocates none.
#[derive(Clone, Copy)]
pub(super) struct Callback {
    pub(super) owner: HeapId,
    pub(super) slot: usize,
    pub(super) native: &'static str,
}

impl Callback {
    fn function(self, machine: &mut Machine<'_>) -> Result<HeapId, Trap> {
        if let Some(function) = machine.link(self.owner, self.slot) {
            return Ok(function);
        }
        let function = machine.new_native(self.native, [Slot::Node(self.owner)])?;
        machine.set_field(self.owner, self.slot, function);
        machine.require_node(&function, "a callback")
    }

    /// Queues a job for it, in the current scope.
    pub(super) fn schedule(self, machine: &mut Machine<'_>) -> Result<(), Trap> {
        let function = self.function(machine)?;
        machine.enqueue_call(function)
    }
}

/// Continues with `done` or `failed` once the result of a script's function has settled, as `await` would.
pub(super) fn await_result<'p>(
    machine: &mut Machine<'p>,
    result: Completion<'p>,
    done: Callback,
    failed: Callback,
) -> Result<(), Trap> {
    if result.as_ref().is_ok_and(|value| value.as_node().is_none()) {
        return done.schedule(machine);
    }
    let promise = to_promise(machine, result)?;
    let functions = [done.function(machine)?, failed.function(machine)?];
    machine.then(promise, functions.map(Value::Node), None)
}

fn to_promise<'p>(machine: &mut Machine<'p>, result: Completion<'p>) -> Result<HeapId, Trap> {
    let constructor = Value::Node(Intrinsic::Promise.id());
    let promise = result.and_then(|value| machine.promise_of(&constructor, value));
    match machine.caught(promise)? {
        Ok(promise) => Ok(promise),
        Err(reason) => settled(machine, Err(reason)),
    }
}

/// Calls a method of a stream's hooks, and returns the promise of its result.
pub(super) fn call_hook<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    name: &str,
    argument: Value<'p>,
) -> Result<HeapId, Trap> {
    let result = match machine.field(id, stream::HOOKS) {
        Value::Undefined => Ok(Value::Undefined),
        hooks => machine.invoke(&hooks, name, &[argument]),
    };
    to_promise(machine, result)
}

/// Calls one of two built-ins with `owner` once a promise has settled. For work that happens once per stream.
pub(super) fn upon(
    machine: &mut Machine<'_>,
    promise: HeapId,
    owner: HeapId,
    [done, failed]: [&str; 2],
) -> Result<(), Trap> {
    let done = machine.new_native(done, [Slot::Node(owner)])?;
    let failed = machine.new_native(failed, [Slot::Node(owner)])?;
    machine.then(promise, [done, failed], None)
}

/// Creates a promise that has settled.
pub(super) fn settled<'p>(
    machine: &mut Machine<'p>,
    outcome: Result<Value<'p>, Value<'p>>,
) -> Result<HeapId, Trap> {
    let promise = machine.new_promise()?;
    machine.settle(promise, outcome).map(|()| promise)
}

/// Settles the promise in a slot, if there is one.
pub(super) fn settle_field<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    at: usize,
    outcome: Result<Value<'p>, Value<'p>>,
) -> Result<(), Trap> {
    match machine.link(id, at) {
        Some(promise) => machine.settle(promise, outcome),
        None => Ok(()),
    }
}

/// Makes a slot hold a rejected promise, such as `closed`, for which the script need not have a handler.
pub(super) fn reject_field<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    at: usize,
    reason: Value<'p>,
) -> Result<(), Trap> {
    let pending = machine
        .link(id, at)
        .filter(|promise| machine.outcome(*promise).is_none());
    let promise = match pending {
        Some(promise) => promise,
        None => machine.new_promise()?,
    };
    machine.set_field(id, at, promise);
    let has_listener = machine.has_listener(promise);
    machine.node_mut(promise).set_flag(Flags::HANDLED, true);
    machine.settle(promise, Err(reason))?;
    if !has_listener {
        machine.note_handled(&reason);
    }
    Ok(())
}

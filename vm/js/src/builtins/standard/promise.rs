//! `Promise`, its combinators, and `queueMicrotask`.

use super::Library;
use crate::builtins::support::{argument, natives};
use crate::data::ErrorKind;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, Flags, HeapNode, Intrinsic, Slot};
use crate::machine::natives::Family;
use crate::machine::standard::{Capability, Completion};
use crate::machine::{Machine, is_truthy};

pub(super) static LIBRARY: Library = Library {
    families: &[&Family {
        natives: natives! {
            "Promise" / 1 => |machine, _, _| Err(machine.type_error("`Promise` cannot be called without `new`"));
            "new Promise" / 1 => construct;
            "get Promise[@@species]" / 0 => |_, this, _| Ok(*this);
            "Promise.resolve" / 1 => resolve;
            "Promise.reject" / 1 => reject;
            "Promise.withResolvers" / 0 => with_resolvers;
            "Promise.all" / 1 => |machine, this, arguments| combine(machine, this, arguments, Combinator::All);
            "Promise.allSettled" / 1 => |machine, this, arguments| combine(machine, this, arguments, Combinator::AllSettled);
            "Promise.any" / 1 => |machine, this, arguments| combine(machine, this, arguments, Combinator::Any);
            "Promise.race" / 1 => |machine, this, arguments| combine(machine, this, arguments, Combinator::Race);
            "Promise.prototype.then" / 2 => then;
            "Promise.prototype.catch" / 1 => |machine, this, arguments| machine.invoke(this, "then", &[Value::Undefined, *argument(arguments, 0)]);
            "Promise.prototype.finally" / 1 => finally;
            "queueMicrotask" / 1 => queue_microtask;
            "#resolve" / 1 => |machine, _, arguments| settle_once(machine, Ok(*argument(arguments, 0)));
            "#reject" / 1 => |machine, _, arguments| settle_once(machine, Err(*argument(arguments, 0)));
            "#capture" / 2 => capture;
            "#collect" / 1 => collect;
            "#finally" / 1 => run_finally;
            "#afterFinally" / 0 => after_finally;
        },
        constants: &[],
    }],
    setup: |realm| realm.tag(Intrinsic::PromisePrototype, "Promise"),
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Combinator {
    All,
    AllSettled,
    Any,
    Race,
}

/// The slots of the record that the callbacks of one combinator share. The results follow them.
const REMAINING: usize = 0;
const FINISH: usize = 1;
const IS_ANY: usize = 2;
const RESULTS: usize = 3;

/// Returns a node in the state of the running built-in.
fn own_node(machine: &mut Machine<'_>, at: usize) -> Result<HeapId, Trap> {
    machine.require_node(
        &machine.field(machine.callee(), at),
        "the state of a built-in",
    )
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let executor = argument(arguments, 0);
    machine.require_function(executor)?;
    let prototype = machine.prototype_for(new_target, Intrinsic::PromisePrototype)?;
    let promise = machine.allocate(HeapNode::new(Class::Promise, Some(prototype)))?;
    let (resolve, reject) = machine.resolving_functions(promise)?;
    let result = machine.call(executor, &[resolve, reject]);
    if let Err(reason) = machine.caught(result)? {
        machine.call(&reject, &[reason])?;
    }
    Ok(Value::Node(promise))
}

/// Implements the `resolve` and `reject` functions of a promise, which share a record.
fn settle_once<'p>(
    machine: &mut Machine<'p>,
    outcome: Result<Value<'p>, Value<'p>>,
) -> Completion<'p> {
    let once = own_node(machine, 0)?;
    if let Some(promise) = machine.node(once).slot(0).as_node() {
        machine.set_field(once, 0, Slot::Undefined);
        // A promise that now follows another has not settled yet.
        if !outcome.is_ok_and(|value| machine.node_of(&value, Class::Promise).is_some()) {
            machine.abandon(once, true, outcome.is_err());
        }
        machine.complete(
            &Capability {
                promise,
                functions: None,
            },
            outcome,
        )?;
    }
    Ok(Value::Undefined)
}

/// The executor with which the capability of a subclass is created.
fn capture<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let record = own_node(machine, 0)?;
    if !(machine.field(record, 0).is_undefined() && machine.field(record, 1).is_undefined()) {
        return Err(machine.type_error("the executor of a promise was called twice"));
    }
    (0..2).for_each(|at| machine.set_field(record, at, *argument(arguments, at)));
    Ok(Value::Undefined)
}

fn resolve<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.require_node(this, "the receiver of `Promise.resolve`")?;
    machine
        .promise_of(this, *argument(arguments, 0))
        .map(Value::Node)
}

fn reject<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let capability = machine.capability(this)?;
    machine
        .complete(&capability, Err(*argument(arguments, 0)))
        .map(|()| Value::Node(capability.promise))
}

/// Creates a promise together with `resolve` and `reject` functions that scripts can call.
fn with_functions<'p>(
    machine: &mut Machine<'p>,
    constructor: &Value<'p>,
) -> Result<(HeapId, Value<'p>, Value<'p>), Trap> {
    let Capability { promise, functions } = machine.capability(constructor)?;
    let (resolve, reject) = functions.map_or_else(|| machine.resolving_functions(promise), Ok)?;
    Ok((promise, resolve, reject))
}

fn with_resolvers<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let (promise, resolve, reject) = with_functions(machine, this)?;
    machine
        .object_of([
            ("promise", Value::Node(promise)),
            ("resolve", resolve),
            ("reject", reject),
        ])
        .map(Value::Node)
}

fn then<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let promise = machine.require_class(this, Class::Promise, "Promise.prototype.then")?;
    let constructor = machine.species(promise, Intrinsic::Promise)?;
    let result = machine.capability(&constructor)?;
    machine.then(
        promise,
        [*argument(arguments, 0), *argument(arguments, 1)],
        Some(&result),
    )?;
    Ok(Value::Node(result.promise))
}

fn finally<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let promise = machine.require_node(this, "the receiver of `finally`")?;
    let (constructor, callback) = (
        machine.species(promise, Intrinsic::Promise)?,
        *argument(arguments, 0),
    );
    let mut wrap = |is_rejected: bool| {
        if callback.is_function() {
            machine.new_native(
                "#finally",
                [callback.into(), constructor.into(), is_rejected.into()],
            )
        } else {
            Ok(callback)
        }
    };
    let callbacks = [wrap(false)?, wrap(true)?];
    machine.invoke(this, "then", &callbacks)
}

/// Calls the callback of `finally`, and restores the original outcome once its result has settled.
fn run_finally<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let [callback, constructor, is_rejected] =
        [0, 1, 2].map(|at| machine.field(machine.callee(), at));
    let result = machine.call(&callback, &[])?;
    let promise = machine.promise_of(&constructor, result)?;
    let restore = machine.new_native(
        "#afterFinally",
        [(*argument(arguments, 0)).into(), is_rejected.into()],
    )?;
    machine.invoke(&Value::Node(promise), "then", &[restore])
}

fn after_finally<'p>(machine: &mut Machine<'p>, _: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let [value, is_rejected] = [0, 1].map(|at| machine.field(machine.callee(), at));
    if is_truthy(&is_rejected) {
        Err(machine.throw(value))
    } else {
        Ok(value)
    }
}

fn queue_microtask<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.require_function(argument(arguments, 0))?;
    let callback = machine.require_node(argument(arguments, 0), "the callback")?;
    machine.enqueue_call(callback).map(|()| Value::Undefined)
}

fn combine<'p>(
    machine: &mut Machine<'p>,
    constructor: &Value<'p>,
    arguments: &[Value<'p>],
    kind: Combinator,
) -> Completion<'p> {
    let (promise, resolve, reject) = with_functions(machine, constructor)?;
    let finish = if kind == Combinator::Any {
        reject
    } else {
        resolve
    };
    let shared = machine.allocate(HeapNode::internal(
        Class::Record,
        [1.0.into(), finish.into(), (kind == Combinator::Any).into()],
    ))?;
    let mut listen = || {
        let convert = machine.get_of(constructor, "resolve")?;
        machine.require_function(&convert)?;
        let cursor = machine.cursor(argument(arguments, 0))?;
        machine.for_each_value(cursor, |machine, input| {
            let input = machine.call_with_receiver(&convert, constructor, &[input])?;
            let callbacks = match kind {
                Combinator::All => [collectors(machine, shared, [""])?[0], reject],
                Combinator::AllSettled => collectors(machine, shared, ["fulfilled", "rejected"])?,
                Combinator::Any => [resolve, collectors(machine, shared, [""])?[0]],
                Combinator::Race => [resolve, reject],
            };
            let then = machine.get_of(&input, "then")?;
            machine.state.combinator = machine.node_of(&Value::Node(promise), Class::Promise);
            let added = machine.call_with_receiver(&then, &input, &callbacks);
            machine.state.combinator = None;
            added.map(drop)
        })?;
        if kind == Combinator::Race {
            Ok(Value::Undefined)
        } else {
            count_down(machine, shared)
        }
    };
    let result = listen();
    if let Err(reason) = machine.caught(result)? {
        machine.call(&reject, &[reason])?;
    }
    Ok(Value::Node(promise))
}

/// Reserves the next result of a combinator, and returns a callback that stores it for each `status`.
fn collectors<'p, const N: usize>(
    machine: &mut Machine<'p>,
    shared: HeapId,
    statuses: [&str; N],
) -> Result<[Value<'p>; N], Trap> {
    let node = machine.node(shared);
    let (position, remaining) = (
        node.slots.len() as f64,
        node.slot(REMAINING).as_number().unwrap_or(0.0),
    );
    machine.set_field(shared, REMAINING, remaining + 1.0);
    machine.append(shared, Slot::Empty)?;
    let mut callbacks = [Value::Undefined; N];
    for (callback, status) in callbacks.iter_mut().zip(statuses) {
        *callback =
            machine.new_native("#collect", [shared.into(), position.into(), status.into()])?;
    }
    Ok(callbacks)
}

fn collect<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (shared, callee) = (own_node(machine, 0)?, machine.callee());
    let is_open = |at: &usize| machine.node(shared).slot(*at).is_empty();
    let Some(position) = machine.field(callee, 1).as_index().filter(is_open) else {
        return Ok(Value::Undefined);
    };
    let (status, value) = (machine.field(callee, 2), *argument(arguments, 0));
    let result = match status.as_text().filter(|status| !status.is_empty()) {
        Some(text) => Value::Node(machine.object_of([
            ("status", status),
            (
                if *text == *"fulfilled" {
                    "value"
                } else {
                    "reason"
                },
                value,
            ),
        ])?),
        None => value,
    };
    machine.set_field(shared, position, result);
    count_down(machine, shared)
}

/// Counts one result, and settles the combinator after the last.
fn count_down<'p>(machine: &mut Machine<'p>, shared: HeapId) -> Completion<'p> {
    let remaining = machine
        .node(shared)
        .slot(REMAINING)
        .as_number()
        .unwrap_or(0.0)
        - 1.0;
    machine.set_field(shared, REMAINING, remaining);
    if remaining > 0.0 || machine.node(shared).has(Flags::DONE) {
        return Ok(Value::Undefined);
    }
    machine.node_mut(shared).set_flag(Flags::DONE, true);
    let results = machine.fields(shared, RESULTS)?;
    let mut result = machine.new_array(results)?;
    if is_truthy(&machine.field(shared, IS_ANY)) {
        let error = machine.new_error(ErrorKind::Error, "all promises were rejected");
        machine.node_mut(error).prototype = Some(Intrinsic::AggregateErrorPrototype.id());
        machine.insert(error, "errors", result, Attributes::METHOD)?;
        result = Value::Node(error);
    }
    machine.call(&machine.field(shared, FINISH), &[result])
}

//! The operations that compiled code calls for syntax that has no instruction of its own.

use super::{Library, Realm};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::data::{Data, ErrorKind};
use crate::image::{Attributes, Class, Entry, Flags, HeapNode, Intrinsic, Key, Slot, Table};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor, PROPERTY_BYTES};

pub(super) static LIBRARY: Library = Library {
    families: &[&Family {
        natives: natives! {
            "#nothing" / 0 => |_, _, _| Ok(Value::Undefined);
            "#runtime" / 0 => |_, _, _| Ok(Intrinsic::Runtime.value());
            "#global" / 0 => |_, _, _| Ok(Intrinsic::GlobalObject.value());
            "#hole" / 0 => |_, _, _| Ok(Value::Uninitialised);
            "#instanceof" / 2 => |machine, _, arguments| machine.instance_of(argument(arguments, 0), argument(arguments, 1)).map(Value::boolean);
            "#toNumeric" / 1 => |machine, _, arguments| machine.to_numeric(argument(arguments, 0));
            "#bigint" / 1 => |machine, _, arguments| machine.to_bigint(argument(arguments, 0)).map(Value::BigInt);
            "#regexp" / 1 => regular_expression;
            "#template" / 2 => template;
            "#arguments" / 1 => arguments_object;
            "#rest" / 2 => rest;
            "#fail" / 2 => fail;
            "#throwTypeError" / 0 => |machine, _, _| Err(machine.type_error("`caller`, `callee` and `arguments` are not available in strict mode"));
            "#setGlobal" / 3 => set_global;
            "#close" / 1 => close;
            "#abort" / 2 => abort;
            "#namespace" / 0 => namespace;
            "#exportAll" / 3 => export_all;
            "#export" / 3 => export;
            "#require" / 1 => require;
            "#import" / 1 => import;
            "#imported" / 2 => imported;
            "#awaitAtTopLevel" / 1 => await_at_top_level;
            "#statement" / 1 => statement;
        },
        constants: &[],
    }],
    setup,
};

fn setup(realm: &mut Realm) {
    for (name, value) in [
        ("undefined", Slot::Undefined),
        ("NaN", f64::NAN.into()),
        ("Infinity", f64::INFINITY.into()),
    ] {
        realm.value(Intrinsic::GlobalObject, name, value, Attributes::NONE);
    }
}

/// Creates the object of a regular expression literal.
fn regular_expression<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    match argument(arguments, 0) {
        Value::Frozen(literal @ Data::RegExp(_)) => machine.thaw(literal),
        other => Ok(*other),
    }
}

/// Turns the arrays of cooked and raw strings into the first argument of a tag function.
fn template<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let strings = machine.require_node(argument(arguments, 0), "a template")?;
    let raw = machine.require_node(argument(arguments, 1), "a template")?;
    machine.insert(strings, "raw", raw, Attributes::NONE)?;
    let fixed = Descriptor {
        writable: Some(false),
        configurable: Some(false),
        ..Descriptor::default()
    };
    for array in [raw, strings] {
        for key in machine.own_keys(array)? {
            machine.define(array, key, fixed)?;
        }
        machine.try_prevent_extensions(array)?;
    }
    Ok(Value::Node(strings))
}

/// Creates `arguments` from the array of all arguments.
fn arguments_object<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let values = machine.list_of(argument(arguments, 0))?;
    let object = machine.allocate(HeapNode::new(
        Class::Arguments,
        Some(Intrinsic::ObjectPrototype.id()),
    ))?;
    let thrower = Slot::Node(Intrinsic::ThrowTypeError.id());
    let callee = machine.allocate(HeapNode::internal(
        Class::Accessor,
        [thrower.clone(), thrower],
    ))?;
    let elements = (0u32..).zip(&values);
    let elements = elements
        .map(|(at, value)| Entry::new(f64::from(at).into(), (*value).into(), Attributes::ALL));
    let iterator = Slot::Symbol(Intrinsic::SymbolIterator.id());
    let named = [
        Entry::new(
            "length".into(),
            (values.len() as f64).into(),
            Attributes::METHOD,
        ),
        Entry::new("callee".into(), callee.into(), Attributes::ACCESSOR),
        Entry::new(
            iterator,
            Intrinsic::ArrayValues.id().into(),
            Attributes::METHOD,
        ),
    ];
    machine.charge((values.len() + named.len()) * PROPERTY_BYTES)?;
    machine.node_mut(object).properties = Table::of(elements.chain(named).collect());
    Ok(Value::Node(object))
}

/// Returns the arguments from an index on, for the rest parameter of a function that also uses `arguments`.
fn rest<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let all = machine.require_node(argument(arguments, 0), "the arguments")?;
    let rest = machine.fields(all, argument(arguments, 1).as_index().unwrap_or(0))?;
    machine.new_array(rest)
}

/// Throws an error, given the position of its kind in [`ErrorKind::ALL`] and its message.
fn fail<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let kind = argument(arguments, 0)
        .as_index()
        .and_then(|at| ErrorKind::ALL.get(at));
    let message = machine.to_text(argument(arguments, 1))?;
    Err(machine.error(
        kind.copied().unwrap_or(ErrorKind::Error),
        message.to_string(),
    ))
}

/// Assigns to an undeclared name, given the value, the name, and whether sloppy mode allows a new global.
fn set_global<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (global, key) = (
        Intrinsic::GlobalObject.id(),
        machine.to_property_key(argument(arguments, 1))?,
    );
    if !crate::machine::is_truthy(argument(arguments, 2)) && !machine.has(global, &key)? {
        return Err(machine.error(ErrorKind::ReferenceError, format!("{key} is not defined")));
    }
    machine
        .set(global, key, *argument(arguments, 0))
        .map(|()| Value::Undefined)
}

/// Closes the iterator of a loop or a pattern that ends early.
fn close<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let cursor = machine.require_node(argument(arguments, 0), "an iterator")?;
    machine.close_cursor(cursor).map(|()| Value::Undefined)
}

/// Closes an iterator because a value is thrown, and returns that value.
fn abort<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let thrown = *argument(arguments, 0);
    let closed = close(
        machine,
        &Value::Undefined,
        &arguments[arguments.len().min(1)..],
    );
    match machine.returned_value(&thrown) {
        Some(_) => closed.map(|_| thrown),
        None => machine.caught(closed).map(|_| thrown),
    }
}

/// Creates the object of `import * as`.
fn namespace<'p>(machine: &mut Machine<'p>, _: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let object =
        machine.allocate(HeapNode::new(Class::Object, None).with_flag(Flags::NOT_EXTENSIBLE))?;
    machine.insert(
        object,
        Intrinsic::SymbolToStringTag,
        "Module",
        Attributes::NONE,
    )?;
    Ok(Value::Node(object))
}

/// Adds a module variable to a namespace under a name, and returns the namespace.
fn export<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let object = machine.require_node(argument(arguments, 0), "a namespace")?;
    let key = machine.to_property_key(argument(arguments, 1))?;
    let variable = machine.module_variable(argument(arguments, 2).as_index().unwrap_or(0) as u32)?;
    machine.insert(
        object,
        key,
        Slot::Variable(variable),
        Attributes::ENUMERABLE,
    )?;
    Ok(Value::Node(object))
}

/// Adds the properties of an object to a namespace that does not have them yet, and returns the namespace. The third
/// argument is 1 if that includes `default`.
fn export_all<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_node(argument(arguments, 0), "a namespace")?;
    let has_default = argument(arguments, 2).as_index() == Some(1);
    let Some(source) = argument(arguments, 1).as_node() else {
        return Ok(Value::Node(object));
    };
    for key in machine.own_keys(source)? {
        let is_new = machine.node(object).properties.get(key.slot()).is_none();
        if is_new
            && (has_default || key != Key::from("default"))
            && machine.is_enumerable(source, &key)?
        {
            let value = machine.get(source, key.clone())?;
            machine.insert(object, key, value, Attributes::ENUMERABLE)?;
        }
    }
    Ok(Value::Node(object))
}

/// Returns the exports of a CommonJS module, given its `module` object. Until the module first runs, that object's
/// `load` property holds its code.
fn require<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let module = machine.require_node(argument(arguments, 0), "a module")?;
    let load = machine.get(module, "load")?;
    if load.is_function() {
        machine.delete(module, Key::from("load"))?;
        let exports = Value::Node(machine.object_of([])?);
        machine.set(module, "exports", exports)?;
        let loaded = machine.call_with_receiver(&load, &exports, &[Value::Node(module), exports]);
        if let Err(trap) = loaded {
            // The next `require` must not receive the incomplete exports.
            machine.set(module, "load", load)?;
            return Err(trap);
        }
    }
    machine.get(module, "exports")
}

/// Implements `import(…)` of a file that is part of the program, given its namespace and, if it has thrown while it was
/// loaded, an array with the error.
fn imported<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let promise = machine.new_promise()?;
    match argument(arguments, 1).as_node() {
        Some(failure) => machine.settle(promise, Err(machine.field(failure, 0)))?,
        None => machine.resolve_promise(promise, *argument(arguments, 0))?,
    }
    Ok(Value::Node(promise))
}

/// Implements `await` outside a function. A deploy has no other source of progress than the queued jobs.
fn await_at_top_level<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let promise = imported(machine, this, arguments)?;
    let promise = machine.require_node(&promise, "a promise")?;
    machine.node_mut(promise).set_flag(Flags::HANDLED, true);
    loop {
        let has_run = machine.run_job()?;
        match machine.outcome(promise) {
            Some(outcome) => return outcome.map_err(|thrown| machine.throw(thrown)),
            None if has_run => {}
            None => {
                let message = "this top-level `await` never ends, because a deploy performs no I/O and has no \
                               timers; move it into a worker";
                return Err(crate::error::Trap::fatal(crate::codes::STAGE, message));
            }
        }
    }
}

/// Implements any other `import(…)`. It rejects, so that a package with a fallback for a missing module still works.
fn import<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let failed = machine
        .to_text(argument(arguments, 0))
        .and_then(|specifier| {
            machine.charge(specifier.byte_size())?;
            Err(machine.type_error(format!(
                "cannot load '{specifier}': `import(…)` is not supported in a worker"
            )))
        });
    let (outcome, promise) = (machine.caught(failed)?, machine.new_promise()?);
    machine
        .settle(promise, outcome)
        .map(|()| Value::Node(promise))
}

/// Marks the start of a top-level statement.
fn statement<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.begin_statement(argument(arguments, 0).as_index().unwrap_or(0) as u32);
    Ok(Value::Undefined)
}

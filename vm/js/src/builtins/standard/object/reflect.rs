//! `Reflect`, which exposes the internal methods of objects, and `Proxy`, which intercepts them.

use super::properties::{descriptor_of, key_array, prototype_of, to_prototype};
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, Flags, HeapNode, Key, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Reflect.apply" / 3 => apply;
        "Reflect.construct" / 2 => construct;
        "Reflect.defineProperty" / 3 => define_property;
        "Reflect.deleteProperty" / 2 => |machine, _, arguments| property(machine, arguments).and_then(|(object, key)| machine.try_delete(object, &key)).map(Value::boolean);
        "Reflect.get" / 2 => get;
        "Reflect.getOwnPropertyDescriptor" / 2 => |machine, _, arguments| property(machine, arguments).and_then(|(object, key)| descriptor_of(machine, object, &key));
        "Reflect.getPrototypeOf" / 1 => |machine, _, arguments| target(machine, arguments).and_then(|object| prototype_of(machine, &Value::Node(object)));
        "Reflect.has" / 2 => |machine, _, arguments| property(machine, arguments).and_then(|(object, key)| machine.has(object, key)).map(Value::boolean);
        "Reflect.isExtensible" / 1 => |machine, _, arguments| target(machine, arguments).and_then(|object| machine.is_extensible(object)).map(Value::boolean);
        "Reflect.ownKeys" / 1 => own_keys;
        "Reflect.preventExtensions" / 1 => |machine, _, arguments| target(machine, arguments).and_then(|object| machine.try_prevent_extensions(object)).map(Value::boolean);
        "Reflect.set" / 3 => set;
        "Reflect.setPrototypeOf" / 2 => set_prototype_of;
        "Proxy" / 2 => |machine, _, _| Err(machine.type_error("`Proxy` cannot be called without `new`"));
        "new Proxy" / 2 => |machine, _, arguments| new_proxy(machine, arguments).map(Value::Node);
        "Proxy.revocable" / 2 => revocable;
        "#revoke" / 0 => revoke;
    },
    constants: &[],
};

/// Returns the first argument, which must be an object. An address passes for one, as `typeof` reports.
fn target<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>]) -> Result<HeapId, Trap> {
    match argument(arguments, 0) {
        address @ Value::Frozen(_) => machine.to_object(address),
        other => machine.require_node(other, "the target"),
    }
}

/// Returns the object and the key in the first two arguments.
fn property<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>]) -> Result<(HeapId, Key), Trap> {
    Ok((
        target(machine, arguments)?,
        machine.to_property_key(argument(arguments, 1))?,
    ))
}

fn apply<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let function = argument(arguments, 0);
    machine.require_function(function)?;
    let passed = machine.list_of(argument(arguments, 2))?;
    machine.call_with_receiver(function, argument(arguments, 1), &passed)
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let constructor = argument(arguments, 0);
    let new_target = arguments.get(2).unwrap_or(constructor);
    for value in [constructor, new_target] {
        if !machine.is_constructor(value) {
            return Err(
                machine.type_error(format!("{} is not a constructor", machine.describe(value)))
            );
        }
    }
    let passed = machine.list_of(argument(arguments, 1))?;
    machine
        .construct_for(constructor, &passed, *new_target)
        .map(Value::Node)
}

fn define_property<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (object, key) = property(machine, arguments)?;
    machine.note_computed_key(key.slot().as_text());
    let descriptor = machine.to_descriptor(argument(arguments, 2))?;
    machine
        .try_define(object, &key, descriptor)
        .map(Value::boolean)
}

fn get<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let (object, key) = property(machine, arguments)?;
    let receiver = arguments.get(2).copied().unwrap_or(Value::Node(object));
    machine.get_for(object, &key, receiver)
}

fn set<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let (object, key) = property(machine, arguments)?;
    machine.note_computed_key(key.slot().as_text());
    let receiver = arguments.get(3).copied().unwrap_or(Value::Node(object));
    machine
        .try_set(object, &key, *argument(arguments, 2), receiver)
        .map(Value::boolean)
}

fn own_keys<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = target(machine, arguments)?;
    let keys = machine.own_keys(object)?;
    key_array(machine, &keys)
}

fn set_prototype_of<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = target(machine, arguments)?;
    let prototype = to_prototype(machine, argument(arguments, 1))?;
    machine
        .try_set_prototype(object, prototype)
        .map(Value::boolean)
}

/// `ProxyCreate`
fn new_proxy<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>]) -> Result<HeapId, Trap> {
    let target = machine.require_node(argument(arguments, 0), "the target of a proxy")?;
    let handler = machine.require_node(argument(arguments, 1), "the handler of a proxy")?;
    let mut node = HeapNode::internal(Class::Proxy, [target.into(), handler.into()]);
    node.set_flag(
        Flags::CONSTRUCTOR,
        machine.is_constructor(&Value::Node(target)),
    );
    machine.allocate_marked(node, target.is_marked())
}

fn revocable<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let proxy = new_proxy(machine, arguments)?;
    let revoke = machine.new_native("#revoke", [Slot::Node(proxy)])?;
    machine
        .object_of([("proxy", Value::Node(proxy)), ("revoke", revoke)])
        .map(Value::Node)
}

fn revoke<'p>(machine: &mut Machine<'p>, _: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let function = machine.callee();
    if let Some(proxy) = machine.node_of(&machine.field(function, 0), Class::Proxy) {
        machine.set_field(function, 0, Slot::Null);
        (0..2).for_each(|at| machine.set_field(proxy, at, Slot::Null));
    }
    Ok(Value::Undefined)
}

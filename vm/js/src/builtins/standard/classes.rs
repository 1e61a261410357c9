//! The operations that compiled code calls for classes, methods and `super`.

use super::Library;
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::symbol;
use crate::image::{Attributes, Class, HeapNode, Intrinsic, Key, Slot};
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor};
use crate::machine::{Machine, is_truthy};

pub(super) static LIBRARY: Library = Library {
    families: &[&Family {
        natives: natives! {
            "#class" / 2 => class;
            "#method" / 5 => method;
            "#name" / 2 => name;
            "#privateName" / 1 => private_name;
            "#privateMethod" / 4 => private_method;
            "#setFields" / 2 => set_fields;
            "#initialise" / 2 => initialise;
            "#requireNew" / 1 => require_new;
            "#parent" / 1 => parent;
            "#setPrototype" / 2 => set_prototype;
            "#getSuper" / 3 => get_super;
            "#setSuper" / 4 => set_super;
        },
        constants: &[],
    }],
    setup: |_| {},
};

fn object<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    at: usize,
) -> Result<HeapId, Trap> {
    machine.require_node(argument(arguments, at), "the prototype of `super`")
}

/// Links a constructor to its parent class, if it has one, and returns its new prototype.
fn class<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let constructor = object(machine, arguments, 0)?;
    let inherited = match arguments.get(1) {
        None => Some(Intrinsic::ObjectPrototype.id()),
        Some(Value::Null) => None,
        Some(parent) => {
            let prototype = machine
                .is_constructor(parent)
                .then(|| machine.get_of(parent, "prototype"))
                .transpose()?;
            let Some(prototype @ (Value::Node(_) | Value::Null)) = prototype else {
                return Err(machine.type_error(format!(
                    "a class cannot extend {}: it is not a constructor",
                    machine.describe(parent)
                )));
            };
            machine.node_mut(constructor).prototype = parent.as_node();
            prototype.as_node()
        }
    };
    let prototype = machine.allocate(HeapNode::new(Class::Object, inherited))?;
    machine.materialise(constructor)?;
    machine.insert(prototype, "constructor", constructor, Attributes::METHOD)?;
    machine.insert(constructor, "prototype", prototype, Attributes::NONE)?;
    Ok(Value::Node(prototype))
}

/// Defines a method and returns its holder, given the holder, the key, the function, its kind (0 for a method, 1 for a
/// getter, 2 for a setter) and whether it is enumerable.
fn method<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let (holder, key) = (
        object(machine, arguments, 0)?,
        machine.to_property_key(argument(arguments, 1))?,
    );
    let (function, kind) = (*argument(arguments, 2), argument(arguments, 3).as_index());
    if let Some(id) = function.as_node().filter(|id| {
        machine
            .code
            .functions
            .get(machine.node(*id).word as usize)
            .is_some_and(|code| code.name.is_empty())
    }) {
        machine.set_function_name(id, &key, ["", "get ", "set "][kind.unwrap_or(0).min(2)])?;
    }
    let common = Descriptor {
        enumerable: Some(is_truthy(argument(arguments, 4))),
        configurable: Some(true),
        ..Descriptor::default()
    };
    let descriptor = match kind {
        Some(1) => Descriptor {
            get: Some(function),
            ..common
        },
        Some(2) => Descriptor {
            set: Some(function),
            ..common
        },
        _ => Descriptor {
            value: Some(function),
            writable: Some(true),
            ..common
        },
    };
    machine
        .define(holder, key, descriptor)
        .map(|()| Value::Node(holder))
}

/// Names an anonymous function or class after a computed key, and returns it.
fn name<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let (function, key) = (
        object(machine, arguments, 0)?,
        machine.to_property_key(argument(arguments, 1))?,
    );
    let current = machine
        .own_descriptor(function, &Key::from("name"))?
        .and_then(|own| own.value);
    if current
        .and_then(|name| name.as_text())
        .is_some_and(|name| name.is_empty())
    {
        machine.set_function_name(function, &key, "")?;
    }
    Ok(Value::Node(function))
}

fn private_name<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let node = HeapNode::internal(Class::Symbol, [Slot::from(*argument(arguments, 0))]);
    machine.allocate_marked(node, true).map(Value::Symbol)
}

/// Attaches a function to a private name, given the name, the function, its kind as for `#method`, and the brand.
fn private_method<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    if let Value::Symbol(name) = argument(arguments, 0) {
        let kind = argument(arguments, 2).as_index();
        let node = machine.node_mut(*name);
        node.word = if kind == Some(0) {
            symbol::IS_METHOD
        } else {
            symbol::IS_ACCESSOR
        };
        node.set_slot(symbol::BRAND, *argument(arguments, 3));
        node.set_slot(
            if kind == Some(2) {
                symbol::SETTER
            } else {
                symbol::METHOD
            },
            *argument(arguments, 1),
        );
    }
    Ok(Value::Undefined)
}

/// Attaches to a constructor the function that initialises the fields of its instances.
fn set_fields<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let constructor = object(machine, arguments, 0)?;
    machine.insert(
        constructor,
        Intrinsic::Fields,
        *argument(arguments, 1),
        Attributes::NONE,
    )?;
    Ok(Value::Undefined)
}

/// Initialises the fields that a constructor's class declares, and returns the instance.
fn initialise<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (instance, constructor) = (*argument(arguments, 0), object(machine, arguments, 1)?);
    if let Some(entry) = machine
        .node(constructor)
        .properties
        .get(Key::from(Intrinsic::Fields).slot())
    {
        machine.call_with_receiver(&machine.load(&entry.value), &instance, &[])?;
    }
    Ok(instance)
}

/// Returns `new.target`, or throws if a class is called without `new`.
fn require_new<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    match argument(arguments, 0) {
        Value::Undefined => Err(machine.type_error("a class cannot be called without `new`")),
        new_target => Ok(*new_target),
    }
}

/// Returns the prototype of a constructor, or of the object that holds a method.
fn parent<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let home = object(machine, arguments, 0)?;
    Ok(machine.prototype(home)?.map_or(Value::Null, Value::Node))
}

/// Implements `__proto__: value` in an object literal, and returns the object.
fn set_prototype<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let literal = object(machine, arguments, 0)?;
    if let prototype @ (Value::Node(_) | Value::Null) = argument(arguments, 1) {
        machine.try_set_prototype(literal, prototype.as_node())?;
    }
    Ok(Value::Node(literal))
}

/// Reads `super[key]`, given `this`, the key and the parent.
fn get_super<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (parent, key) = (
        object(machine, arguments, 2)?,
        machine.to_property_key(argument(arguments, 1))?,
    );
    machine.get_for(parent, &key, *argument(arguments, 0))
}

/// Writes `super[key]` and returns the value, given `this`, the key, the parent and the value.
fn set_super<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (parent, key) = (
        object(machine, arguments, 2)?,
        machine.to_property_key(argument(arguments, 1))?,
    );
    let value = *argument(arguments, 3);
    if machine.try_set(parent, &key, value, *argument(arguments, 0))? {
        Ok(value)
    } else {
        Err(machine.type_error(format!("cannot set '{key}' through `super`")))
    }
}

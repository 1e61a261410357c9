//! `Object.prototype`, including the legacy accessor methods of Annex B.

use super::properties::{prototype_of, require_value, set_prototype};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::{Class, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Object.prototype.hasOwnProperty" / 1 => |machine, this, arguments| Ok(Value::boolean(own(machine, this, arguments)?.is_some()));
        "Object.prototype.isPrototypeOf" / 1 => is_prototype_of;
        "Object.prototype.propertyIsEnumerable" / 1 => |machine, this, arguments| Ok(Value::boolean(own(machine, this, arguments)?.is_some_and(|own| own.enumerable == Some(true))));
        "Object.prototype.toLocaleString" / 0 => |machine, this, _| machine.invoke(this, "toString", &[]);
        "Object.prototype.toString" / 0 => to_string;
        "Object.prototype.valueOf" / 0 => |machine, this, _| machine.to_object(this).map(Value::Node);
        "get Object.prototype.__proto__" / 0 => get_proto;
        "set Object.prototype.__proto__" / 1 => set_proto;
        "Object.prototype.__defineGetter__" / 2 => |machine, this, arguments| define_accessor(machine, this, arguments, true);
        "Object.prototype.__defineSetter__" / 2 => |machine, this, arguments| define_accessor(machine, this, arguments, false);
        "Object.prototype.__lookupGetter__" / 1 => |machine, this, arguments| Ok(look_up(machine, this, arguments)?.get.unwrap_or(Value::Undefined));
        "Object.prototype.__lookupSetter__" / 1 => |machine, this, arguments| Ok(look_up(machine, this, arguments)?.set.unwrap_or(Value::Undefined));
    },
    constants: &[],
};

/// Returns the receiver's own property that the first argument names.
fn own<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Option<Descriptor<'p>>, Trap> {
    let key = machine.to_property_key(argument(arguments, 0))?;
    let object = machine.to_object(this)?;
    machine.own_descriptor(object, &key)
}

fn is_prototype_of<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let Some(mut object) = argument(arguments, 0).as_node() else {
        return Ok(Value::boolean(false));
    };
    let wanted = machine.to_object(this)?;
    while let Some(ancestor) = machine.prototype(object)? {
        if ancestor == wanted {
            return Ok(Value::boolean(true));
        }
        machine.spend(1)?;
        object = ancestor;
    }
    Ok(Value::boolean(false))
}

fn to_string<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let object = match this {
        Value::Undefined => return machine.new_text("[object Undefined]"),
        Value::Null => return machine.new_text("[object Null]"),
        _ => machine.to_object(this)?,
    };
    let is_array = machine.is_array(this)?;
    let node = machine.node(object);
    let default = match (node.class, node.slot(0)) {
        _ if is_array => "[object Array]",
        _ if this.is_function() => "[object Function]",
        (Class::Arguments, _) => "[object Arguments]",
        (Class::Error, _) => "[object Error]",
        (Class::Date, _) => "[object Date]",
        (Class::RegExp, _) => "[object RegExp]",
        (Class::Primitive, Slot::Boolean(_)) => "[object Boolean]",
        (Class::Primitive, Slot::Number(_)) => "[object Number]",
        (Class::Primitive, Slot::Text(_)) => "[object String]",
        _ => "[object Object]",
    };
    match machine.get(object, Intrinsic::SymbolToStringTag)? {
        Value::Text(tag) => machine.new_text(Text::join(
            [&"[object ".into(), tag, &"]".into()].into_iter(),
        )),
        _ => machine.new_text(default),
    }
}

/// In the code of a command tree, `__proto__` is an ordinary key, as it is in a restricted program.
fn get_proto<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    if machine.runs_tree_code() {
        return Ok(Value::Undefined);
    }
    prototype_of(machine, this)
}

fn set_proto<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    require_value(machine, this)?;
    if let (true, Value::Node(object)) = (machine.runs_tree_code(), this) {
        machine.create_property(*object, "__proto__", *argument(arguments, 0))?;
    } else if let prototype @ (Value::Node(_) | Value::Null) = argument(arguments, 0) {
        set_prototype(machine, this, prototype.as_node())?;
    }
    Ok(Value::Undefined)
}

fn define_accessor<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
    is_getter: bool,
) -> Completion<'p> {
    let object = machine.to_object(this)?;
    let function = *argument(arguments, 1);
    machine.require_function(&function)?;
    let key = machine.to_property_key(argument(arguments, 0))?;
    let descriptor = Descriptor {
        get: is_getter.then_some(function),
        set: (!is_getter).then_some(function),
        enumerable: Some(true),
        configurable: Some(true),
        ..Descriptor::default()
    };
    machine
        .define(object, key, descriptor)
        .map(|()| Value::Undefined)
}

/// Returns the own or inherited property that the first argument names, or an empty descriptor.
fn look_up<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Descriptor<'p>, Trap> {
    let mut holder = Some(machine.to_object(this)?);
    let key = machine.to_property_key(argument(arguments, 0))?;
    while let Some(object) = holder {
        if let Some(descriptor) = machine.own_descriptor(object, &key)? {
            return Ok(descriptor);
        }
        machine.spend(1)?;
        holder = machine.prototype(object)?;
    }
    Ok(Descriptor::default())
}

//! `Boolean`, `Symbol`, and the methods of addresses.
//!
//! An address has no `toJSON`: messages must carry the address itself, and `JSON.stringify` writes it directly.

use crate::builtins::standard::Realm;
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::symbol;
use crate::image::{Attributes, Class, HeapNode, Intrinsic, Key, Slot};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Boolean" / 1 => |machine, _, arguments| machine.condition(argument(arguments, 0)).map(Value::boolean);
        "new Boolean" / 1 => construct_boolean;
        "Boolean.prototype.toString" / 0 => |machine, this, _| this_boolean(machine, this).map(|value| machine.text(if value { "true" } else { "false" }));
        "Boolean.prototype.valueOf" / 0 => |machine, this, _| this_boolean(machine, this).map(Value::boolean);
        "Symbol" / 0 => new_symbol;
        "new Symbol" / 0 => |machine, _, _| Err(machine.type_error("`Symbol` is not a constructor; call it without `new`"));
        "Symbol.for" / 1 => symbol_for;
        "Symbol.keyFor" / 1 => key_for;
        "get Symbol.prototype.description" / 0 => |machine, this, _| this_symbol(machine, this).map(|id| machine.field(id, symbol::DESCRIPTION));
        "Symbol.prototype.toString" / 0 => |machine, this, _| this_symbol(machine, this).and_then(|id| machine.new_text(symbol_text(machine, id)));
        "Symbol.prototype.valueOf" / 0 => |machine, this, _| this_symbol(machine, this).map(Value::Symbol);
        "Symbol.prototype[@@toPrimitive]" / 1 => |machine, this, _| this_symbol(machine, this).map(Value::Symbol);
        "Address.prototype.toString" / 0 => address_to_string;
        "Address.prototype.valueOf" / 0 => |machine, this, _| this_address(machine, this);
    },
    constants: &[],
};

pub(super) fn setup(realm: &mut Realm) {
    let prototype = realm.node(Intrinsic::BooleanPrototype.id());
    prototype.class = Class::Primitive;
    prototype.set_slot(0, false);
    let to_primitive = realm.property("Symbol.prototype[@@toPrimitive]");
    realm.value(
        Intrinsic::SymbolPrototype,
        Intrinsic::SymbolToPrimitive,
        to_primitive,
        Attributes::CONFIGURABLE,
    );
    realm.tag(Intrinsic::SymbolPrototype, "Symbol");
    realm.tag(Intrinsic::AddressPrototype, "Address");
}

/// Returns the primitive of a wrapper object, or any other value itself.
fn unwrapped<'p>(machine: &Machine<'p>, value: &Value<'p>) -> Value<'p> {
    let wrapper = machine.node_of(value, Class::Primitive);
    wrapper.map_or(*value, |wrapper| machine.field(wrapper, 0))
}

fn wrong_type<'p>(machine: &mut Machine<'p>, expected: &str, value: &Value<'p>) -> Trap {
    machine.type_error(format!(
        "expected {expected}, got {}",
        machine.describe(value)
    ))
}

fn construct_boolean<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let prototype = machine.prototype_for(new_target, Intrinsic::BooleanPrototype)?;
    let value = Slot::Boolean(is_truthy(argument(arguments, 0)));
    machine
        .allocate(HeapNode::new(Class::Primitive, Some(prototype)).with_slots([value]))
        .map(Value::Node)
}

fn this_boolean<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Result<bool, Trap> {
    match unwrapped(machine, this) {
        Value::Boolean(boolean) => Ok(boolean.get()),
        _ => Err(wrong_type(machine, "a boolean", this)),
    }
}

fn this_symbol<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Result<HeapId, Trap> {
    match unwrapped(machine, this) {
        Value::Symbol(id) => Ok(id),
        _ => Err(wrong_type(machine, "a symbol", this)),
    }
}

fn this_address<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Completion<'p> {
    match unwrapped(machine, this) {
        address @ Value::Frozen(_) => Ok(address),
        _ => Err(wrong_type(machine, "an address", this)),
    }
}

fn address_to_string<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let address = this_address(machine, this)?;
    let text = machine.default_text(&address)?;
    machine.new_text(text)
}

/// `SymbolDescriptiveString`. The caller charges for the result.
pub(in crate::builtins::standard) fn symbol_text(machine: &Machine<'_>, id: HeapId) -> Text {
    let description = machine.node(id).slot(symbol::DESCRIPTION).as_text();
    let description = description.cloned().unwrap_or_default();
    Text::join([&"Symbol(".into(), &description, &")".into()].into_iter())
}

fn new_symbol<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let description = match argument(arguments, 0) {
        Value::Undefined => None,
        description => Some(machine.to_text(description)?),
    };
    machine.new_symbol(description).map(Value::Symbol)
}

fn symbol_for<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let name = machine.to_text(argument(arguments, 0))?;
    machine.spend_on_units(name.len())?;
    let (registry, key) = (Intrinsic::SymbolRegistry.id(), Key::from(name.clone()));
    if let Some(entry) = machine.node(registry).properties.get(key.slot()) {
        return Ok(machine.load(&entry.value));
    }
    let node = HeapNode::internal(Class::Symbol, [Slot::Text(name)]);
    let id = machine.allocate(node.with_word(symbol::IS_REGISTERED))?;
    machine.charge(48)?;
    // Scripts cannot observe the registry, so this does not count as a write to a module object.
    let registry = machine.heap.nodes.get_mut(registry);
    registry
        .properties
        .insert(key.slot(), Slot::Symbol(id), Attributes::ALL);
    Ok(Value::Symbol(id))
}

fn key_for<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    match *argument(arguments, 0) {
        Value::Symbol(id) if machine.node(id).word == symbol::IS_REGISTERED => {
            Ok(machine.field(id, symbol::DESCRIPTION))
        }
        Value::Symbol(_) => Ok(Value::Undefined),
        other => Err(wrong_type(machine, "a symbol", &other)),
    }
}

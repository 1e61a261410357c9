//! `JSON.parse(text, reviver?)`.

use std::borrow::Cow;

use crate::builtins::standard::object::enumerable_keys;
use crate::builtins::support::argument;
use crate::data::value::{NodeId, Value};
use crate::data::{Build, Data, ErrorKind, PropertyTable, read_json};
use crate::error::Trap;
use crate::image::{Attributes, Class, Intrinsic, Key, Node, Slot, Table};
use crate::machine::Machine;
use crate::machine::standard::{Completion, Descriptor};
use crate::text::Text;

pub(super) fn parse<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = machine.to_text(argument(arguments, 0))?;
    machine.spend(text.len() as u64 / 4)?;
    machine.charge(text.len() * 3)?;
    let (limits, semantics) = (machine.limits, machine.semantics);
    let mut builder = NodeBuilder {
        machine,
        trap: None,
    };
    let value = match (
        read_json(&to_utf8(&text), limits, &mut builder, semantics),
        builder.trap,
    ) {
        (_, Some(trap)) => return Err(trap),
        (Err(error), _) => {
            return Err(machine.error(ErrorKind::SyntaxError, format!("JSON: {error}")));
        }
        (Ok(slot), _) => machine.load(&slot),
    };
    match argument(arguments, 1) {
        reviver if reviver.is_function() => revive(machine, value, reviver),
        _ => Ok(value),
    }
}

/// Converts JSON text for the reader. A lone surrogate becomes an escape sequence, so that it survives.
fn to_utf8(text: &Text) -> Cow<'_, str> {
    if let Some(ascii) = text.as_ascii() {
        return Cow::Borrowed(ascii);
    }
    let (mut utf8, mut is_escaped) = (String::with_capacity(text.len()), false);
    for character in char::decode_utf16(text.iter_units()) {
        match &character {
            Ok(character) => utf8.push(*character),
            Err(_) if is_escaped => utf8.push(char::REPLACEMENT_CHARACTER),
            Err(lone) => utf8.push_str(&format!("\\u{:04x}", lone.unpaired_surrogate())),
        }
        is_escaped = !is_escaped && character == Ok('\\');
    }
    Cow::Owned(utf8)
}

struct NodeBuilder<'m, 'p> {
    machine: &'m mut Machine<'p>,
    /// The exceeded limit that has stopped the reader.
    trap: Option<Trap>,
}

impl NodeBuilder<'_, '_> {
    fn add(&mut self, node: Node) -> Result<Slot, String> {
        let spent = self
            .machine
            .spend(1 + (node.slots.len() + node.properties.len()) as u64);
        let added = spent.and_then(|()| self.machine.allocate(node));
        added.map(Slot::Node).map_err(|trap| {
            self.trap = Some(trap);
            String::new()
        })
    }
}

impl Build for &mut NodeBuilder<'_, '_> {
    type Value = Slot;

    fn scalar(&mut self, data: Data) -> Slot {
        Value::of(&data).into()
    }

    fn array(&mut self, items: Vec<Slot>) -> Result<Slot, String> {
        let node = Node::new(Class::Array, Some(Intrinsic::ArrayPrototype.id()));
        self.add(node.with_word(items.len() as u32).with_slots(items))
    }

    fn object(&mut self, properties: PropertyTable<Slot>) -> Result<Slot, String> {
        let pairs = properties
            .into_pairs()
            .map(|(key, value)| (Key::from(key).into(), value));
        self.add(Node::object(Table::of_distinct(pairs)))
    }
}

/// A property whose value is revived after the members of that value.
struct Pending<'p> {
    holder: NodeId,
    key: Key,
    value: Value<'p>,
    /// The keys of the members that remain, last first.
    members: Vec<Key>,
}

impl<'p> Pending<'p> {
    fn of(machine: &mut Machine<'p>, holder: NodeId, key: Key) -> Result<Pending<'p>, Trap> {
        machine.spend(2)?;
        let value = machine.get(holder, &key)?;
        let mut members = Vec::new();
        if let Some(object) = value.as_node() {
            machine.charge(96)?;
            members = match machine.is_array(&value)? {
                true => {
                    let length = machine.length_of(object)?;
                    machine.charge((length as usize).saturating_mul(16))?;
                    (0..length).map(Key::from).collect()
                }
                false => enumerable_keys(machine, object)?,
            };
            members.reverse();
        }
        Ok(Pending {
            holder,
            key,
            value,
            members,
        })
    }
}

/// `InternalizeJSONProperty`
fn revive<'p>(machine: &mut Machine<'p>, value: Value<'p>, reviver: &Value<'p>) -> Completion<'p> {
    let root = machine.object_of([("", value)])?;
    let (mut current, mut outer) = (Pending::of(machine, root, "".into())?, Vec::new());
    loop {
        if let (Some(object), Some(key)) = (current.value.as_node(), current.members.pop()) {
            let member = Pending::of(machine, object, key)?;
            outer.push(std::mem::replace(&mut current, member));
            continue;
        }
        let Pending {
            holder, key, value, ..
        } = current;
        let revived = machine.call_with_receiver(
            reviver,
            &Value::Node(holder),
            &[machine.key_value(&key), value],
        )?;
        let Some(parent) = outer.pop() else {
            return Ok(revived);
        };
        match revived {
            Value::Undefined => machine.try_delete(holder, &key)?,
            _ => machine.try_define(holder, &key, Descriptor::data(revived, Attributes::ALL))?,
        };
        current = parent;
    }
}

//! `JSON.parse(text, reviver?)`.

use std::borrow::Cow;

use super::sources::{SourceBuilder, Sources};
use crate::builtins::standard::object::enumerable_keys;
use crate::builtins::support::argument;
use crate::data::value::{HeapId, Value};
use crate::data::{Build, Data, ErrorKind, PropertyTable, read_json};
use crate::error::Trap;
use crate::image::{Attributes, Class, HeapNode, Intrinsic, Key, Slot, Table};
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
    machine.host.parse_json(&text);
    let reviver = argument(arguments, 1);
    let has_sources = reviver.is_function() && machine.semantics.passes_json_source();
    if has_sources {
        machine.spend(text.len() as u64 / 2)?;
        machine.charge(text.len() * 4)?;
    }
    let (limits, semantics, utf8) = (machine.limits, machine.semantics, to_utf8(&text));
    let mut builder = NodeBuilder {
        machine,
        trap: None,
    };
    let mut sources = Sources::default();
    let read = if has_sources {
        read_json(
            &utf8,
            limits,
            SourceBuilder::new(&mut builder, &text, &mut sources),
            semantics,
        )
        .map(|record| sources.value(record).clone())
    } else {
        read_json(&utf8, limits, &mut builder, semantics)
    };
    let value = match (read, builder.trap) {
        (_, Some(trap)) => return Err(trap),
        (Err(error), _) => {
            return Err(machine.error(ErrorKind::SyntaxError, format!("JSON: {error}")));
        }
        (Ok(slot), _) => machine.load(&slot),
    };
    if reviver.is_function() {
        revive(machine, value, reviver, &sources)
    } else {
        Ok(value)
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
    fn add(&mut self, node: HeapNode) -> Result<Slot, String> {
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
        match data {
            Data::Text(text) => Slot::Text(text),
            other => Slot::from_inline(Value::of(&other)),
        }
    }

    #[inline]
    fn key(&self, key: &str) -> Text {
        let interned = self.machine.code.links.interned.get(key.as_bytes());
        interned.map_or_else(|| Text::from(key), Text::clone)
    }

    fn array(&mut self, items: Vec<Slot>) -> Result<Slot, String> {
        let node = HeapNode::new(Class::Array, Some(Intrinsic::ArrayPrototype.id()));
        self.add(node.with_word(items.len() as u32).with_slots(items))
    }

    fn object(&mut self, properties: PropertyTable<Slot>) -> Result<Slot, String> {
        let pairs = properties
            .into_pairs()
            .map(|(key, value)| (Key::from(key).into(), value));
        self.add(HeapNode::object(Table::of_distinct(pairs)))
    }
}

/// A property whose value is revived after the members of that value.
struct Pending<'p> {
    holder: HeapId,
    key: Key,
    value: Value<'p>,
    /// The keys of the members that remain, last first.
    members: Vec<Key>,
    /// Its record in the [`Sources`], unless the reviver has replaced the value.
    record: Option<usize>,
}

impl<'p> Pending<'p> {
    fn of(
        machine: &mut Machine<'p>,
        (holder, key): (HeapId, Key),
        (sources, record): (&Sources, Option<usize>),
    ) -> Result<Pending<'p>, Trap> {
        machine.spend(2)?;
        let value = machine.get(holder, &key)?;
        let mut members = Vec::new();
        if let Some(object) = value.as_node() {
            machine.charge(96)?;
            members = if machine.is_array(&value)? {
                let length = machine.length_of(object)?;
                machine.charge((length as usize).saturating_mul(16))?;
                (0..length).map(Key::from).collect()
            } else {
                enumerable_keys(machine, object)?
            };
            members.reverse();
        }
        Ok(Pending {
            holder,
            key,
            value,
            members,
            record: record.filter(|record| *sources.value(*record) == Slot::from(value)),
        })
    }
}

/// `InternalizeJSONProperty`
fn revive<'p>(
    machine: &mut Machine<'p>,
    value: Value<'p>,
    reviver: &Value<'p>,
    sources: &Sources,
) -> Completion<'p> {
    let root = machine.object_of([("", value)])?;
    let mut current = Pending::of(machine, (root, "".into()), (sources, sources.root()))?;
    let mut outer = Vec::new();
    loop {
        if let (Some(object), Some(key)) = (current.value.as_node(), current.members.pop()) {
            let record = current
                .record
                .and_then(|record| sources.member(record, &key));
            let member = Pending::of(machine, (object, key), (sources, record))?;
            outer.push(std::mem::replace(&mut current, member));
            continue;
        }
        let Pending {
            holder,
            key,
            value,
            record,
            ..
        } = current;
        let mut arguments = [machine.key_value(&key), value, Value::Undefined];
        let count = 2 + usize::from(sources.root().is_some());
        if count > 2 {
            let source = record.and_then(|record| sources.text(record));
            let source = source.map(|text| ("source", machine.text(text.clone())));
            arguments[2] = Value::Node(machine.object_of(source)?);
        }
        let revived =
            machine.call_with_receiver(reviver, &Value::Node(holder), &arguments[..count])?;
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

//! `structuredClone(value, { transfer }?)`, which returns a mutable deep copy with the same cycles and shared references.

use std::collections::BTreeMap;

use crate::builtins::standard::object::{enumerable_keys, enumerable_value};
use crate::builtins::support::argument;
use crate::data::value::{HeapId, Value};
use crate::data::{Data, ErrorKind};
use crate::error::Trap;
use crate::image::{Attributes, Class, Element, Entries, HeapNode, Intrinsic, Payload, Slot};
use crate::machine::Machine;
use crate::machine::host::Misuse;
use crate::machine::standard::Completion;

pub(super) fn structured_clone<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let transferred = transferred(machine, argument(arguments, 1))?;
    let mut cloner = Cloner::default();
    let root = cloner.copy(machine, *argument(arguments, 0))?;
    while let Some((source, target)) = cloner.unfilled.pop() {
        cloner.fill(machine, source, target)?;
    }
    for buffer in transferred {
        machine.node_mut(buffer).payload = Payload::None;
    }
    Ok(root)
}

/// Returns the buffers that the options list, which are detached after the copy.
fn transferred<'p>(machine: &mut Machine<'p>, options: &Value<'p>) -> Result<Vec<HeapId>, Trap> {
    let mut buffers = Vec::new();
    if let Some(options) = options.as_node()
        && let list @ Value::Node(_) = machine.get(options, "transfer")?
    {
        let cursor = machine.cursor(&list)?;
        machine.for_each_value(cursor, |machine, item| {
            let buffer = machine.node_of(&item, Class::ArrayBuffer);
            match buffer.filter(|buffer| machine.node(*buffer).bytes().is_some()) {
                Some(buffer) => machine.charge(8).map(|()| buffers.push(buffer)),
                None => Err(machine
                    .type_error("only an `ArrayBuffer` that is not detached can be transferred")),
            }
        })?;
    }
    Ok(buffers)
}

#[derive(Default)]
struct Cloner {
    /// The copy of each object, by the index of the original.
    copies: BTreeMap<u32, HeapId>,
    /// The originals and copies of the objects whose contents remain to be copied.
    unfilled: Vec<(HeapId, HeapId)>,
}

impl Cloner {
    /// Returns the copy of a value. An object starts without the values that it contains.
    fn copy<'p>(&mut self, machine: &mut Machine<'p>, value: Value<'p>) -> Completion<'p> {
        machine.spend(1)?;
        let source = match value {
            Value::Node(source) => source,
            Value::Symbol(_) => return Err(machine.type_error("a symbol cannot be cloned")),
            Value::Host(host) => {
                return Err(machine.host.misuse(
                    machine,
                    host,
                    Misuse::Argument("structuredClone"),
                ));
            }
            _ => return Ok(value),
        };
        if let Some(copy) = self.copies.get(&source.index()) {
            return Ok(Value::Node(*copy));
        }
        machine.spend(4)?;
        machine.charge(64)?;
        let target = new_like(machine, source)?;
        self.copies.insert(source.index(), target);
        self.unfilled.push((source, target));
        Ok(Value::Node(target))
    }

    fn fill(
        &mut self,
        machine: &mut Machine<'_>,
        source: HeapId,
        target: HeapId,
    ) -> Result<(), Trap> {
        match machine.node(target).class {
            Class::Object | Class::Array => {
                for key in enumerable_keys(machine, source)? {
                    if let Some(value) = enumerable_value(machine, source, &key)? {
                        let value = self.copy(machine, value)?;
                        machine.create_property(target, key, value)?;
                    }
                }
            }
            Class::Error => {
                for name in ["message", "cause", "stack"] {
                    if let Some(value) = machine
                        .own_descriptor(source, &name.into())?
                        .and_then(|own| own.value)
                    {
                        let value = self.copy(machine, value)?;
                        machine.insert(target, name, value, Attributes::METHOD)?;
                    }
                }
            }
            Class::TypedArray | Class::DataView => {
                let buffer = self.copy(machine, machine.field(source, 0))?;
                machine.set_field(target, 0, buffer);
            }
            Class::Map | Class::Set => return self.fill_entries(machine, source, target),
            _ => {}
        }
        Ok(())
    }

    fn fill_entries(
        &mut self,
        machine: &mut Machine<'_>,
        source: HeapId,
        target: HeapId,
    ) -> Result<(), Trap> {
        machine.charge(machine.node(source).entries().map_or(0, Entries::len) * 80)?;
        let entries = machine
            .node(source)
            .entries()
            .into_iter()
            .flat_map(Entries::iter);
        let pairs: Vec<_> = entries
            .map(|entry| (machine.load(&entry.key), machine.load(&entry.value)))
            .collect();
        for (key, value) in pairs {
            let (key, value) = (
                Slot::from(self.copy(machine, key)?),
                self.copy(machine, value)?,
            );
            machine.spend_on_units(key.byte_size() as usize)?;
            machine.entries_mut(target)?.insert(key, value.into());
        }
        Ok(())
    }
}

/// Creates an object of the same built-in type as another, with the internal state that holds no other objects.
fn new_like(machine: &mut Machine<'_>, source: HeapId) -> Result<HeapId, Trap> {
    let original = machine.node(source);
    if let Some(class) = platform_class(machine, source) {
        return Err(machine.type_error(format!("a {class} cannot be cloned")));
    }
    machine.charge(original.bytes().map_or(0, |bytes| bytes.len()))?;
    let original = machine.node(source);
    let of = |class, prototype: Intrinsic| HeapNode::new(class, Some(prototype.id()));
    let same = |prototype| {
        let mut node = of(original.class, prototype).with_word(original.word);
        (node.slots, node.payload) = (original.slots.clone(), original.payload.clone());
        node
    };
    let node = match (original.class, &original.payload) {
        (Class::Array, _) => of(Class::Array, Intrinsic::ArrayPrototype).with_word(original.word),
        (Class::Frozen, Payload::Data(data)) if matches!(**data, Data::Array(_)) => {
            of(Class::Array, Intrinsic::ArrayPrototype)
        }
        (Class::Object | Class::Arguments | Class::Frozen, _) => {
            of(Class::Object, Intrinsic::ObjectPrototype)
        }
        (Class::Primitive, _) if !matches!(original.slot(0), Slot::Symbol(_) | Slot::Node(_)) => {
            return machine.to_object(&machine.field(source, 0));
        }
        (Class::Date, _) => same(Intrinsic::DatePrototype),
        (Class::RegExp, _) => {
            let mut node = same(Intrinsic::RegExpPrototype);
            node.properties
                .insert(&"lastIndex".into(), 0.0.into(), Attributes::WRITABLE);
            node
        }
        (Class::Map, _) => {
            of(Class::Map, Intrinsic::MapPrototype).with_payload(Payload::Entries(Box::default()))
        }
        (Class::Set, _) => {
            of(Class::Set, Intrinsic::SetPrototype).with_payload(Payload::Entries(Box::default()))
        }
        (Class::Error, _) => {
            let name = machine.plain_text(source, "name");
            let kind = ErrorKind::ALL
                .into_iter()
                .find(|kind| name.is_some_and(|name| *name == *kind.name()));
            of(
                Class::Error,
                prototype_named(kind.unwrap_or(ErrorKind::Error).name()),
            )
        }
        (Class::ArrayBuffer, Payload::Bytes(_)) => same(Intrinsic::ArrayBufferPrototype),
        (Class::DataView, _) if machine.bounds(source).is_some() => {
            same(Intrinsic::DataViewPrototype)
        }
        (Class::TypedArray, _) if machine.bounds(source).is_some() => same(prototype_named(
            &format!("{:?}Array", Element::of(original)),
        )),
        _ => {
            let found = match original.class {
                Class::Proxy => "a proxy".to_owned(),
                Class::WeakMap | Class::WeakSet => "a weak collection".to_owned(),
                Class::ArrayBuffer | Class::DataView | Class::TypedArray => {
                    "detached binary data".to_owned()
                }
                _ => machine.describe(&Value::Node(source)),
            };
            return Err(machine.type_error(format!("{found} cannot be cloned")));
        }
    };
    machine.allocate(node)
}

/// Returns the class of a web API's object whose contents are in private fields, and would be missing from a copy.
fn platform_class(machine: &Machine<'_>, object: HeapId) -> Option<&'static str> {
    if machine.node(object).is_part_of_stream() {
        return Some("stream");
    }
    let key = Intrinsic::SymbolToStringTag.into();
    let tag = crate::image::data_property(|id| Some(machine.node(id)), object, &key)?.as_text()?;
    let mut keys = machine
        .node(object)
        .properties
        .iter()
        .map(|entry| &entry.key);
    let class = ["Blob", "File", "FormData", "CryptoKey"]
        .into_iter()
        .find(|class| *tag == **class)?;
    let is_private = |key: &Slot| matches!(key, Slot::Symbol(name) if name.is_marked());
    (machine.semantics.has_platform() && keys.next().is_some_and(is_private)).then_some(class)
}

/// Returns the prototype of a built-in class.
fn prototype_named(class: &str) -> Intrinsic {
    Intrinsic::named(&format!("{class}.prototype")).unwrap_or(Intrinsic::ObjectPrototype)
}

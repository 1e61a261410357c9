//! Reads properties and variables when that runs no script code, and assigns ordinary properties.
//!
//! These are shortcuts of the internal methods in `properties`, with the same results and the same charges. Each returns
//! `None` or false, and changes nothing, if the general method is needed.

use super::Machine;
use super::properties::is_ordinary;
use crate::data::value::{NodeId, Value};
use crate::error::Trap;
use crate::image::layout::symbol;
use crate::image::{Attributes, Class, Entry, Flags, Key, KeyRef, NAMES, Node, Nodes, Slot};
use crate::machine::memory::Memory;
use crate::machine::meter::Meter;
use crate::text::Text;

/// The length from which using a string as a key, or comparing it, costs instructions.
pub(super) const FREE_UNITS: usize = 64;

/// Read access to the heap of a turn.
#[derive(Clone, Copy)]
pub(in crate::machine) struct Reader<'m, 'p> {
    pub(in crate::machine) nodes: &'m Nodes<'p>,
    pub(in crate::machine) memory: &'p Memory,
}

/// Returns whether a typed array may take a name for a number, which it does not look up in its table.
#[inline]
pub(super) fn may_be_numeric(name: &Text) -> bool {
    matches!(
        name.as_ascii_bytes(),
        Some([b'0'..=b'9' | b'-' | b'I' | b'N', ..])
    )
}

/// Returns whether an exotic object has the property with this key only if its table does.
#[inline(always)]
fn uses_table(node: &Node, key: KeyRef<'_>) -> bool {
    match (node.class, key) {
        (Class::Frozen | Class::Proxy, _) => false,
        (_, KeyRef::Symbol(_)) => true,
        (Class::Array, KeyRef::Index(at)) => node.slots.get(at as usize).is_none_or(Slot::is_empty),
        (_, KeyRef::Index(_)) => false,
        (Class::Array | Class::Primitive, KeyRef::Name(name)) => *name != *"length",
        (Class::TypedArray, KeyRef::Name(name)) => !may_be_numeric(name),
        (_, KeyRef::Name(name)) => {
            *name != *"length" && *name != *"name" && NAMES.prototype.slot().as_text() != Some(name)
        }
    }
}

impl<'p> Reader<'_, 'p> {
    #[inline(always)]
    fn value(self, slot: &Slot) -> Option<Value<'p>> {
        // Comparisons are predicted better than a jump table.
        if let Slot::Node(id) = slot {
            return Some(Value::Node(*id));
        }
        Some(match slot {
            Slot::Number(number) => Value::number(*number),
            Slot::Text(text) => Value::Text(self.memory.share_text(text)),
            Slot::Undefined => Value::Undefined,
            Slot::Null => Value::Null,
            Slot::Boolean(boolean) => Value::boolean(*boolean),
            Slot::Symbol(id) => Value::Symbol(*id),
            _ => return None,
        })
    }

    /// Reads a shared variable.
    #[inline(never)]
    pub(in crate::machine) fn variable(self, id: NodeId) -> Option<Value<'p>> {
        self.value(self.nodes.get_inline(id).slots.get(0)?)
    }

    /// Reads a capture of a closure.
    #[inline(never)]
    pub(in crate::machine) fn capture(self, closure: NodeId, at: usize) -> Option<Value<'p>> {
        match self.nodes.get_inline(closure).slots.get(at)? {
            Slot::Variable(id) => self.variable(*id),
            slot => self.value(slot),
        }
    }

    /// `[[Get]]` of a data property.
    #[inline(always)]
    pub(super) fn get(
        self,
        meter: &mut Meter,
        object: NodeId,
        key: KeyRef<'_>,
    ) -> Option<Value<'p>> {
        match key {
            KeyRef::Name(name) => self.named(meter, object, name),
            _ => self.unnamed(meter, object, key),
        }
    }

    /// Has no loop over prototypes, whose preparation would cost as much as reading an own property.
    #[inline(never)]
    fn named(self, meter: &mut Meter, object: NodeId, name: &Text) -> Option<Value<'p>> {
        let (node, key) = (self.nodes.get_inline(object), KeyRef::Name(name));
        if !is_ordinary(node) && !uses_table(node, key) {
            return (node.class == Class::Array).then(|| Value::number(f64::from(node.word)));
        }
        match (node.properties.find(key), node.prototype) {
            (Some((_, entry)), _) => self.data(entry),
            (None, Some(prototype)) => self.inherited(meter, prototype, name),
            (None, None) => Some(Value::Undefined),
        }
    }

    #[inline(never)]
    fn inherited(self, meter: &mut Meter, prototype: NodeId, name: &Text) -> Option<Value<'p>> {
        self.search(meter, prototype, KeyRef::Name(name), 1)
    }

    #[inline(never)]
    fn unnamed(self, meter: &mut Meter, object: NodeId, key: KeyRef<'_>) -> Option<Value<'p>> {
        self.search(meter, object, key, 0)
    }

    #[inline(always)]
    fn data(self, entry: &Entry) -> Option<Value<'p>> {
        match &entry.value {
            _ if entry.attributes().has(Attributes::ACCESSOR) => None,
            Slot::Variable(id) => self.variable(*id),
            slot => self.value(slot),
        }
    }

    /// Continues a lookup that has taken `steps` steps to a prototype. Each costs an instruction.
    #[inline(always)]
    fn search(
        self,
        meter: &mut Meter,
        mut object: NodeId,
        key: KeyRef<'_>,
        mut steps: u32,
    ) -> Option<Value<'p>> {
        let value = loop {
            let node = self.nodes.get_inline(object);
            if !is_ordinary(node) && !uses_table(node, key) {
                break match (node.class, key) {
                    (Class::Array, KeyRef::Index(at)) => {
                        self.value(node.slots.get(at as usize)?)?
                    }
                    (Class::Array, _) => Value::number(f64::from(node.word)),
                    _ => return None,
                };
            }
            object = match (node.properties.find(key), node.prototype) {
                (Some((_, entry)), _) => break self.data(entry)?,
                (None, Some(prototype)) if steps < CHAIN_MAX => prototype,
                (None, Some(_)) => return None,
                (None, None) => break Value::Undefined,
            };
            steps += 1;
        };
        (steps == 0 || meter.try_add(steps)).then_some(value)
    }

    /// Reads `target.name`.
    #[inline(always)]
    pub(in crate::machine) fn property(
        self,
        meter: &mut Meter,
        target: Value<'p>,
        key: &Key,
    ) -> Option<Value<'p>> {
        match (target, key.slot()) {
            (Value::Node(object), Slot::Text(name)) => self.get(meter, object, KeyRef::Name(name)),
            (_, Slot::Text(name)) => self.of_primitive(meter, target, name),
            _ => None,
        }
    }

    #[inline(never)]
    fn of_primitive(self, meter: &mut Meter, target: Value<'p>, name: &Text) -> Option<Value<'p>> {
        match target {
            Value::Text(text) if *name == *"length" => Some(Value::number(text.len() as f64)),
            _ => self.get(
                meter,
                Machine::prototype_of_primitive(&target)?,
                KeyRef::Name(name),
            ),
        }
    }

    /// Reads `object[key]`.
    #[inline(never)]
    pub(in crate::machine) fn element(
        self,
        meter: &mut Meter,
        object: NodeId,
        key: Value<'p>,
    ) -> Option<Value<'p>> {
        if let Some(at) = key.as_index()
            && let node = self.nodes.get_inline(object)
            && node.class == Class::Array
            && let Some(value) = node.slots.get(at).and_then(|slot| self.value(slot))
        {
            return Some(value);
        }
        match key_of(key)? {
            KeyRef::Symbol(name) if name.is_marked() => self.private_field(object, name),
            key => self.get(meter, object, key),
        }
    }

    fn private_field(self, object: NodeId, name: NodeId) -> Option<Value<'p>> {
        if self.nodes.get(name).word != symbol::IS_FIELD {
            return None;
        }
        self.value(
            &self
                .nodes
                .get(object)
                .properties
                .get(&Slot::Symbol(name))?
                .value,
        )
    }
}

/// The longest chain of prototypes that a shortcut follows. The general methods meter longer ones as they go.
const CHAIN_MAX: u32 = 32;

#[inline(always)]
fn is_assignable(entry: &Entry) -> bool {
    let attributes = entry.attributes();
    attributes.has(Attributes::WRITABLE)
        && !attributes.has(Attributes::ACCESSOR)
        && !matches!(entry.value, Slot::Variable(_))
}

/// `ToPropertyKey`, if it is free.
#[inline(always)]
fn key_of(key: Value<'_>) -> Option<KeyRef<'_>> {
    match key {
        Value::Text(name) if name.len() < FREE_UNITS => {
            Some(name.array_index().map_or(KeyRef::Name(name), KeyRef::Index))
        }
        Value::Symbol(id) => Some(KeyRef::Symbol(id)),
        _ => key
            .as_index()
            .filter(|at| *at < u32::MAX as usize)
            .map(|at| KeyRef::Index(at as u32)),
    }
}

impl<'p> Machine<'p> {
    #[inline(always)]
    pub(super) fn try_get(&mut self, object: NodeId, key: &Key) -> Option<Value<'p>> {
        let reader = Reader {
            nodes: &self.heap.nodes,
            memory: self.memory,
        };
        reader.get(&mut self.meter, object, key.borrowed()?)
    }

    /// `[[Set]]` of an object's own data property, or of a new one that no prototype intercepts.
    pub(super) fn try_assign(
        &mut self,
        object: NodeId,
        key: &Key,
        value: Value<'p>,
    ) -> Result<bool, Trap> {
        let (node, Some(name)) = (self.heap.nodes.get_inline(object), key.borrowed()) else {
            return Ok(false);
        };
        let element = key.as_index().filter(|_| node.class == Class::Array);
        if !is_ordinary(node) && !uses_table(node, name) {
            let Some(at) = element.filter(|_| !node.has(Flags::SPARSE)) else {
                return Ok(false);
            };
            self.node_mut(object).set_slot(at as usize, value);
            return Ok(true);
        }
        if let Some((at, entry)) = node.properties.find(name) {
            let is_plain = is_assignable(entry) && element.is_none();
            if is_plain {
                self.node_mut(object).properties.set_at(at, value.into());
            }
            return Ok(is_plain);
        }
        let is_open = !node.has(Flags::NOT_EXTENSIBLE)
            && !node.has(Flags::LAZY)
            && !node.has(Flags::FIXED_LENGTH);
        match self.steps_to_add(node.prototype, name).filter(|_| is_open) {
            Some(steps) if steps == 0 || self.meter.try_add(steps) => {}
            _ => return Ok(false),
        }
        match element {
            Some(at) => self.store_element(object, at, value.into(), Attributes::ALL)?,
            None => self.add_property(object, key, value)?,
        }
        Ok(true)
    }

    /// Returns the number of prototypes that an assignment visits, if it then adds a property to the object itself.
    fn steps_to_add(&self, mut prototype: Option<NodeId>, key: KeyRef<'_>) -> Option<u32> {
        for steps in 0..CHAIN_MAX {
            let Some(node) = prototype.map(|id| self.heap.nodes.get_inline(id)) else {
                return Some(steps);
            };
            if !is_ordinary(node) && !uses_table(node, key) {
                break;
            }
            if let Some((_, entry)) = node.properties.find(key) {
                return is_assignable(entry).then_some(steps + 1);
            }
            prototype = node.prototype;
        }
        None
    }

    /// Adds an assigned property that the object's table does not have.
    pub(super) fn add_property(
        &mut self,
        object: NodeId,
        key: &Key,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        self.node_mut(object)
            .properties
            .add(key.slot().clone(), value.into());
        self.charge(super::PROPERTY_BYTES)
    }
}

//! Assigns properties: `[[Set]]`, and its shortcut for ordinary properties and elements, which has the same charges.

use super::lookup::{key_of, paid};
use super::properties::Own;
use super::search::{Wanted, walk_from};
use super::{Descriptor, Machine};
use crate::bytecode::ops::Register;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::symbol;
use crate::image::{Attributes, Class, Element, Entry, Flags, Key, KeyRef, Site, Slot};

#[inline(always)]
fn is_assignable(entry: &Entry) -> bool {
    let attributes = entry.attributes();
    attributes.has(Attributes::WRITABLE)
        && !attributes.has(Attributes::ACCESSOR)
        && !matches!(entry.value, Slot::Variable(_))
}

impl<'p> Machine<'p> {
    /// Executes `target.key = value`, whose first operand had stack position `to`.
    #[inline(never)]
    pub(in crate::machine) fn set_property_op(
        &mut self,
        to: usize,
        target: usize,
        key: u32,
        value: usize,
    ) -> Result<(), Trap> {
        let (code, target, value) = (
            self.code,
            self.stack[target].by_words(),
            self.stack[value].by_words(),
        );
        // The position of a setter's frame affects the memory that the stack is charged.
        self.stack.set_known_top(to);
        let key = &code.links.property_keys[key as usize];
        match target {
            Value::Node(object)
                if let Some(key) = key.borrowed()
                    && self.try_assign(object, key, value)? => {}
            _ => self.write_member(&target, key, value)?,
        }
        self.stack[to] = value;
        Ok(())
    }

    /// The shortcut of `set_property_op`, which stores the value in the register `to`.
    #[inline(never)]
    pub(super) fn assign_op(
        &mut self,
        to: Register,
        target: Value<'p>,
        site: &Site,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        let to = self.position(to);
        match target {
            Value::Node(object) if self.assign(object, site, value)? => {}
            _ => {
                self.stack.set_known_top(to);
                self.write_member(&target, &site.key, value)?;
            }
        }
        self.stack[to] = value;
        Ok(())
    }

    /// Like `set_property_op`, for `target[key] = value`.
    #[inline(never)]
    pub(in crate::machine) fn set_element_op(
        &mut self,
        to: usize,
        operands: [usize; 3],
    ) -> Result<(), Trap> {
        let [target, key, value] = operands.map(|at| self.stack[at].by_words());
        self.stack.set_known_top(to);
        self.note_computed_key(key.as_text());
        match (target, key_of(key)) {
            (Value::Node(object), Some(key))
                if !key.is_private() && self.try_assign(object, key, value)? => {}
            (Value::Node(object), Some(KeyRef::Symbol(name)))
                if name.is_marked() && self.try_assign_field(object, name, value) => {}
            _ => {
                let key = self.member_key(&target, &key)?;
                self.note_computed_key(key.slot().as_text());
                self.write_member(&target, &key, value)?;
            }
        }
        self.stack[to] = value;
        Ok(())
    }

    /// `Set`, which throws if the property cannot be written.
    pub fn set(
        &mut self,
        object: HeapId,
        key: impl Into<Key>,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        self.set_by(object, &key.into(), value)
    }

    /// Like `set`, without copying the key.
    pub fn set_by(&mut self, object: HeapId, key: &Key, value: Value<'p>) -> Result<(), Trap> {
        if self.try_set(object, key, value, Value::Node(object))? {
            Ok(())
        } else {
            Err(self.cannot_modify(object, "set", key))
        }
    }

    /// `[[Set]]`
    pub fn try_set(
        &mut self,
        object: HeapId,
        key: &Key,
        value: Value<'p>,
        receiver: Value<'p>,
    ) -> Result<bool, Trap> {
        if receiver.as_node() == Some(object)
            && let Some(key) = key.borrowed()
            && self.try_assign(object, key, value)?
        {
            return Ok(true);
        }
        let mut holder = object;
        loop {
            let node = self.node(holder);
            let (prototype, is_receiver) = (node.prototype, receiver.as_node() == Some(holder));
            if node.class == Class::Proxy {
                return self
                    .through_proxy(|machine| machine.proxy_set(holder, key, value, receiver));
            }
            if node.class == Class::TypedArray && is_receiver && self.typed_own(node, key).is_some()
            {
                return self.set_typed(holder, key, value).map(|()| true);
            }
            holder = match (self.own(holder, key)?, prototype) {
                (Own::Data(_, attributes), _) if !attributes.has(Attributes::WRITABLE) => {
                    return Ok(false);
                }
                (Own::Data(..), _) if is_receiver && self.overwrite(holder, key, value) => {
                    return Ok(true);
                }
                (Own::Accessor(id, _), _) => {
                    return match self.field(id, 1) {
                        Value::Undefined => Ok(false),
                        setter => self
                            .call_with_receiver(&setter, &receiver, &[value])
                            .map(|_| true),
                    };
                }
                (Own::OutOfBounds, _) => return Ok(true),
                (Own::Absent, Some(prototype)) => prototype,
                _ => return self.set_on_receiver(receiver, key, value),
            };
            self.spend(1)?;
        }
    }

    /// Replaces the value of an existing writable property. Returns false if it needs the general path.
    fn overwrite(&mut self, object: HeapId, key: &Key, value: Value<'p>) -> bool {
        let node = self.node_mut(object);
        let slot = match key.as_index() {
            Some(index) if node.class == Class::Array && !node.has(Flags::SPARSE) => {
                node.slots.get_mut(index as usize)
            }
            _ => node.properties.value_mut(key.slot()),
        };
        slot.map(|slot| *slot = Slot::from(value)).is_some()
    }

    fn set_on_receiver(
        &mut self,
        receiver: Value<'p>,
        key: &Key,
        value: Value<'p>,
    ) -> Result<bool, Trap> {
        let Some(receiver) = receiver.as_node() else {
            return Ok(false);
        };
        let descriptor = match self.own_descriptor(receiver, key)? {
            None => Descriptor::data(value, Attributes::ALL),
            Some(current) if current.writable == Some(true) => Descriptor {
                value: Some(value),
                ..Descriptor::default()
            },
            Some(_) => return Ok(false),
        };
        self.try_define(receiver, key, descriptor)
    }

    /// Assigns an object's own data property, or a new one that no prototype intercepts. Returns false, and changes
    /// nothing, for any other. The frequent kinds of key have their own copies of the code.
    #[inline(always)]
    fn try_assign(
        &mut self,
        object: HeapId,
        key: KeyRef<'_>,
        value: Value<'p>,
    ) -> Result<bool, Trap> {
        match key {
            _ if !self.takes_shortcuts() => Ok(false),
            KeyRef::Short(word) => self.assign_out_of_line(object, word, value),
            KeyRef::Index(index) => self.assign_index(object, index, value),
            KeyRef::Long(name) => self.assign_out_of_line(object, name, value),
            KeyRef::Symbol(symbol) => self.assign_out_of_line(object, symbol, value),
        }
    }

    /// Assigns a private field. Returns false for a method, an accessor, or an object that does not have it.
    fn try_assign_field(&mut self, object: HeapId, name: HeapId, value: Value<'p>) -> bool {
        let is_field = self.takes_shortcuts() && self.node(name).word == symbol::IS_FIELD;
        let found = self.node(object).properties.find(KeyRef::Symbol(name));
        let Some((at, _)) = found.filter(|_| is_field) else {
            return false;
        };
        self.state.assigned_field = Some(name);
        (self.node_mut(object).properties).set_at(at, Slot::from_inline(value));
        self.state.assigned_field = None;
        true
    }

    #[inline(never)]
    fn assign_out_of_line(
        &mut self,
        object: HeapId,
        key: impl Wanted,
        value: Value<'p>,
    ) -> Result<bool, Trap> {
        self.assign(object, key, value)
    }

    #[inline(never)]
    fn assign_index(&mut self, object: HeapId, index: u32, value: Value<'p>) -> Result<bool, Trap> {
        let node = self.node(object);
        if node.class == Class::TypedArray
            && value.as_number().is_some()
            && !Element::of(node).is_big()
        {
            return self
                .set_typed(object, &Key::from(u64::from(index)), value)
                .map(|()| true);
        }
        self.assign(object, index, value)
    }

    #[inline(always)]
    fn assign(&mut self, object: HeapId, key: impl Wanted, value: Value<'p>) -> Result<bool, Trap> {
        let node = self.heap.nodes.get(object);
        let element = key.index().filter(|_| node.class == Class::Array);
        if !key.is_in_table(node) {
            let Some(at) = element.filter(|_| !node.has(Flags::SPARSE)) else {
                return Ok(false);
            };
            if let Some(slot) = self.node_mut(object).slots.get_mut(at as usize) {
                *slot = Slot::from_inline(value);
            }
            return Ok(true);
        }
        if let Some((at, entry)) = key.find_in(&node.properties) {
            let is_plain = is_assignable(entry) && element.is_none();
            if is_plain {
                self.node_mut(object)
                    .properties
                    .set_at(at, Slot::from_inline(value));
            }
            return Ok(is_plain);
        }
        let is_open = !node.has(Flags::NOT_EXTENSIBLE)
            && !node.has(Flags::LAZY)
            && !node.has(Flags::FIXED_LENGTH);
        if !is_open || self.pay_to_add(node.prototype, key).is_none() {
            return Ok(false);
        }
        match element {
            Some(at) => self.store_element(object, at, value.into(), Attributes::ALL)?,
            None => self.add_property(object, key.to_slot(), value)?,
        }
        Ok(true)
    }

    /// Charges for the prototypes that an assignment visits, if it then adds a property to the object itself.
    #[inline(always)]
    fn pay_to_add(&mut self, prototype: Option<HeapId>, key: impl Wanted) -> Option<()> {
        let Some(prototype) = prototype else {
            return Some(());
        };
        let nodes = self.reader().nodes;
        let (_, steps) = walk_from(nodes, nodes.get_shared(prototype), key)
            .filter(|(entry, _)| is_assignable(entry))?;
        paid(&mut self.meter, ((), steps + 1))
    }

    /// Adds an assigned property that the object's table does not have.
    #[inline(always)]
    pub(super) fn add_property(
        &mut self,
        object: HeapId,
        key: Slot,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        self.node_mut(object)
            .properties
            .add(key, Slot::from_inline(value));
        self.charge(super::PROPERTY_BYTES)
    }
}

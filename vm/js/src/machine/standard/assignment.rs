//! Assigns ordinary properties and elements: a shortcut of `[[Set]]` in `properties`, with the same charges.

use super::Machine;
use super::lookup::paid;
use super::search::{find, uses_table};
use crate::data::value::{NodeId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, Entry, Flags, KeyRef, Slot};

#[inline(always)]
fn is_assignable(entry: &Entry) -> bool {
    let attributes = entry.attributes();
    attributes.has(Attributes::WRITABLE)
        && !attributes.has(Attributes::ACCESSOR)
        && !matches!(entry.value, Slot::Variable(_))
}

impl<'p> Machine<'p> {
    /// Assigns an object's own data property, or a new one that no prototype intercepts. Returns false, and changes
    /// nothing, for any other. The frequent kinds of key have their own copies of the code.
    #[inline(always)]
    pub(super) fn try_assign(
        &mut self,
        object: NodeId,
        key: KeyRef<'_>,
        value: Value<'p>,
    ) -> Result<bool, Trap> {
        match key {
            KeyRef::Short(word) => self.assign_short(object, word, value),
            KeyRef::Index(index) => self.assign_index(object, index, value),
            _ => self.assign_other(object, key, value),
        }
    }

    #[inline(never)]
    fn assign_short(&mut self, object: NodeId, word: u64, value: Value<'p>) -> Result<bool, Trap> {
        self.assign(object, KeyRef::Short(word), value)
    }

    #[inline(never)]
    fn assign_index(&mut self, object: NodeId, index: u32, value: Value<'p>) -> Result<bool, Trap> {
        self.assign(object, KeyRef::Index(index), value)
    }

    #[inline(never)]
    fn assign_other(
        &mut self,
        object: NodeId,
        key: KeyRef<'_>,
        value: Value<'p>,
    ) -> Result<bool, Trap> {
        self.assign(object, key, value)
    }

    #[inline(always)]
    fn assign(&mut self, object: NodeId, key: KeyRef<'_>, value: Value<'p>) -> Result<bool, Trap> {
        let node = self.heap.nodes.get(object);
        let element = match key {
            KeyRef::Index(at) if node.class == Class::Array => Some(at),
            _ => None,
        };
        if !uses_table(node, key) {
            let Some(at) = element.filter(|_| !node.has(Flags::SPARSE)) else {
                return Ok(false);
            };
            if let Some(slot) = self.node_mut(object).slots.get_mut(at as usize) {
                *slot = Slot::from_inline(value);
            }
            return Ok(true);
        }
        if let Some((at, entry)) = node.properties.find(key) {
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
    fn pay_to_add(&mut self, prototype: Option<NodeId>, key: KeyRef<'_>) -> Option<()> {
        let Some(prototype) = prototype else {
            return Some(());
        };
        let (_, steps) =
            find(&self.heap.nodes, prototype, key).filter(|(entry, _)| is_assignable(entry))?;
        paid(&mut self.meter, ((), steps + 1))
    }

    /// Adds an assigned property that the object's table does not have.
    #[inline(always)]
    pub(super) fn add_property(
        &mut self,
        object: NodeId,
        key: Slot,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        self.node_mut(object)
            .properties
            .add(key, Slot::from_inline(value));
        self.charge(super::PROPERTY_BYTES)
    }
}

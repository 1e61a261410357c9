//! The internal methods of objects: describing, defining, deleting and listing properties.

use super::Machine;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, Flags, HeapNode, Intrinsic, Key, Slot};
use crate::text::Text;

/// A property descriptor. A field that is `None` is absent.
#[derive(Clone, Copy, Debug, Default)]
pub struct Descriptor<'p> {
    /// `value`
    pub value: Option<Value<'p>>,
    /// `get`
    pub get: Option<Value<'p>>,
    /// `set`
    pub set: Option<Value<'p>>,
    /// `writable`
    pub writable: Option<bool>,
    /// `enumerable`
    pub enumerable: Option<bool>,
    /// `configurable`
    pub configurable: Option<bool>,
}

impl<'p> Descriptor<'p> {
    /// Creates a complete data descriptor.
    pub fn data(value: Value<'p>, attributes: Attributes) -> Descriptor<'p> {
        Descriptor {
            value: Some(value),
            writable: Some(attributes.has(Attributes::WRITABLE)),
            enumerable: Some(attributes.has(Attributes::ENUMERABLE)),
            configurable: Some(attributes.has(Attributes::CONFIGURABLE)),
            ..Descriptor::default()
        }
    }

    /// Returns whether it has `get` or `set`.
    pub fn is_accessor(&self) -> bool {
        self.get.is_some() || self.set.is_some()
    }

    /// Returns whether it has `value` or `writable`.
    pub fn is_data(&self) -> bool {
        self.value.is_some() || self.writable.is_some()
    }

    pub(super) fn attributes(&self) -> Attributes {
        Attributes::NONE
            .with(Attributes::WRITABLE, self.writable == Some(true))
            .with(Attributes::ENUMERABLE, self.enumerable == Some(true))
            .with(Attributes::CONFIGURABLE, self.configurable == Some(true))
            .with(Attributes::ACCESSOR, self.is_accessor())
    }

    /// Fills the absent fields from the current property, or with the defaults.
    pub(super) fn completed(self, current: Option<&Descriptor<'p>>) -> Descriptor<'p> {
        let old = current.copied().unwrap_or_default();
        let is_accessor = self.is_accessor() || (!self.is_data() && old.is_accessor());
        let value = |new: Option<Value<'p>>, old| new.or(old).unwrap_or(Value::Undefined);
        Descriptor {
            value: (!is_accessor).then(|| value(self.value, old.value)),
            writable: (!is_accessor).then(|| self.writable.or(old.writable) == Some(true)),
            get: is_accessor.then(|| value(self.get, old.get)),
            set: is_accessor.then(|| value(self.set, old.set)),
            enumerable: Some(self.enumerable.or(old.enumerable) == Some(true)),
            configurable: Some(self.configurable.or(old.configurable) == Some(true)),
        }
    }

    /// `IsCompatiblePropertyDescriptor`
    pub(super) fn may_replace(
        &self,
        current: Option<&Descriptor<'p>>,
        is_extensible: bool,
    ) -> bool {
        let Some(current) = current else {
            return is_extensible;
        };
        let keeps = |new: Option<Value<'p>>, old: Option<Value<'p>>| {
            new.is_none_or(|new| old.is_some_and(|old| Slot::from(new) == Slot::from(old)))
        };
        let keeps_contents = if current.is_accessor() {
            !self.is_data() && keeps(self.get, current.get) && keeps(self.set, current.set)
        } else if current.writable == Some(true) {
            !self.is_accessor()
        } else {
            !self.is_accessor() && self.writable != Some(true) && keeps(self.value, current.value)
        };
        current.configurable == Some(true)
            || (self.configurable != Some(true)
                && self
                    .enumerable
                    .is_none_or(|enumerable| Some(enumerable) == current.enumerable)
                && keeps_contents)
    }
}

/// An own property of an object that is not a proxy.
#[derive(Clone, Copy)]
pub(super) enum Own<'p> {
    Data(Value<'p>, Attributes),
    Accessor(HeapId, Attributes),
    Absent,
    /// An invalid index of a typed array, which hides the prototype's property.
    OutOfBounds,
}

/// Returns whether all own properties of a node are in its table.
#[inline(always)]
pub(super) fn is_ordinary(node: &HeapNode) -> bool {
    // A `match` would be merged with the caller's into a jump table.
    const EXOTIC: u64 = 1 << Class::Array as u8
        | 1 << Class::Primitive as u8
        | 1 << Class::TypedArray as u8
        | 1 << Class::Frozen as u8
        | 1 << Class::Proxy as u8;
    EXOTIC >> node.class as u8 & 1 == 0 && !node.has(Flags::LAZY)
}

impl<'p> Machine<'p> {
    #[inline]
    pub(super) fn own(&mut self, object: HeapId, key: &Key) -> Result<Own<'p>, Trap> {
        if !is_ordinary(self.node(object))
            && let Some(own) = self.exotic_own(object, key)?
        {
            return Ok(own);
        }
        let Some(entry) = self.node(object).properties.get(key.slot()) else {
            return Ok(Own::Absent);
        };
        let attributes = entry.attributes();
        Ok(match entry.value {
            Slot::Node(id) if attributes.has(Attributes::ACCESSOR) => Own::Accessor(id, attributes),
            // A module namespace refers to the variable itself, so that it sees assignments.
            Slot::Variable(id) => match self.field(id, 0) {
                Value::Uninitialised => return Err(self.uninitialised(key)),
                value => Own::Data(value, attributes),
            },
            ref value => Own::Data(self.load(value), attributes),
        })
    }

    /// Returns a property that is not in the table of an exotic object, or `None` to consult the table.
    fn exotic_own(&mut self, object: HeapId, key: &Key) -> Result<Option<Own<'p>>, Trap> {
        let node = self.node(object);
        Ok(match node.class {
            Class::Array => self.array_own(node, key),
            Class::Primitive => node
                .slot(0)
                .as_text()
                .and_then(|text| self.string_own(text, key)),
            Class::TypedArray => self.typed_own(node, key),
            Class::Frozen => Some(self.frozen_own(object, key)?),
            _ => self.lazy_own(object, key)?,
        })
    }

    pub(super) fn string_own(&self, text: &Text, key: &Key) -> Option<Own<'p>> {
        match key.as_index() {
            Some(index) => {
                let unit = Text::from_unit(text.unit_at(index as usize)?);
                Some(Own::Data(self.text(unit), Attributes::ENUMERABLE))
            }
            None => key
                .is("length")
                .then(|| Own::Data(Value::number(text.len() as f64), Attributes::NONE)),
        }
    }

    /// `[[GetOwnProperty]]`
    pub fn own_descriptor(
        &mut self,
        object: HeapId,
        key: &Key,
    ) -> Result<Option<Descriptor<'p>>, Trap> {
        if self.node(object).class == Class::Proxy {
            return self.through_proxy(|machine| machine.proxy_own_descriptor(object, key));
        }
        Ok(match self.own(object, key)? {
            Own::Data(value, attributes) => Some(Descriptor::data(value, attributes)),
            Own::Accessor(id, attributes) => Some(Descriptor {
                value: None,
                writable: None,
                get: Some(self.field(id, 0)),
                set: Some(self.field(id, 1)),
                ..Descriptor::data(Value::Undefined, attributes)
            }),
            Own::Absent | Own::OutOfBounds => None,
        })
    }

    /// `DefinePropertyOrThrow`
    pub fn define(
        &mut self,
        object: HeapId,
        key: impl Into<Key>,
        descriptor: Descriptor<'p>,
    ) -> Result<(), Trap> {
        let key = &key.into();
        if self.try_define(object, key, descriptor)? {
            Ok(())
        } else {
            Err(self.cannot_modify(object, "define", key))
        }
    }

    /// `CreateDataPropertyOrThrow`
    pub fn create_property(
        &mut self,
        object: HeapId,
        key: impl Into<Key>,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        let (key, node) = (key.into(), self.node(object));
        if self.takes_shortcuts()
            && is_ordinary(node)
            && !node.has(Flags::NOT_EXTENSIBLE)
            && node.properties.get(key.slot()).is_none()
        {
            return self.add_property(object, key.into(), value);
        }
        self.define(object, key, Descriptor::data(value, Attributes::ALL))
    }

    /// `[[DefineOwnProperty]]`
    pub fn try_define(
        &mut self,
        object: HeapId,
        key: &Key,
        descriptor: Descriptor<'p>,
    ) -> Result<bool, Trap> {
        let node = self.node(object);
        match node.class {
            Class::Proxy => {
                return self.through_proxy(|machine| machine.proxy_define(object, key, descriptor));
            }
            Class::Array if key.is("length") => return self.define_length(object, descriptor),
            Class::Array
                if node.has(Flags::FIXED_LENGTH)
                    && key.as_index().is_some_and(|index| index >= node.word) =>
            {
                return Ok(false);
            }
            Class::TypedArray if self.typed_own(node, key).is_some() => {
                return self.define_typed(object, key, descriptor);
            }
            _ => self.materialise(object)?,
        }
        let current = self.own_descriptor(object, key)?;
        if !descriptor.may_replace(
            current.as_ref(),
            !self.node(object).has(Flags::NOT_EXTENSIBLE),
        ) {
            return Ok(false);
        }
        // A permanent, read-only property cannot have changed, and may not be in the table at all.
        if !current.is_some_and(|current| {
            current.configurable == Some(false) && current.writable != Some(true)
        }) {
            self.store(object, key, descriptor.completed(current.as_ref()))?;
        }
        Ok(true)
    }

    /// Stores a property without any check.
    fn store(&mut self, object: HeapId, key: &Key, descriptor: Descriptor<'p>) -> Result<(), Trap> {
        let attributes = descriptor.attributes();
        let stored = |value: Option<Value<'p>>| value.map_or(Slot::Undefined, Slot::from);
        let value = if descriptor.is_accessor() {
            let functions = [stored(descriptor.get), stored(descriptor.set)];
            Slot::Node(self.allocate(HeapNode::internal(Class::Accessor, functions))?)
        } else {
            stored(descriptor.value)
        };
        match key.as_index() {
            Some(index) if self.node(object).class == Class::Array => {
                self.store_element(object, index, value, attributes)
            }
            _ => self.insert(object, key, value, attributes),
        }
    }

    /// Adds or replaces an entry of a property table without any check, as when initialising a new object.
    pub fn insert(
        &mut self,
        object: HeapId,
        key: impl Into<Key>,
        value: impl Into<Slot>,
        attributes: Attributes,
    ) -> Result<(), Trap> {
        if self
            .node_mut(object)
            .properties
            .insert(key.into().slot(), value.into(), attributes)
        {
            self.charge(super::PROPERTY_BYTES)
        } else {
            Ok(())
        }
    }

    /// `DeletePropertyOrThrow`
    pub fn delete(&mut self, object: HeapId, key: impl Into<Key>) -> Result<(), Trap> {
        let key = &key.into();
        if self.try_delete(object, key)? {
            Ok(())
        } else {
            Err(self.cannot_modify(object, "delete", key))
        }
    }

    /// `[[Delete]]`
    pub fn try_delete(&mut self, object: HeapId, key: &Key) -> Result<bool, Trap> {
        if self.node(object).class == Class::Proxy {
            return self.through_proxy(|machine| machine.proxy_delete(object, key));
        }
        let (Own::Data(_, attributes) | Own::Accessor(_, attributes)) = self.own(object, key)?
        else {
            return Ok(true);
        };
        let node = self.node(object);
        let is_element = node.class == Class::TypedArray && self.typed_own(node, key).is_some();
        if is_element || !attributes.has(Attributes::CONFIGURABLE) {
            return Ok(false);
        }
        self.materialise(object)?;
        let node = self.node_mut(object);
        match key
            .as_index()
            .filter(|_| node.class == Class::Array && !node.has(Flags::SPARSE))
        {
            Some(index) => node.set_slot(index as usize, Slot::Empty),
            None => drop(node.properties.remove(key.slot())),
        }
        Ok(true)
    }

    /// `[[OwnPropertyKeys]]`: indices in ascending order, then strings and then symbols in creation order.
    pub fn own_keys(&mut self, object: HeapId) -> Result<Vec<Key>, Trap> {
        match self.node(object).class {
            Class::Proxy => return self.through_proxy(|machine| machine.proxy_own_keys(object)),
            Class::Frozen => return self.frozen_keys(object),
            _ => {}
        }
        let (indices, names) = self.exotic_keys(object);
        self.pay_for_keys(indices + self.node(object).properties.len())?;
        let node = self.node(object);
        let indices =
            (0..indices).filter(|at| node.class != Class::Array || !node.slot(*at).is_empty());
        let stored = node
            .properties
            .iter()
            .map(|entry| Key::of_entry(&entry.key));
        let mut keys: Vec<Key> = indices
            .map(|at| Key::from(at as u64))
            .chain(names.iter().map(|name| Key::from(*name)))
            .chain(stored.filter(|key| !key.is_private()))
            .collect();
        let rank = |key: &Key| {
            key.as_index()
                .map_or((1 << 32) + u64::from(key.as_symbol().is_some()), u64::from)
        };
        if !keys.is_sorted_by_key(rank) {
            keys.sort_by_key(rank);
        }
        Ok(keys)
    }

    /// Charges for listing the keys of an object.
    pub(super) fn pay_for_keys(&mut self, count: usize) -> Result<(), Trap> {
        self.spend(count as u64)?;
        self.charge(count * 16)
    }

    /// Returns the number of indices and the names that an object has outside its table.
    fn exotic_keys(&self, object: HeapId) -> (usize, &'static [&'static str]) {
        let node = self.node(object);
        match (node.class, node.slot(0)) {
            (Class::Array, _) => (node.slots.len(), &["length"]),
            (Class::Primitive, Slot::Text(text)) => (text.len(), &["length"]),
            (Class::TypedArray, _) => (self.bounds(object).map_or(0, |bounds| bounds.length), &[]),
            _ => (0, self.lazy_keys(node)),
        }
    }

    /// `[[GetPrototypeOf]]`
    pub fn prototype(&mut self, object: HeapId) -> Result<Option<HeapId>, Trap> {
        match self.node(object).class {
            Class::Proxy => self.through_proxy(|machine| machine.proxy_prototype(object)),
            _ => Ok(self.node(object).prototype),
        }
    }

    /// `[[SetPrototypeOf]]`
    pub fn try_set_prototype(
        &mut self,
        object: HeapId,
        prototype: Option<HeapId>,
    ) -> Result<bool, Trap> {
        let node = self.node(object);
        if node.class == Class::Proxy {
            return self.through_proxy(|machine| machine.proxy_set_prototype(object, prototype));
        }
        if node.prototype == prototype {
            return Ok(true);
        }
        if node.has(Flags::NOT_EXTENSIBLE) || object == Intrinsic::ObjectPrototype.id() {
            return Ok(false);
        }
        let mut ancestor = prototype;
        while let Some(id) = ancestor {
            if id == object {
                return Ok(false);
            }
            self.spend(1)?;
            ancestor = self.node(id).prototype;
        }
        self.node_mut(object).prototype = prototype;
        Ok(true)
    }

    /// `[[IsExtensible]]`
    pub fn is_extensible(&mut self, object: HeapId) -> Result<bool, Trap> {
        match self.node(object).class {
            Class::Proxy => self.through_proxy(|machine| machine.proxy_is_extensible(object)),
            _ => Ok(!self.node(object).has(Flags::NOT_EXTENSIBLE)),
        }
    }

    /// `[[PreventExtensions]]`
    pub fn try_prevent_extensions(&mut self, object: HeapId) -> Result<bool, Trap> {
        if self.node(object).class == Class::Proxy {
            return self.through_proxy(|machine| machine.proxy_prevent_extensions(object));
        }
        // A typed array on a resizable buffer can gain elements.
        if self.node(object).class == Class::TypedArray
            && let Some(buffer) = self.node(object).slot(0).as_node()
            && self.node(buffer).slot(0).as_number().is_some()
        {
            return Ok(false);
        }
        if !self.node(object).has(Flags::NOT_EXTENSIBLE) {
            self.node_mut(object).set_flag(Flags::NOT_EXTENSIBLE, true);
        }
        Ok(true)
    }

    /// Returns the error for a property that cannot be set, defined or deleted.
    #[cold]
    pub(super) fn cannot_modify(&mut self, object: HeapId, verb: &str, key: &Key) -> Trap {
        let node = self.node(object);
        let reason = match node.class {
            Class::Frozen => {
                let hint = "`{ ...object }` or `[...array]` first and change the copy";
                return self.frozen_error(&format!("{verb} '{key}'"), hint);
            }
            Class::Proxy => "the proxy has rejected the change",
            Class::Object | Class::Array if node.has(Flags::FROZEN) => {
                "the object belongs to a row of a table; change it in `update(key, row => { … })`, or change a copy"
            }
            _ if node.has(Flags::NOT_EXTENSIBLE) => {
                "the object is frozen, sealed or not extensible"
            }
            _ => "the property is read-only or not configurable",
        };
        self.type_error(format!("cannot {verb} '{key}': {reason}"))
    }
}

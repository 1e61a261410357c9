//! The abstract operations on objects that instructions and built-ins share.

use super::properties::Own;
use super::search::find;
use super::{Completion, Descriptor, Machine};
use crate::data::value::{HeapId, NativeIndex, Value};
use crate::error::Trap;
use crate::image::{
    Attributes, Class, Entries, Entry, Flags, HeapNode, Intrinsic, Key, KeyRef, NAMES, Slot, Table,
};
use crate::machine::calls::NATIVE_INSTRUCTIONS;
use crate::machine::host::Misuse;
use crate::machine::is_truthy;
use crate::text::Text;

impl<'p> Machine<'p> {
    /// Creates a plain object from properties with distinct names.
    pub fn object_of<'k>(
        &mut self,
        properties: impl IntoIterator<Item = (&'k str, Value<'p>)>,
    ) -> Result<HeapId, Trap> {
        let mut node = HeapNode::new(Class::Object, Some(Intrinsic::ObjectPrototype.id()));
        let properties = properties.into_iter();
        node.properties = Table::of_distinct(
            properties.map(|(key, value)| (Key::from(key).into(), value.into())),
        );
        self.allocate(node)
    }

    /// `CreateIteratorResultObject`
    pub fn iterator_result(&mut self, value: Value<'p>, is_done: bool) -> Completion<'p> {
        let (id, node) = self.allocate_blank(Class::Object, (0, 2))?;
        node.prototype = Some(Intrinsic::ObjectPrototype.id());
        node.properties
            .add("value".into(), Slot::from_inline(value));
        node.properties.add("done".into(), is_done.into());
        Ok(Value::Node(id))
    }

    /// Creates a symbol.
    pub fn new_symbol(&mut self, description: Option<Text>) -> Result<HeapId, Trap> {
        self.allocate(HeapNode::internal(
            Class::Symbol,
            [description.map_or(Slot::Undefined, Slot::Text)],
        ))
    }

    /// `GetV`: reads a property of any value.
    pub fn get_of(&mut self, value: &Value<'p>, key: impl Into<Key>) -> Completion<'p> {
        self.read_member(value, &key.into())
    }

    pub(in crate::machine) fn read_member(
        &mut self,
        value: &Value<'p>,
        key: &Key,
    ) -> Completion<'p> {
        if let Some(name) = key.as_symbol().filter(|_| key.is_private()) {
            return self.get_private(value, name);
        }
        match value {
            Value::Node(object) => return self.get_for(*object, key, *value),
            Value::Text(text) if let Some(Own::Data(own, _)) = self.string_own(text, key) => {
                return Ok(own);
            }
            Value::Host(host) => {
                return match key.slot().as_text() {
                    Some(name) => self.host.property(self, *host, name),
                    None => Err(self.host.misuse(self, *host, Misuse::Element)),
                };
            }
            _ => {}
        }
        match Machine::prototype_of_primitive(value) {
            Some(prototype) => self.get_for(prototype, key, *value),
            None => {
                let value = self.describe(value);
                Err(self.type_error(format!(
                    "cannot read properties of {value} (reading '{key}')"
                )))
            }
        }
    }

    /// Assigns a property of any value, as `target[key] = value` does.
    pub(super) fn write_member(
        &mut self,
        target: &Value<'p>,
        key: &Key,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        if let Some(name) = key.as_symbol().filter(|_| key.is_private()) {
            return self.set_private(target, name, value);
        }
        match (target, Machine::prototype_of_primitive(target)) {
            (Value::Node(object), _) => return self.set_by(*object, key, value),
            (Value::Host(host), _) => return Err(self.host.misuse(self, *host, Misuse::Write)),
            (_, Some(prototype)) if self.try_set(prototype, key, value, *target)? => return Ok(()),
            _ => {}
        }
        let target = self.describe(target);
        Err(self.type_error(format!(
            "cannot set properties of {target} (setting '{key}')"
        )))
    }

    /// `GetMethod`
    pub fn method(
        &mut self,
        value: &Value<'p>,
        key: impl Into<Key>,
    ) -> Result<Option<Value<'p>>, Trap> {
        let method = self.get_of(value, key)?;
        if method.is_nullish() {
            Ok(None)
        } else {
            self.require_function(&method).map(|()| Some(method))
        }
    }

    /// `Invoke`
    pub fn invoke(
        &mut self,
        value: &Value<'p>,
        key: impl Into<Key>,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        let method = self.get_of(value, key)?;
        self.call_with_receiver(&method, value, arguments)
    }

    /// Returns the node of a value, or throws a `TypeError` that names the value's `role` if it is not an object.
    pub fn require_node(&mut self, value: &Value<'p>, role: &str) -> Result<HeapId, Trap> {
        value.as_node().ok_or_else(|| {
            self.type_error(format!(
                "{role} must be an object, got {}",
                self.describe(value)
            ))
        })
    }

    /// `RequireInternalSlot`: returns the receiver of `method`, or throws a `TypeError` if it has another class.
    pub fn require_class(
        &mut self,
        receiver: &Value<'p>,
        class: Class,
        method: &str,
    ) -> Result<HeapId, Trap> {
        self.node_of(receiver, class).ok_or_else(|| {
            self.type_error(format!(
                "`{method}` cannot be called on {}",
                self.describe(receiver)
            ))
        })
    }

    /// Returns the entries of a map or set for modification. Throws if it belongs to a command tree's frozen data.
    pub fn entries_mut(&mut self, collection: HeapId) -> Result<&mut Entries, Trap> {
        let node = self.node(collection);
        if node.has(Flags::FROZEN) || node.entries().is_none() {
            return Err(self.frozen_error(
                "change the collection",
                "`new Map(map)` or `new Set(set)` first and change the copy",
            ));
        }
        Ok(self
            .node_mut(collection)
            .entries_mut()
            .expect("the node has entries"))
    }

    /// Like [`Machine::entries_mut`], for a change to the entry of one key.
    pub(crate) fn entries_for(
        &mut self,
        collection: HeapId,
        key: &Slot,
    ) -> Result<&mut Entries, Trap> {
        match key.as_node().filter(|_| self.node(collection).is_weak()) {
            Some(key) if self.node(collection).entries().is_some() => Ok(self
                .weak_node_mut(collection, key)
                .entries_mut()
                .expect("the node has entries")),
            _ => self.entries_mut(collection),
        }
    }

    /// `LengthOfArrayLike`
    pub fn length_of(&mut self, object: HeapId) -> Result<u64, Trap> {
        match self.node(object) {
            array if array.class == Class::Array => Ok(u64::from(array.word)),
            _ => self
                .get(object, "length")
                .and_then(|length| self.to_length(&length)),
        }
    }

    /// `CreateListFromArrayLike`
    pub fn list_of(&mut self, value: &Value<'p>) -> Result<Vec<Value<'p>>, Trap> {
        let object = self.require_node(value, "the list of arguments or keys")?;
        let length = self.length_of(object)?;
        self.charge((length as usize).saturating_mul(16))?;
        self.spend(length / 2)?;
        (0..length).map(|index| self.get(object, index)).collect()
    }

    /// `IsArray`
    pub fn is_array(&mut self, value: &Value<'p>) -> Result<bool, Trap> {
        let Some(mut object) = value.as_node() else {
            return Ok(false);
        };
        while self.node(object).class == Class::Proxy {
            self.spend(1)?;
            let target = self.node(object).slot(0).as_node();
            object = target.ok_or_else(|| self.type_error("the proxy has been revoked"))?;
        }
        let node = self.node(object);
        Ok(node.class == Class::Array
            || super::data::frozen_data(node).is_some_and(|data| data.as_array().is_some()))
    }

    /// `GetPrototypeFromConstructor`
    pub fn prototype_for(
        &mut self,
        new_target: &Value<'p>,
        default: Intrinsic,
    ) -> Result<HeapId, Trap> {
        let prototype = new_target
            .as_node()
            .map(|target| self.get_by(target, &NAMES.prototype))
            .transpose()?;
        match prototype.and_then(|prototype| prototype.as_node()) {
            Some(prototype) => Ok(prototype),
            // Like `GetFunctionRealm`, `IsArray` throws if reading the property has revoked a proxy.
            None => self.is_array(new_target).map(|_| default.id()),
        }
    }

    /// `SpeciesConstructor`
    pub fn species(&mut self, object: HeapId, default: Intrinsic) -> Completion<'p> {
        let constructor = self.get_by(object, &NAMES.constructor)?;
        if constructor.is_undefined() {
            return Ok(default.value());
        }
        let constructor = self.require_node(&constructor, "`constructor`")?;
        match self.species_of(constructor)? {
            species if species.is_nullish() => Ok(default.value()),
            species if self.is_constructor(&species) => Ok(species),
            _ => Err(self.type_error("`Symbol.species` must be a constructor")),
        }
    }

    /// Returns whether an object has an enumerable own property.
    pub fn is_enumerable(&mut self, object: HeapId, key: &Key) -> Result<bool, Trap> {
        Ok(self
            .own_descriptor(object, key)?
            .is_some_and(|own| own.enumerable == Some(true)))
    }

    /// `CopyDataProperties`
    pub(super) fn copy_data_properties(
        &mut self,
        target: HeapId,
        source: &Value<'p>,
        excluded: &[Key],
    ) -> Result<(), Trap> {
        if source.is_nullish() {
            return Ok(());
        }
        let source = self.to_object(source)?;
        if self.try_copy_properties(target, source, excluded) {
            return Ok(());
        }
        if excluded.is_empty() && self.try_spread_view(target, source)? {
            return Ok(());
        }
        for key in self.own_keys(source)? {
            if !excluded.contains(&key) && self.is_enumerable(source, &key)? {
                let value = self.get_by(source, &key)?;
                self.insert(target, key, value, Attributes::ALL)?;
            }
        }
        Ok(())
    }

    /// The shortcut of `copy_data_properties`, from a plain object with names and values to an empty one.
    fn try_copy_properties(&mut self, target: HeapId, source: HeapId, excluded: &[Key]) -> bool {
        let (node, own) = (self.node(source), &self.node(target).properties);
        let is_plain = |entry: &Entry| {
            entry.attributes() == Attributes::ALL
                && entry.key.as_text().is_some()
                && entry.value.is_plain()
        };
        let is_copied = self.takes_shortcuts() && node.class == Class::Object && own.is_empty();
        if !is_copied || !node.properties.iter().all(is_plain) {
            return false;
        }
        let count = node.properties.len();
        let mut kept = Vec::with_capacity(count + 1);
        let entries = node.properties.iter();
        kept.extend(
            entries
                .filter(|entry| excluded.iter().all(|key| *key.slot() != entry.key))
                .cloned(),
        );
        let fits = self.try_pay(count, 16 * count + super::PROPERTY_BYTES * kept.len());
        if fits {
            self.node_mut(target).properties = Table::of(kept.into());
        }
        fits
    }

    /// Reads `Symbol.species` of a constructor.
    pub fn species_of(&mut self, constructor: HeapId) -> Completion<'p> {
        match self.try_species(constructor) {
            Some(()) => Ok(Value::Node(constructor)),
            None => self.get(constructor, Intrinsic::SymbolSpecies),
        }
    }

    /// The shortcut of `species_of`, if the property is a built-in getter, all of which return their receiver.
    fn try_species(&mut self, constructor: HeapId) -> Option<()> {
        if !self.takes_shortcuts() || self.native_depth >= self.limits.native_depth {
            return None;
        }
        let key = KeyRef::Symbol(Intrinsic::SymbolSpecies.id());
        let (entry, steps) = find(&self.heap.nodes, constructor, key)
            .filter(|(entry, _)| entry.attributes().has(Attributes::ACCESSOR))?;
        let getter = self.node(self.node(entry.value.as_node()?).slot(0).as_node()?);
        let native = (getter.class == Class::Native).then_some(NativeIndex(getter.word.into()))?;
        let is_built_in = self.natives.get(native).name.ends_with("[@@species]");
        (is_built_in && self.meter.try_add(steps + NATIVE_INSTRUCTIONS as u32)).then_some(())
    }

    /// `ToPropertyDescriptor`
    pub fn to_descriptor(&mut self, value: &Value<'p>) -> Result<Descriptor<'p>, Trap> {
        let object = self.require_node(value, "a property descriptor")?;
        let mut field = |name: &str| -> Result<Option<Value<'p>>, Trap> {
            let field = self
                .has(object, name)?
                .then(|| self.get(object, name))
                .transpose()?;
            if let ("get" | "set", Some(function)) =
                (name, field.filter(|field| !field.is_undefined()))
            {
                self.require_function(&function)?;
            }
            Ok(field)
        };
        let descriptor = Descriptor {
            enumerable: field("enumerable")?.as_ref().map(is_truthy),
            configurable: field("configurable")?.as_ref().map(is_truthy),
            value: field("value")?,
            writable: field("writable")?.as_ref().map(is_truthy),
            get: field("get")?,
            set: field("set")?,
        };
        if descriptor.is_accessor() && descriptor.is_data() {
            Err(self
                .type_error("a property cannot have both an accessor and `value` or `writable`"))
        } else {
            Ok(descriptor)
        }
    }

    /// `FromPropertyDescriptor`
    pub fn descriptor_object(&mut self, descriptor: &Descriptor<'p>) -> Completion<'p> {
        let fields = [
            ("value", descriptor.value),
            ("writable", descriptor.writable.map(Value::boolean)),
            ("get", descriptor.get),
            ("set", descriptor.set),
            ("enumerable", descriptor.enumerable.map(Value::boolean)),
            ("configurable", descriptor.configurable.map(Value::boolean)),
        ];
        let present = fields
            .into_iter()
            .filter_map(|(name, field)| Some((name, field?)));
        self.object_of(present).map(Value::Node)
    }
}

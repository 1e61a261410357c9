//! Converts between nodes and immutable [`Data`].
//!
//! An async worker gets a mutable copy of each message. The functions of a command tree get read-only views, which are
//! created one level at a time and convert back without a copy.

use super::properties::Own;
use super::{Completion, Machine};
use crate::data::value::{HeapId, Value};
use crate::data::{Capture, Data, PropertyTable};
use crate::error::Trap;
use crate::image::{
    Attributes, Class, Entries, Flags, HeapNode, Intrinsic, Key, Payload, Slot, Table,
};
use crate::machine::freeze::{Freezing, Purpose};
use crate::text::Text;

/// Returns the data behind a read-only view.
pub(super) fn frozen_data(node: &HeapNode) -> Option<&Data> {
    match &node.payload {
        Payload::Data(data) => Some(data),
        _ => None,
    }
}

impl<'p> Machine<'p> {
    /// Converts a value that the host supplies to one that standard code can use.
    #[inline]
    pub fn adopt(&mut self, value: Value<'p>) -> Completion<'p> {
        match value {
            Value::Frozen(data) if self.is_standard() => {
                self.node_from(data, true).map(|slot| self.load(&slot))
            }
            _ => Ok(value),
        }
    }

    pub(in crate::machine) fn standard_array(
        &mut self,
        mut items: Vec<Value<'p>>,
    ) -> Completion<'p> {
        for item in &mut items {
            *item = self.adopt(*item)?;
        }
        self.array_of(items).map(Value::Node)
    }

    pub(in crate::machine) fn standard_object(
        &mut self,
        properties: &PropertyTable<Value<'p>>,
    ) -> Completion<'p> {
        let object = self.object_of([])?;
        for (key, value) in properties.iter() {
            let value = self.adopt(*value)?;
            self.insert(object, key.clone(), value, Attributes::ALL)?;
        }
        Ok(Value::Node(object))
    }

    /// Calls a function of a standard program with arguments that the host supplies.
    pub(in crate::machine) fn call_adopted(
        &mut self,
        function: Value<'p>,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        let function = self.adopt(function)?;
        let arguments = arguments
            .iter()
            .map(|argument| self.adopt(*argument))
            .collect::<Result<Vec<_>, _>>()?;
        self.call_with_receiver(&function, &Value::Undefined, &arguments)
    }

    /// Returns a mutable copy of data.
    #[inline]
    pub fn thaw(&mut self, data: &Data) -> Completion<'p> {
        self.node_from(data, false).map(|slot| self.load(&slot))
    }

    fn node_from(&mut self, data: &Data, is_frozen: bool) -> Result<Slot, Trap> {
        let of = |class, prototype: Intrinsic| HeapNode::new(class, Some(prototype.id()));
        let view = |prototype| {
            of(Class::Frozen, prototype)
                .with_payload(Payload::Data(Box::new(data.clone())))
                .with_flag(Flags::NOT_EXTENSIBLE)
        };
        if let Some((tag, parts)) = data.as_tagged() {
            if is_frozen {
                return self.node_from(&data.to_plain(), true);
            }
            return self.revive(tag, parts).map(Slot::from);
        }
        let mut node = match data {
            Data::Array(_) if is_frozen => view(Intrinsic::ArrayPrototype),
            Data::Object(_) if is_frozen => view(Intrinsic::ObjectPrototype),
            Data::Array(array) => {
                let items = array.items().iter().map(|item| self.node_from(item, false));
                let items = items.collect::<Result<Vec<_>, _>>()?;
                let mut node = of(Class::Array, Intrinsic::ArrayPrototype);
                if let Some(named) = array.named() {
                    node.properties = self.table_from(named, false)?;
                }
                node.with_word(items.len() as u32).with_slots(items)
            }
            Data::Object(object) => {
                let mut node = of(Class::Object, Intrinsic::ObjectPrototype);
                node.properties = self.table_from(object.properties(), false)?;
                node
            }
            Data::Error(error) => {
                let id = self.error_from(error, is_frozen)?;
                if is_frozen {
                    self.record_content(id, data);
                }
                return Ok(Slot::Node(id));
            }
            Data::Date(time) => {
                of(Class::Date, Intrinsic::DatePrototype).with_slots([Slot::Number(*time)])
            }
            Data::Map(map) => {
                let pairs = map.entries().iter().map(|(key, value)| (key, value));
                of(Class::Map, Intrinsic::MapPrototype)
                    .with_payload(self.entries_from(pairs, is_frozen)?)
            }
            Data::Set(set) => {
                let pairs = set.values().iter().map(|key| (key, &Data::Undefined));
                of(Class::Set, Intrinsic::SetPrototype)
                    .with_payload(self.entries_from(pairs, is_frozen)?)
            }
            Data::RegExp(expression) => {
                let mut node = of(Class::RegExp, Intrinsic::RegExpPrototype)
                    .with_payload(Payload::RegExp(expression.clone()));
                node.properties.insert(
                    crate::image::NAMES.last_index.slot(),
                    Slot::Number(0.0),
                    Attributes::WRITABLE,
                );
                node
            }
            Data::Function(function) => return Ok(self.root_of(&function.captures)),
            scalar => return Ok(Value::of(scalar).into()),
        };
        node.set_flag(Flags::FROZEN, is_frozen);
        self.allocate_from(node, data).map(Slot::Node)
    }

    /// Allocates a node that was made from data. A frozen one that is not a view keeps that data as its content.
    fn allocate_from(&mut self, node: HeapNode, data: &Data) -> Result<HeapId, Trap> {
        let is_copy = node.has(Flags::FROZEN) && node.class != Class::Frozen;
        let id = self.allocate(node)?;
        if is_copy {
            self.record_content(id, data);
        }
        Ok(id)
    }

    /// Returns the function that a worker definition refers to.
    fn root_of(&self, captures: &[Capture]) -> Slot {
        let [Capture::Cell(index)] = captures else {
            return Slot::Undefined;
        };
        let building = self
            .state
            .rare
            .as_ref()
            .and_then(|rare| rare.roots.get(*index as usize));
        building
            .or(self.heap.nodes.base().roots.get(*index as usize))
            .cloned()
            .unwrap_or_default()
    }

    fn table_from(
        &mut self,
        properties: &PropertyTable<Data>,
        is_frozen: bool,
    ) -> Result<Table, Trap> {
        let pairs = properties.iter().map(|(key, value)| {
            Ok((
                Key::from(key.clone()).slot().clone(),
                self.node_from(value, is_frozen)?,
            ))
        });
        Ok(Table::of_distinct(
            pairs.collect::<Result<Vec<_>, Trap>>()?.into_iter(),
        ))
    }

    fn error_from(
        &mut self,
        error: &crate::data::ErrorData,
        is_frozen: bool,
    ) -> Result<HeapId, Trap> {
        let message = error
            .properties()
            .get(&"message".into())
            .and_then(Data::as_text);
        let id = self.new_error(error.kind, message.cloned().unwrap_or_default());
        for entry in self.table_from(error.properties(), is_frozen)?.iter() {
            let key = Key::of_entry(&entry.key);
            let is_enumerable = !key.is("message") && !key.is("name") && !key.is("cause");
            self.insert(
                id,
                key,
                entry.value.clone(),
                Attributes::METHOD.with(Attributes::ENUMERABLE, is_enumerable),
            )?;
        }
        Ok(id)
    }

    fn entries_from<'d>(
        &mut self,
        pairs: impl Iterator<Item = (&'d Data, &'d Data)>,
        is_frozen: bool,
    ) -> Result<Payload, Trap> {
        let mut entries = Entries::default();
        for (key, value) in pairs {
            self.spend(1)?;
            self.charge(48)?;
            let mut key = self.node_from(key, is_frozen)?;
            if let Some(id) = key.as_node().filter(|_| self.state.compares_contents) {
                // Two keys can have become equal by being frozen, and both entries must stay.
                let shared = Slot::Node(self.key_by_content(id)?);
                if entries.get(&shared).is_none() {
                    key = shared;
                }
            }
            entries.insert(key, self.node_from(value, is_frozen)?);
        }
        Ok(Payload::Entries(Box::new(entries)))
    }

    pub(super) fn frozen_own(&mut self, view: HeapId, key: &Key) -> Result<Own<'p>, Trap> {
        let node = self.node(view);
        if let Some(cached) = node.properties.get(key.slot()) {
            return Ok(Own::Data(self.load(&cached.value), Attributes::ENUMERABLE));
        }
        let part = match (frozen_data(node), key.as_index()) {
            (Some(Data::Array(array)), Some(index)) => array.items().get(index as usize),
            (Some(Data::Array(array)), None) if key.is("length") => {
                return Ok(Own::Data(
                    Value::number(array.items().len() as f64),
                    Attributes::NONE,
                ));
            }
            (Some(Data::Array(array)), None) => {
                key.to_text().and_then(|name| array.named()?.get(&name))
            }
            (Some(Data::Object(object)), _) => key
                .to_text()
                .and_then(|name| object.properties().get(&name)),
            _ => None,
        };
        let Some(part) = part.cloned() else {
            return Ok(Own::Absent);
        };
        let slot = self.node_from(&part, true)?;
        if slot.as_node().is_some() {
            self.charge(48)?;
            self.heap.nodes.get_mut(view).properties.insert(
                key.slot(),
                slot.clone(),
                Attributes::ENUMERABLE,
            );
        }
        Ok(Own::Data(self.load(&slot), Attributes::ENUMERABLE))
    }

    /// The shortcut of `{ ...view }`. It makes new views of the parts, so it needs them to be compared by content.
    pub(super) fn try_spread_view(&mut self, target: HeapId, view: HeapId) -> Result<bool, Trap> {
        let Some(Data::Object(object)) = frozen_data(self.node(view)).cloned() else {
            return Ok(false);
        };
        if !self.state.compares_contents || !self.node(target).properties.is_empty() {
            return Ok(false);
        }
        let count = object.properties().len();
        self.spend(count as u64)?;
        self.charge(count * super::PROPERTY_BYTES)?;
        let properties = self.table_from(object.properties(), true)?;
        self.node_mut(target).properties = properties;
        Ok(true)
    }

    pub(super) fn frozen_keys(&mut self, view: HeapId) -> Result<Vec<Key>, Trap> {
        let keys: Vec<Key> = match frozen_data(self.node(view)) {
            Some(Data::Array(array)) => (0..array.items().len() as u64)
                .map(Key::from)
                .chain([Key::from("length")])
                .collect(),
            Some(Data::Object(object)) => {
                object.properties().keys().cloned().map(Key::from).collect()
            }
            _ => Vec::new(),
        };
        self.spend(keys.len() as u64)?;
        self.charge(keys.len() * 16).map(|()| keys)
    }

    /// Converts an object to data. A message honours getters and `toJSON`.
    pub(in crate::machine) fn freeze_node(
        &mut self,
        id: HeapId,
        freezing: &mut Freezing,
    ) -> Result<Data, Trap> {
        let is_message = freezing.purpose == Purpose::Message;
        if id.is_marked() {
            return match freezing.purpose {
                Purpose::Capture => self.add_root(id),
                _ => Err(self.no_function()),
            };
        }
        if let Some(data) = frozen_data(self.node(id)).cloned() {
            return if is_message {
                self.normalise(&data)
            } else {
                Ok(data)
            };
        }
        if is_message && self.is_restricted_error(&Value::Node(id)) {
            let error = self.freeze(&Value::Node(id), Purpose::State)?;
            return self.normalise(&error);
        }
        // `toJSON` would return `null` for an invalid date.
        if is_message && self.state.is_strict && self.node(id).class == Class::Date {
            let date = self.view(&Value::Node(id));
            self.refuse_loss(&date)?;
        }
        let convert = if is_message {
            self.get(id, "toJSON")?
        } else {
            Value::Undefined
        };
        if !convert.is_function() {
            return self.freeze_contents(id, freezing);
        }
        match self.call_with_receiver(&convert, &Value::Node(id), &[])? {
            Value::Node(result) if !result.is_marked() => self.freeze_contents(result, freezing),
            result => self.freeze_part(&result, freezing),
        }
    }

    fn freeze_contents(&mut self, id: HeapId, freezing: &mut Freezing) -> Result<Data, Trap> {
        let is_message = freezing.purpose == Purpose::Message;
        let node = self.node(id);
        let count = match node.class {
            Class::Primitive => return self.freeze_part(&self.field(id, 0), freezing),
            Class::Date | Class::RegExp => {
                let data = self.view(&Value::Node(id));
                return if is_message { self.normalise(&data) } else { Ok(data) };
            }
            Class::Map | Class::Set if is_message => return Err(self.no_map_in_message()),
            Class::Map | Class::Set => node.entries().map_or(0, Entries::len),
            Class::Array => node.word as usize,
            _ if node.is_part_of_stream() => return Err(self.cannot_freeze("a stream cannot be sent or stored; read its chunks first")),
            Class::Object | Class::Arguments | Class::Error | Class::Proxy | Class::Frozen => node.properties.len(),
            Class::Promise => return Err(self.cannot_freeze("a promise cannot be sent or stored; `await` it first")),
            Class::ArrayBuffer | Class::TypedArray | Class::DataView => {
                return Err(self.cannot_freeze("binary data cannot be sent; send an array of numbers or a Base64 string"));
            }
            _ => return Err(self.cannot_freeze("an iterator or weak collection cannot be sent; convert it to an array: `[...values]`")),
        };
        if is_message && self.state.is_strict && self.hides_its_data(id) {
            return Err(self.cannot_freeze("JSON would omit the getters and private fields of this object; give its class a `toJSON` method, or send plain data"));
        }
        self.enter_compound((3, u64::from(id.index())), count, freezing)?;
        let class = self.node(id).class;
        let data = match class {
            Class::Map | Class::Set => self.freeze_collection(id, freezing)?,
            _ if self.is_array(&Value::Node(id))? => {
                let items = self.list_of(&Value::Node(id))?;
                let items = items.iter().map(|item| self.freeze_part(item, freezing));
                let items = items.collect::<Result<_, _>>()?;
                Data::array_with(items, self.freeze_array_properties(id, freezing)?).ok()
            }
            _ => self.freeze_fields(id, freezing)?,
        };
        freezing.leave_compound();
        data.ok_or_else(|| self.too_deep())
    }

    /// Returns whether an instance shows data through getters that its enumerable properties lack, as `Blob` and `Headers`
    /// do. A private field without a getter is kept out of JSON on purpose.
    fn hides_its_data(&self, id: HeapId) -> bool {
        let node = self.node(id);
        let is_own = |it: &HeapId| *it != Intrinsic::ObjectPrototype.id();
        let Some(prototype) = node
            .prototype
            .filter(|it| node.class == Class::Object && is_own(it))
        else {
            return false;
        };
        let has_getter = std::iter::successors(Some(prototype), |it| self.node(*it).prototype)
            .take_while(is_own)
            .flat_map(|it| self.node(it).properties.iter())
            .any(|entry| entry.attributes().has(Attributes::ACCESSOR));
        let (mut has_private, mut has_public) = (false, false);
        for entry in node.properties.iter() {
            let is_private = matches!(entry.key, Slot::Symbol(id) if id.is_marked());
            has_private |= is_private;
            has_public |= !is_private && entry.attributes().has(Attributes::ENUMERABLE);
        }
        has_private && has_getter || !has_public && (has_private || has_getter)
    }

    /// Converts the properties of an array other than its elements, such as the `groups` of a match. Messages omit them.
    fn freeze_array_properties(
        &mut self,
        id: HeapId,
        freezing: &mut Freezing,
    ) -> Result<PropertyTable<Data>, Trap> {
        let mut named = PropertyTable::default();
        if freezing.purpose == Purpose::Message {
            return Ok(named);
        }
        let entries = self.node(id).properties.iter();
        let entries = entries.filter(|entry| entry.attributes().has(Attributes::ENUMERABLE));
        let names: Vec<Text> = entries
            .filter_map(|entry| entry.key.as_text().cloned())
            .collect();
        for name in names {
            let value = self.get(id, name.clone())?;
            named.insert(name, self.freeze_part(&value, freezing)?);
        }
        Ok(named)
    }

    fn freeze_collection(
        &mut self,
        id: HeapId,
        freezing: &mut Freezing,
    ) -> Result<Option<Data>, Trap> {
        let entries = self.node(id).entries().into_iter().flat_map(Entries::iter);
        let entries: Vec<_> = entries
            .map(|entry| (self.load(&entry.key), self.load(&entry.value)))
            .collect();
        let mut frozen = Vec::with_capacity(entries.len());
        for (key, value) in entries {
            frozen.push((
                self.freeze_part(&key, freezing)?,
                self.freeze_part(&value, freezing)?,
            ));
        }
        Ok(match self.node(id).class {
            Class::Map => Data::map(frozen).ok(),
            _ => Data::set(frozen.into_iter().map(|(key, _)| key).collect()).ok(),
        })
    }

    fn freeze_fields(&mut self, id: HeapId, freezing: &mut Freezing) -> Result<Option<Data>, Trap> {
        let is_message = freezing.purpose == Purpose::Message;
        let is_error = self.node(id).class == Class::Error;
        let mut names: Vec<Text> = Vec::new();
        if is_error {
            names.extend(["name".into(), "message".into()]);
        }
        let keeps_cause = is_error && !is_message && self.state.is_in_tree;
        for key in self.own_keys(id)? {
            if let Some(name) = key.to_text()
                && (keeps_cause && key.is("cause") || self.is_enumerable(id, &key)?)
            {
                names.push(name);
            }
        }
        let mut properties = PropertyTable::with_capacity(names.len());
        for name in names {
            let value = self.get(id, name.clone())?;
            if !(is_message && value.is_undefined()) {
                properties.insert(name, self.freeze_part(&value, freezing)?);
            }
        }
        if is_message || !is_error {
            return Ok(Data::object(properties).ok());
        }
        let name = properties.get(&"name".into()).cloned();
        let kind = crate::data::ErrorKind::ALL
            .into_iter()
            .find(|kind| name == Some(kind.name().into()));
        if kind.is_some() {
            properties.remove(&"name".into());
        }
        Ok(Data::error(kind.unwrap_or(crate::data::ErrorKind::Error), properties).ok())
    }
}

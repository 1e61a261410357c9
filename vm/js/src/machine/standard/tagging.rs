//! Copies a value to a message in which the parts that JSON cannot express are [tagged](crate::data::tagged).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::Machine;
use crate::data::tagged::{Refusal, Tag};
use crate::data::value::{HeapId, Value};
use crate::data::{Data, PropertyTable, TooDeep, is_normal};
use crate::error::Trap;
use crate::image::{Attributes, Class, Element, Entries, Intrinsic, Payload, data_property};
use crate::machine::freeze::{Freezing, Purpose};
use crate::text::Text;
use crate::text::number::number_to_text;

enum CopyError {
    Trap(Trap),
    TooDeep,
    Refused(Box<Refusal>),
}

impl From<Trap> for CopyError {
    fn from(trap: Trap) -> CopyError {
        CopyError::Trap(trap)
    }
}

impl From<TooDeep> for CopyError {
    fn from(_: TooDeep) -> CopyError {
        CopyError::TooDeep
    }
}

impl CopyError {
    fn unsendable(found: &str) -> CopyError {
        CopyError::Refused(Box::new(Refusal::new(found, "which cannot be sent")))
    }

    fn located(self, locate: impl FnOnce(Refusal) -> Refusal) -> CopyError {
        match self {
            CopyError::Refused(refusal) => CopyError::Refused(Box::new(locate(*refusal))),
            other => other,
        }
    }
}

type Copied<T = Data> = Result<T, CopyError>;

impl<'p> Machine<'p> {
    /// Converts a value to a message with tags. A part that no receiver could get throws an error with its path.
    pub fn freeze_tagged(&mut self, value: &Value<'p>) -> Result<Data, Trap> {
        let data = match self.tag_value(value, &mut Freezing::new(Purpose::Message)) {
            Ok(data) => data,
            Err(CopyError::Trap(trap)) => return Err(trap),
            Err(CopyError::TooDeep) => return Err(self.too_deep()),
            Err(CopyError::Refused(refusal)) => {
                return Err(self.cannot_freeze(&refusal.to_string()));
            }
        };
        match data.as_tagged() {
            Some(_) => self.check_reserved_keys(&data.to_plain())?,
            None => self.check_reserved_keys(&data)?,
        }
        self.check_shape(&data).map(|()| data)
    }

    fn tag_value(&mut self, value: &Value<'p>, freezing: &mut Freezing) -> Copied {
        Ok(match value {
            Value::Text(text) => Data::Text((*text).clone()),
            Value::Number(number) if is_normal(number.get()) => Data::Number(number.get()),
            Value::Number(number) if number.get() == 0.0 => {
                self.tag(Tag::Number, vec!["-0".into()])?
            }
            Value::Number(number) => {
                self.tag(Tag::Number, vec![number_to_text(number.get()).into()])?
            }
            Value::Undefined => self.tag(Tag::Undefined, Vec::new())?,
            Value::BigInt(integer) => {
                let digits = self.bigint_text(integer, 10)?;
                self.tag(Tag::BigInt, vec![digits.into()])?
            }
            Value::Symbol(_) => return Err(CopyError::unsendable("a symbol")),
            Value::Node(id) if id.is_marked() => return Err(CopyError::unsendable("a function")),
            Value::Node(id) => self.tag_object(*id, freezing)?,
            other => self.freeze_part(other, freezing)?,
        })
    }

    fn tag(&mut self, tag: Tag, parts: Vec<Data>) -> Copied {
        const TAG_BYTES: usize = 192;
        self.charge(TAG_BYTES)?;
        Ok(tag.with(parts)?)
    }

    fn tag_object(&mut self, id: HeapId, freezing: &mut Freezing) -> Copied {
        let (object, identity) = (Value::Node(id), (3, u64::from(id.index())));
        if freezing.is_inside(identity) {
            return Err(CopyError::unsendable("a circular reference"));
        }
        if self.node(id).class == Class::Table {
            return Err(CopyError::unsendable("a table instead of its rows"));
        }
        if let Some(found) = self.describe_instance(id)? {
            let json = self.freeze_part(&object, freezing);
            let json = self
                .caught(json)?
                .map_err(|_| CopyError::Refused(Box::new(Refusal::of_instance(&found))))?;
            return self.tag(Tag::Instance, vec![json, Data::text(found)]);
        }
        let node = self.node(id);
        let class = node.class;
        let count = match class {
            Class::Array => node.word as usize,
            _ => node.entries().map_or(node.properties.len(), Entries::len),
        };
        self.enter_compound(identity, count, freezing)?;
        let data = match class {
            Class::Error => self.tag_error(id, freezing)?,
            Class::Map | Class::Set => self.tag_collection(id, freezing)?,
            Class::ArrayBuffer | Class::TypedArray | Class::DataView => self.tag_bytes(id)?,
            Class::Date | Class::RegExp => self.tag_date_or_pattern(id)?,
            _ if self.is_array(&object)? => {
                let items = self.list_of(&object)?;
                Data::array(self.tag_items(&items, freezing)?)?
            }
            Class::Object | Class::Arguments | Class::Proxy | Class::Frozen => {
                let names = self.enumerable_names(id)?;
                self.tag_properties(id, names, freezing)?
            }
            Class::Promise => return Err(CopyError::unsendable("a promise without `await`")),
            _ => return Err(CopyError::unsendable("an iterator or weak collection")),
        };
        freezing.leave_compound();
        Ok(data)
    }

    /// Describes an object whose copy would lack its class, its `toJSON` method or some of its properties.
    fn describe_instance(&mut self, id: HeapId) -> Result<Option<String>, Trap> {
        let node = self.node(id);
        let class = node.class;
        let built_in = match class {
            Class::Object => Some(Intrinsic::ObjectPrototype),
            Class::Array => Some(Intrinsic::ArrayPrototype),
            Class::Date => Some(Intrinsic::DatePrototype),
            Class::RegExp => Some(Intrinsic::RegExpPrototype),
            Class::Map => Some(Intrinsic::MapPrototype),
            Class::Set => Some(Intrinsic::SetPrototype),
            Class::ArrayBuffer | Class::TypedArray | Class::DataView => {
                Intrinsic::named(&format!("{}.prototype", self.binary_class(id)))
            }
            Class::Primitive => return Ok(Some("a boxed primitive".to_owned())),
            _ => None,
        };
        if built_in
            .zip(node.prototype)
            .is_some_and(|(built_in, own)| built_in.id() != own)
        {
            let constructor = data_property(|id| Some(self.node(id)), id, &"constructor".into())
                .and_then(|slot| slot.as_node());
            let name = constructor
                .map(|constructor| self.get(constructor, "name"))
                .transpose()?;
            let name = name.and_then(|name| name.as_text());
            return Ok(Some(name.map_or_else(
                || "an instance of a class".to_owned(),
                |name| format!("an instance of `{}`", name.slice(0, 100)),
            )));
        }

        if class != Class::Object
            && built_in.is_some()
            && node.properties.iter().any(|entry| {
                entry.key.as_text().is_some() && entry.attributes().has(Attributes::ENUMERABLE)
            })
        {
            return Ok(Some(
                "a built-in object with additional properties".to_owned(),
            ));
        }
        let converts = class != Class::Date && self.get(id, "toJSON")?.is_function();
        Ok(converts.then(|| "an object with a `toJSON` method".to_owned()))
    }

    fn enumerable_names(&mut self, id: HeapId) -> Result<Vec<Text>, Trap> {
        let mut names = Vec::new();
        for key in self.own_keys(id)? {
            if let Some(name) = key.to_text()
                && self.is_enumerable(id, &key)?
            {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn tag_properties(&mut self, id: HeapId, names: Vec<Text>, freezing: &mut Freezing) -> Copied {
        let mut properties = PropertyTable::with_capacity(names.len());
        for name in names {
            let value = self.get(id, name.clone())?;
            let value = self
                .tag_value(&value, freezing)
                .map_err(|error| error.located(|part| part.in_property(&name)))?;
            properties.insert(name, value);
        }
        Ok(Data::object(properties)?)
    }

    fn tag_items(&mut self, items: &[Value<'p>], freezing: &mut Freezing) -> Copied<Vec<Data>> {
        let copy = |(at, item)| {
            self.tag_value(item, freezing)
                .map_err(|error| error.located(|part| part.in_item(at)))
        };
        items.iter().enumerate().map(copy).collect()
    }

    fn tag_error(&mut self, id: HeapId, freezing: &mut Freezing) -> Copied {
        let mut names: Vec<Text> = vec!["name".into(), "message".into()];
        names.extend(self.enumerable_names(id)?);
        let mut hidden = Vec::new();
        for name in ["cause", "errors"] {
            if !names.contains(&name.into()) && self.own_descriptor(id, &name.into())?.is_some() {
                hidden.push(name.into());
            }
        }
        let parts = vec![
            self.tag_properties(id, names, freezing)?,
            self.tag_properties(id, hidden, freezing)?,
        ];
        self.tag(Tag::Error, parts)
    }

    fn tag_collection(&mut self, id: HeapId, freezing: &mut Freezing) -> Copied {
        let is_map = self.node(id).class == Class::Map;
        let entries = self.node(id).entries().into_iter().flat_map(Entries::iter);
        let entries: Vec<_> = entries
            .map(|entry| [self.load(&entry.key), self.load(&entry.value)])
            .collect();
        let mut parts = Vec::with_capacity(entries.len());
        for (at, entry) in entries.iter().enumerate() {
            let part = if is_map {
                self.charge(80)?;
                self.tag_items(entry, freezing)
                    .and_then(|pair| Ok(Data::array(pair)?))
            } else {
                self.tag_value(&entry[0], freezing)
            };
            parts.push(part.map_err(|error| error.located(|part| part.in_item(at)))?);
        }
        self.tag(if is_map { Tag::Map } else { Tag::Set }, parts)
    }

    fn tag_date_or_pattern(&mut self, id: HeapId) -> Copied {
        let node = self.node(id);
        if let Payload::RegExp(pattern) = &node.payload {
            let parts = vec![
                pattern.source().clone().into(),
                f64::from(pattern.flags().bits()).into(),
            ];
            return self.tag(Tag::RegExp, parts);
        }
        let time = node.slot(0).as_number().filter(|time| time.is_finite());
        self.tag(Tag::Date, vec![time.map_or(Data::Null, Data::Number)])
    }

    /// Copies only the bytes that a view covers.
    fn tag_bytes(&mut self, id: HeapId) -> Copied {
        let (buffer, offset, length) = match (self.node(id).bytes(), self.bounds(id)) {
            (Some(bytes), _) => (id, 0, bytes.len()),
            (_, Some(view)) => (view.buffer, view.offset, view.length * view.element.size()),
            _ => return Err(CopyError::unsendable("detached binary data")),
        };
        self.spend(length as u64 / 16)?;
        self.charge(length * 2)?;
        let buffer = self.node(buffer).bytes();
        let bytes: Vec<u8> = (offset..offset + length)
            .filter_map(|at| buffer?.get(at).copied())
            .collect();
        self.tag(
            Tag::Bytes,
            vec![
                Data::text(STANDARD.encode(bytes)),
                Data::text(self.binary_class(id)),
            ],
        )
    }

    fn binary_class(&self, id: HeapId) -> String {
        match self.node(id).class {
            Class::ArrayBuffer => "ArrayBuffer".to_owned(),
            Class::DataView => "DataView".to_owned(),
            _ => format!("{:?}Array", Element::of(self.node(id))),
        }
    }
}

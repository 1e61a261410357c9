//! `JSON.stringify(value, replacer?, space?)`, and the extension of its format that `console` uses.

use std::collections::BTreeSet;

use crate::builtins::standard::object::{enumerable_keys, symbol_text};
use crate::builtins::support::{TextBuilder, argument};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{
    Attributes, Class, Entries, Flags, Intrinsic, Key, Payload, Slot, Table, data_property,
};
use crate::machine::Machine;
use crate::machine::host::Misuse;
use crate::machine::standard::Completion;
use crate::text::Text;
use crate::text::number::number_to_text;

/// The maximum indentation per level, in characters.
const GAP_MAX: usize = 10;
/// The number of open containers that are searched one by one, which is faster than keeping them in a set.
const SEARCHED_DEPTH: usize = 16;

pub(super) fn stringify<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let replacer = argument(arguments, 1);
    let writer = Writer {
        replacer: replacer.is_function().then_some(*replacer),
        allowed_keys: allowed_keys(machine, replacer)?,
        gap: gap(machine, argument(arguments, 2))?,
        ..Writer::default()
    };
    writer.write(machine, *argument(arguments, 0))
}

/// Makes `stringify` write the property `rawJSON` of an object in its place.
pub(super) fn mark_raw<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_node(argument(arguments, 0), "raw JSON")?;
    machine.node_mut(object).set_flag(Flags::RAW_JSON, true);
    Ok(Value::Node(object))
}

pub(super) fn is_raw(machine: &Machine<'_>, value: &Value<'_>) -> bool {
    (value.as_node()).is_some_and(|object| machine.node(object).has(Flags::RAW_JSON))
}

/// Formats a value as single-line JSON, with a readable notation for whatever JSON would lose or reject: BigInts,
/// symbols, collections, errors, regular expressions, the names of classes, and cycles.
pub(super) fn inspect<'p>(machine: &mut Machine<'p>, value: Value<'p>) -> Completion<'p> {
    let writer = Writer {
        is_inspecting: true,
        ..Writer::default()
    };
    writer.write(machine, value)
}

/// Converts a `Number`, `String` or other wrapper object to its primitive.
fn unwrapped<'p>(machine: &mut Machine<'p>, value: Value<'p>) -> Completion<'p> {
    let Some(wrapper) = machine.node_of(&value, Class::Primitive) else {
        return Ok(value);
    };
    match machine.field(wrapper, 0) {
        Value::Number(_) => machine.to_number(&value).map(Value::number),
        Value::Text(_) => machine.to_text(&value).map(|text| machine.text(text)),
        Value::Symbol(_) => Ok(value),
        primitive => Ok(primitive),
    }
}

/// Returns the keys that a replacer lists, if it is an array.
fn allowed_keys<'p>(
    machine: &mut Machine<'p>,
    replacer: &Value<'p>,
) -> Result<Option<Vec<Key>>, Trap> {
    let (Some(list), true) = (replacer.as_node(), machine.is_array(replacer)?) else {
        return Ok(None);
    };
    let mut keys = Table::new();
    for index in 0..machine.length_of(list)? {
        machine.spend(2)?;
        let item = machine.get(list, index)?;
        let wrapper = machine.node_of(&item, Class::Primitive);
        if let Value::Text(_) | Value::Number(_) =
            wrapper.map_or(item, |wrapper| machine.field(wrapper, 0))
        {
            let key = Key::from(machine.to_key(&item)?);
            machine.charge(48)?;
            keys.insert(key.slot(), Slot::Null, Attributes::NONE);
        }
    }
    Ok(Some(
        keys.iter().map(|entry| Key::of_entry(&entry.key)).collect(),
    ))
}

fn gap<'p>(machine: &mut Machine<'p>, space: &Value<'p>) -> Result<Text, Trap> {
    Ok(match unwrapped(machine, *space)? {
        Value::Number(count) => Text::from(" ".repeat((count.get() as usize).min(GAP_MAX))),
        Value::Text(text) => text.slice(0, GAP_MAX),
        _ => Text::empty(),
    })
}

/// The members of a container that remain to be written.
enum Members<'p> {
    Elements(std::ops::Range<u64>),
    Properties(std::vec::IntoIter<Key>),
    /// The keys of a set, or the keys and values of a map, each with the separator before it.
    Entries(std::vec::IntoIter<(&'static str, Value<'p>)>),
}

/// An object or array that is being written.
struct Container<'p> {
    object: HeapId,
    members: Members<'p>,
    is_empty: bool,
}

#[derive(Default)]
struct Writer<'p> {
    out: TextBuilder,
    replacer: Option<Value<'p>>,
    allowed_keys: Option<Vec<Key>>,
    gap: Text,
    is_inspecting: bool,
    open: Vec<Container<'p>>,
    /// The node indices of `open` beyond `SEARCHED_DEPTH`, for detecting cycles.
    ancestors: BTreeSet<u32>,
}

impl<'p> Writer<'p> {
    fn write(mut self, machine: &mut Machine<'p>, value: Value<'p>) -> Completion<'p> {
        // Only a replacer can see the holder of the root.
        let holder = match self.replacer {
            Some(_) => Value::Node(machine.object_of([("", value)])?),
            None => Value::Undefined,
        };
        let Some(root) = self.prepared(machine, holder, &"".into(), value)? else {
            return Ok(Value::Undefined);
        };
        self.begin(machine, root)?;
        while let Some(container) = self.open.last_mut() {
            machine.spend(1)?;
            let object = container.object;
            match &mut container.members {
                Members::Elements(indices) => match indices.next() {
                    Some(index) => self.element(machine, object, &index.into())?,
                    None => self.close(machine, "]")?,
                },
                Members::Properties(keys) => match keys.next() {
                    Some(key) => self.property(machine, object, &key)?,
                    None => self.close(machine, "}")?,
                },
                Members::Entries(entries) => match entries.next() {
                    Some((separator, value)) => self.entry(machine, separator, value)?,
                    None => self.close(machine, "}")?,
                },
            }
        }
        self.out.finish_value(machine)
    }

    fn element(&mut self, machine: &mut Machine<'p>, array: HeapId, key: &Key) -> Result<(), Trap> {
        let value = machine.get_by(array, key)?;
        let value = self.prepared(machine, Value::Node(array), key, value)?;
        self.separate(machine)?;
        self.begin(machine, value.unwrap_or(Value::Null))
    }

    fn property(
        &mut self,
        machine: &mut Machine<'p>,
        object: HeapId,
        key: &Key,
    ) -> Result<(), Trap> {
        let name = key.to_text().unwrap_or_default();
        machine.spend_on_units(name.len())?;
        let value = machine.get_by(object, key)?;
        let Some(value) = self.prepared(machine, Value::Node(object), key, value)? else {
            return Ok(());
        };
        self.separate(machine)?;
        self.quote(machine, &name)?;
        self.out
            .push_str(machine, if self.gap.is_empty() { ":" } else { ": " })?;
        self.begin(machine, value)
    }

    fn entry(
        &mut self,
        machine: &mut Machine<'p>,
        separator: &str,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        self.out.push_str(machine, separator)?;
        match self.prepared(machine, Value::Undefined, &"".into(), value)? {
            Some(value) => self.begin(machine, value),
            None => self.out.push_str(
                machine,
                if value.is_function() {
                    "[Function]"
                } else {
                    "undefined"
                },
            ),
        }
    }

    /// Applies `toJSON` and the replacer to a value. Returns `None` if it is to be omitted.
    fn prepared(
        &self,
        machine: &mut Machine<'p>,
        holder: Value<'p>,
        key: &Key,
        mut value: Value<'p>,
    ) -> Result<Option<Value<'p>>, Trap> {
        if let Value::Node(_) | Value::BigInt(_) = value {
            let convert = machine.get_of(&value, "toJSON")?;
            if convert.is_function() {
                value = machine.call_with_receiver(&convert, &value, &[machine.key_value(key)])?;
            }
        }
        if let Some(replacer) = &self.replacer {
            value =
                machine.call_with_receiver(replacer, &holder, &[machine.key_value(key), value])?;
        }
        Ok(match unwrapped(machine, value)? {
            Value::Undefined => None,
            Value::Symbol(_) if !self.is_inspecting => None,
            value => (!value.is_function()).then_some(value),
        })
    }

    /// Writes a scalar, or opens a container.
    fn begin(&mut self, machine: &mut Machine<'p>, value: Value<'p>) -> Result<(), Trap> {
        if matches!(value, Value::Number(number) if number.get().is_nan()) {
            machine.observe_hidden_nan();
        }
        match value {
            Value::Text(text) => self.quote(machine, text),
            Value::Number(number) if number.get().is_finite() => {
                self.out.push_text(machine, &number_to_text(number.get()))
            }
            Value::Boolean(boolean) => self
                .out
                .push_str(machine, if boolean.get() { "true" } else { "false" }),
            Value::Node(object) => self.begin_object(machine, object),
            Value::Frozen(address) => self.out.push_str(machine, &address.to_json()),
            Value::Symbol(id) => self.out.push_text(machine, &symbol_text(machine, id)),
            Value::BigInt(integer) if self.is_inspecting => {
                let digits = machine.bigint_text(integer, 10)?;
                self.out.push_text(machine, &digits)?;
                self.out.push_str(machine, "n")
            }
            Value::BigInt(_) => Err(machine.type_error(
                "cannot convert a BigInt to JSON; convert it with `String(…)` or `Number(…)` first",
            )),
            Value::Host(host) => {
                Err(machine
                    .host
                    .misuse(machine, host, Misuse::Argument("JSON.stringify")))
            }
            _ => self.out.push_str(machine, "null"),
        }
    }

    fn begin_object(&mut self, machine: &mut Machine<'p>, object: HeapId) -> Result<(), Trap> {
        let node = machine.node(object);
        let class = node.class;
        if node.has(Flags::RAW_JSON) {
            let text = machine.plain_text(object, "rawJSON").cloned();
            return self.out.push_text(machine, &text.unwrap_or_default());
        }
        if self.is_inspecting {
            if let Payload::RegExp(expression) = &node.payload {
                let literal = expression.literal();
                return self.out.push_text(machine, &literal);
            }
            if class == Class::Error {
                return self
                    .out
                    .push_str(machine, &format!("[{}]", machine.error_summary(object)));
            }
        }
        if self
            .open
            .iter()
            .take(SEARCHED_DEPTH)
            .any(|it| it.object == object)
            || self.open.len() >= SEARCHED_DEPTH && !self.ancestors.insert(object.index())
        {
            return if self.is_inspecting {
                self.out.push_str(machine, "[Circular]")
            } else {
                Err(machine.type_error("Converting circular structure to JSON"))
            };
        }
        machine.charge(96)?;
        if self.is_inspecting
            && let Some(name) = class_name(machine, object)?
        {
            self.out.push_text(machine, &name)?;
            self.out.push_str(machine, " ")?;
        }
        let members = match (class, &self.allowed_keys) {
            (Class::Map | Class::Set, _) if self.is_inspecting => entries(machine, object)?,
            (Class::TypedArray, _) if self.is_inspecting => Members::Elements(
                0..machine
                    .bounds(object)
                    .map_or(0, |bounds| bounds.length as u64),
            ),
            _ if machine.is_array(&Value::Node(object))? => {
                Members::Elements(0..machine.length_of(object)?)
            }
            (_, Some(keys)) => {
                machine.charge(keys.len() * 16)?;
                Members::Properties(keys.clone().into_iter())
            }
            (_, None) => Members::Properties(enumerable_keys(machine, object)?.into_iter()),
        };
        let bracket = if matches!(members, Members::Elements(_)) {
            "["
        } else {
            "{"
        };
        self.open.push(Container {
            object,
            members,
            is_empty: true,
        });
        self.out.push_str(machine, bracket)
    }

    fn close(&mut self, machine: &mut Machine<'p>, bracket: &str) -> Result<(), Trap> {
        if let Some(container) = self.open.pop() {
            self.ancestors.remove(&container.object.index());
            if !container.is_empty {
                self.new_line(machine)?;
            }
        }
        self.out.push_str(machine, bracket)
    }

    /// Writes the comma and the line break before a member.
    fn separate(&mut self, machine: &mut Machine<'p>) -> Result<(), Trap> {
        if let Some(container) = self.open.last_mut()
            && !std::mem::replace(&mut container.is_empty, false)
        {
            self.out.push_str(machine, ",")?;
        }
        self.new_line(machine)
    }

    fn new_line(&mut self, machine: &mut Machine<'p>) -> Result<(), Trap> {
        if self.gap.is_empty() {
            return Ok(());
        }
        self.out.push_str(machine, "\n")?;
        self.out
            .push_repeated(machine, &self.gap, self.gap.len() * self.open.len())
    }

    fn quote(&mut self, machine: &mut Machine<'p>, text: &Text) -> Result<(), Trap> {
        machine.spend(text.len() as u64 / 8)?;
        self.out.push_quoted(machine, text)
    }
}

/// Returns the name of an object's class, unless it is a plain object or array.
fn class_name(machine: &mut Machine<'_>, object: HeapId) -> Result<Option<Text>, Trap> {
    let prototype = machine.node(object).prototype;
    let constructor = prototype.and_then(|prototype| {
        data_property(
            |id| Some(machine.node(id)),
            prototype,
            &"constructor".into(),
        )?
        .as_node()
    });
    let Some(constructor) =
        constructor.filter(|id| ![Intrinsic::Object.id(), Intrinsic::Array.id()].contains(id))
    else {
        return Ok(None);
    };
    let name = machine.get(constructor, "name")?;
    Ok(name.as_text().filter(|name| !name.is_empty()).cloned())
}

fn entries<'p>(machine: &mut Machine<'p>, collection: HeapId) -> Result<Members<'p>, Trap> {
    machine.charge(machine.node(collection).entries().map_or(0, Entries::len) * 64)?;
    let (node, mut parts) = (machine.node(collection), Vec::new());
    for entry in node.entries().into_iter().flat_map(Entries::iter) {
        parts.push((
            if parts.is_empty() { "" } else { "," },
            machine.load(&entry.key),
        ));
        if node.class == Class::Map {
            parts.push((" => ", machine.load(&entry.value)));
        }
    }
    Ok(Members::Entries(parts.into_iter()))
}

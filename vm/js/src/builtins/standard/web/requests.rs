//! The fast path of `fetch`, for URLs and headers that need no conversion.
//!
//! Each function returns `undefined` for anything else, including every invalid input, and runs no script code. The
//! general path in `vm/runtime/web/fetch` then produces the result or the error.

use url::Url;

use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::{Attributes, Class, Entries, HeapNode, Intrinsic, Key, Payload, Slot, Table};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.fetch.plainUrl" / 1 => plain_url;
        "#native.fetch.plainHeaderTable" / 1 => plain_header_table;
        "#native.fetch.plainHeaderRecord" / 2 => plain_header_record;
        "#native.markSecret" / 1 => mark_secret;
        "#native.isMarkedSecret" / 1 => is_marked_secret;
    },
    constants: &[],
};

/// The limits of a plain input, which bound the work that is done before it is charged.
const URL_UNITS_MAX: usize = 512;
const HEADERS_MAX: usize = 64;
const HEADER_UNITS_MAX: usize = 4096;

/// The memory that a header is charged in addition to its name.
const HEADER_BYTES: usize = 48;

/// Returns the checksum of the name in `{ secret: NAME }`. Its highest bit keeps it apart from the kinds of streams.
fn secret_checksum(node: &HeapNode) -> Option<u32> {
    let name = node.properties.get(&"secret".into())?.value.as_text()?;
    let name = name.as_ascii().filter(|it| it.len() <= URL_UNITS_MAX)?;
    Some(crc32fast::hash(name.as_bytes()) | 1 << 31)
}

/// Lets an object select a secret as the value of a header, until its name is changed. The compiler calls this for each such literal.
fn mark_secret<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let given = *argument(arguments, 0);
    if let Some(object) = machine.node_of(&given, Class::Object)
        && let Some(checksum) = secret_checksum(machine.node(object))
    {
        machine.node_mut(object).word = checksum;
    }
    Ok(given)
}

fn is_marked_secret<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.node_of(argument(arguments, 0), Class::Object);
    let node = object.map(|it| machine.node(it));
    Ok(node
        .is_some_and(|it| secret_checksum(it) == Some(it.word))
        .into())
}

/// Returns the serialized form of a short ASCII URL without credentials.
fn plain_url<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let given = *argument(arguments, 0);
    let text = given.as_text().filter(|text| text.len() <= URL_UNITS_MAX);
    let Some(input) = text.and_then(Text::as_ascii) else {
        return Ok(Value::Undefined);
    };
    machine.spend(50 + 2 * input.len() as u64)?;
    // Decoding an international or escaped host name takes quadratic time, which only the general path charges.
    let authority = input.split('/').nth(2).unwrap_or_default();
    let is_simple = (input.starts_with("https://") || input.starts_with("http://"))
        && authority.starts_with(|first: char| first.is_ascii_alphanumeric())
        && !authority.contains('%')
        && !authority.contains("--");
    match is_simple.then(|| Url::parse(input)) {
        Some(Ok(url)) if url.username().is_empty() && url.password().is_none() => {
            if url.as_str() == input {
                Ok(given)
            } else {
                machine.new_text(url.as_str())
            }
        }
        _ => Ok(Value::Undefined),
    }
}

/// Returns the elements of an array whose iteration a script has not customized.
fn elements_of(node: &HeapNode) -> Option<impl Iterator<Item = &Slot>> {
    let is_plain = node.class == Class::Array
        && node.prototype == Some(Intrinsic::ArrayPrototype.id())
        && node.properties.is_empty()
        && node.slots.len() == node.word as usize;
    is_plain.then(|| node.slots.iter())
}

/// Returns the names and values of an object literal or of an array of pairs.
fn pairs_of<'m>(machine: &'m Machine<'_>, node: &'m HeapNode) -> Option<Vec<[&'m Slot; 2]>> {
    if node.slots.len() + node.properties.len() + node.gaps() > HEADERS_MAX {
        return None;
    }
    if let Some(items) = elements_of(node) {
        let pair_of = |item: &Slot| {
            let mut pair = elements_of(machine.node(item.as_node()?))?;
            let found = [pair.next()?, pair.next()?];
            pair.next().is_none().then_some(found)
        };
        return items.map(pair_of).collect();
    }
    let root = Intrinsic::ObjectPrototype.id();
    let iterator = Key::from(Intrinsic::SymbolIterator);
    let is_literal = node.class == Class::Object
        && node.prototype.is_none_or(|prototype| prototype == root)
        && machine.node(root).properties.get(iterator.slot()).is_none();
    let entries = is_literal.then(|| node.properties.iter())?;
    entries
        .map(|entry| (entry.attributes() == Attributes::ALL).then_some([&entry.key, &entry.value]))
        .collect()
}

fn short_ascii(slot: &Slot) -> Option<&[u8]> {
    let text = slot.as_text().filter(|it| it.len() <= HEADER_UNITS_MAX)?;
    text.as_ascii_bytes()
}

/// Returns the lower-case form of a valid name. Cookies that a server sets are not joined, so they are not plain.
fn header_name(name: &Slot) -> Option<Text> {
    let is_token = |byte: &u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(byte);
    let bytes = short_ascii(name).filter(|it| !it.is_empty() && it.iter().all(is_token))?;
    if bytes.eq_ignore_ascii_case(b"set-cookie") {
        None
    } else if bytes.iter().any(u8::is_ascii_uppercase) {
        Text::from_ascii(&bytes.to_ascii_lowercase())
    } else {
        name.as_text().cloned()
    }
}

/// Returns whether a value needs neither trimming nor rejecting.
fn is_plain_value(value: &Slot) -> bool {
    short_ascii(value).is_some_and(|bytes| {
        bytes.iter().all(|byte| matches!(byte, b' '..=b'~')) && bytes.trim_ascii() == bytes
    })
}

/// Converts the argument of `new Headers` to a map, unless it repeats a name.
fn plain_header_table<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let given = argument(arguments, 0).as_node();
    let Some(pairs) = given.and_then(|id| pairs_of(machine, machine.node(id))) else {
        return machine.spend(HEADERS_MAX as u64).map(|()| Value::Undefined);
    };
    let (mut entries, mut units, mut bytes) = (Entries::default(), 0, 0);
    let is_plain = pairs.iter().all(|[name, value]| {
        let [name_units, value_units] =
            [name, value].map(|it| short_ascii(it).map_or(0, <[u8]>::len));
        units += 32 + name_units + value_units;
        bytes += HEADER_BYTES + name_units;
        is_plain_value(value)
            && header_name(name).is_some_and(|name| entries.insert(name.into(), (*value).clone()))
    });
    machine.spend(units as u64 / 4)?;
    if !is_plain {
        return Ok(Value::Undefined);
    }
    machine.charge(bytes)?;
    let map = HeapNode::new(Class::Map, Some(Intrinsic::MapPrototype.id()));
    let map = map.with_payload(Payload::Entries(Box::new(entries)));
    machine.allocate(map).map(Value::Node)
}

/// Converts a map of strings to an object, without the names that are in a set.
fn plain_header_record<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let [table, omitted] = [0, 1].map(|at| {
        let node = machine.node(argument(arguments, at).as_node()?);
        (node.entries()).filter(|entries| entries.len() + node.gaps() <= HEADERS_MAX)
    });
    let Some((table, omitted)) = table.zip(omitted) else {
        return Ok(Value::Undefined);
    };
    let mut units = 0;
    let properties = table.iter().try_fold(Vec::new(), |mut all, entry| {
        units += 32 + short_ascii(&entry.key)?.len();
        if omitted.get(&entry.key).is_none() {
            let key = Key::from(entry.key.as_text()?.clone());
            all.push((key.into(), entry.value.as_text()?.clone().into()));
        }
        Some(all)
    });
    machine.spend(units as u64 / 4)?;
    let Some(properties) = properties else {
        return Ok(Value::Undefined);
    };
    let record = HeapNode::object(Table::of_distinct(properties.into_iter()));
    machine.allocate(record).map(Value::Node)
}

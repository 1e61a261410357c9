//! Reads nodes without running script code: for `troupe get`, queries, labels and error messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Attributes, Class, Flags, HeapNode, Key, Payload, Slot};
use crate::data::value::HeapId;
use crate::data::{Data, ErrorKind, PropertyTable};

/// The depth at which a view is cut. It leaves room to wrap the view in a message.
const DEPTH_MAX: usize = 120;
/// The size at which a view is cut. Objects that are shared many times could otherwise expand exponentially.
const BYTES_MAX: u64 = 32 << 20;
/// The scan steps for copying a value, an object, and the key of a property or entry.
const SLOT_STEPS: usize = 32;
const OBJECT_STEPS: usize = 256;
const ENTRY_STEPS: usize = 128;
/// The maximum length of a prototype chain that `data_property` follows.
const CHAIN_MAX: usize = 64;

/// Returns the value of an own or inherited data property, without calling getters or proxies.
pub fn data_property<'a>(
    nodes: impl Fn(HeapId) -> Option<&'a HeapNode>,
    object: HeapId,
    key: &Key,
) -> Option<&'a Slot> {
    let chain = std::iter::successors(nodes(object), |node| nodes(node.prototype?));
    let entry = chain
        .take(CHAIN_MAX)
        .find_map(|node| node.properties.get(key.slot()))?;
    (!entry.attributes().has(Attributes::ACCESSOR)).then_some(&entry.value)
}

/// Copies a value to immutable data: the own enumerable data properties of objects, without functions, symbols and
/// promises. A reference that closes a cycle becomes `null`, and a BigInt becomes a string of digits.
pub fn view<'a>(nodes: &dyn Fn(HeapId) -> Option<&'a HeapNode>, value: &Slot) -> Data {
    counted_view(nodes, value, usize::MAX).0
}

/// Like [`view`], and also returns the scan steps that it took. Beyond `steps_max`, the view may be incomplete.
pub(crate) fn counted_view<'a>(
    nodes: &dyn Fn(HeapId) -> Option<&'a HeapNode>,
    value: &Slot,
    steps_max: usize,
) -> (Data, usize) {
    let mut viewer = Viewer {
        nodes,
        seen: BTreeMap::new(),
        depth: 0,
        bytes: 0,
        steps: 0,
        steps_max,
    };
    (viewer.slot(value).unwrap_or_default(), viewer.steps)
}

struct Viewer<'n, 'a> {
    nodes: &'n dyn Fn(HeapId) -> Option<&'a HeapNode>,
    /// The view of each finished object, and `null` for the enclosing ones.
    seen: BTreeMap<u32, Option<Data>>,
    depth: usize,
    bytes: u64,
    steps: usize,
    steps_max: usize,
}

impl Viewer<'_, '_> {
    fn slot(&mut self, slot: &Slot) -> Option<Data> {
        self.bytes += slot.byte_size();
        self.steps += SLOT_STEPS;
        Some(match slot {
            Slot::Undefined | Slot::Empty => Data::Undefined,
            Slot::Null => Data::Null,
            Slot::Boolean(boolean) => Data::Boolean(*boolean),
            Slot::Number(number) => Data::from(*number),
            Slot::Text(text) => Data::Text(text.clone()),
            Slot::BigInt(integer) => {
                // The conversion takes quadratic time.
                let words = integer.bits() as usize / 64;
                self.steps += words * (words + SLOT_STEPS);
                if self.steps > self.steps_max {
                    return None;
                }
                Data::text(integer.to_string())
            }
            Slot::Address(address) => Data::Address(Arc::clone(address)),
            Slot::Node(id) if !id.is_marked() => return self.object(*id),
            _ => return None,
        })
    }

    fn object(&mut self, id: HeapId) -> Option<Data> {
        if self.depth >= DEPTH_MAX || self.bytes > BYTES_MAX || self.steps > self.steps_max {
            return Some(Data::Null);
        }
        if let Some(seen) = self.seen.get(&id.index()) {
            let shape = seen.as_ref()?.shape();
            self.bytes += u64::from(shape.byte_count);
            let fits = self.depth + usize::from(shape.depth) <= DEPTH_MAX;
            return if fits { seen.clone() } else { Some(Data::Null) };
        }
        self.seen.insert(id.index(), Some(Data::Null));
        self.depth += 1;
        let data = self.contents(id);
        self.depth -= 1;
        self.seen.insert(id.index(), data.clone());
        data
    }

    fn contents(&mut self, id: HeapId) -> Option<Data> {
        let node = (self.nodes)(id)?;
        let entries = node.properties.len() + node.entries().map_or(0, |entries| entries.len());
        self.steps += OBJECT_STEPS + ENTRY_STEPS * entries + node.gaps();
        match (node.class, &node.payload) {
            (Class::Object | Class::Arguments, _) => Data::object(self.properties(node)).ok(),
            (Class::Array, _) => Data::array(self.elements(node)).ok(),
            (Class::Table, _) => {
                Data::object_from([("size", self.slot(node.slot(super::layout::table::SIZE))?)])
                    .ok()
            }
            (Class::Primitive, _) => self.slot(node.slot(0)),
            (Class::Date, _) => node.slot(0).as_number().map(Data::Date),
            (Class::Error, _) => {
                let text = |name: &str| {
                    data_property(self.nodes, id, &name.into())?
                        .as_text()
                        .cloned()
                };
                let (name, message) = (text("name").unwrap_or_default(), text("message"));
                let kind = ErrorKind::ALL.into_iter().find(|kind| name == *kind.name());
                let mut properties = self.properties(node);
                properties.insert("message".into(), Data::Text(message.unwrap_or_default()));
                if kind.is_none() {
                    properties.insert("name".into(), Data::Text(name));
                }
                Data::error(kind.unwrap_or(ErrorKind::Error), properties).ok()
            }
            (Class::Map, Payload::Entries(entries)) => {
                let pairs = entries.iter();
                let pairs = pairs
                    .filter_map(|entry| Some((self.slot(&entry.key)?, self.slot(&entry.value)?)));
                Data::map(pairs.collect()).ok()
            }
            (Class::Set, Payload::Entries(entries)) => Data::set(
                entries
                    .iter()
                    .filter_map(|entry| self.slot(&entry.key))
                    .collect(),
            )
            .ok(),
            (Class::TypedArray, _) => {
                let elements = super::typed::elements(self.nodes, node);
                Data::array(elements.filter_map(|element| self.slot(&element)).collect()).ok()
            }
            (_, Payload::RegExp(expression)) => Some(Data::RegExp(Arc::clone(expression))),
            (Class::Frozen, Payload::Data(data)) => Some(Data::clone(data)),
            _ => None,
        }
    }

    fn properties(&mut self, node: &HeapNode) -> PropertyTable<Data> {
        let visible = node.properties.iter().filter(|entry| {
            let attributes = entry.attributes();
            attributes.has(Attributes::ENUMERABLE) && !attributes.has(Attributes::ACCESSOR)
        });
        let pairs = visible.filter_map(|entry| {
            Some((
                Key::of_entry(&entry.key).to_text()?,
                self.slot(&entry.value)?,
            ))
        });
        pairs.collect()
    }

    fn elements(&mut self, node: &HeapNode) -> Vec<Data> {
        let count = u64::from(node.word).min(BYTES_MAX.saturating_sub(self.bytes) / 8);
        let element = |at: u64| {
            if node.has(Flags::SPARSE) {
                node.properties
                    .get(Key::from(at).slot())
                    .map_or(&Slot::Undefined, |entry| &entry.value)
            } else {
                node.slot(at as usize)
            }
        };
        (0..count)
            .map(|at| self.slot(element(at)).unwrap_or(Data::Null))
            .collect()
    }
}

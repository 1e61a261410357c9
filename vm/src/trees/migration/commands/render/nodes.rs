//! Renders the functions of a standard program, whose variables are in its base.
//!
//! A value that a restricted program could also hold gets the same text as there, so that a command is recognised when
//! its script changes the object model. Any other value is rendered as a hash of all that it reaches.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::captures::{Outer, outer_variables};
use super::{CAPTURE_DEPTH_MAX, Renderer, minified};
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::data::{Data, FunctionIndex, PropertyTable};
use js::image::{
    Attributes, Class, Flags, HeapNode, INTRINSICS_MAX, Intrinsic, Item, Key, Payload, Slot, view,
};

/// The depth and the size up to which a value counts as data. [`view`] is exact within them.
const DEPTH_MAX: usize = 100;
const BYTES_MAX: u64 = 16 << 20;

/// The results for base nodes, which many commands share.
#[derive(Default)]
pub(in super::super) struct NodeCache {
    /// `None` for a node that is not data, or that encloses the one being measured.
    measures: BTreeMap<u32, Option<Measure>>,
    digests: BTreeMap<u32, blake3::Hash>,
}

/// The properties of a value that a restricted program could also hold.
#[derive(Clone, Copy, Default)]
struct Measure {
    has_function: bool,
    depth: usize,
    bytes: u64,
}

impl<'a> Renderer<'a> {
    fn node(self, id: HeapId) -> Option<&'a HeapNode> {
        self.program.code().base()?.nodes.get(id.index() as usize)
    }

    /// Returns the value of a closure's outer variable.
    fn value_of(self, closure: &'a HeapNode, outer: Outer) -> &'a Slot {
        let slot = match outer {
            Outer::Capture(at) => Some(closure.slot(usize::from(at))),
            Outer::Module(at) => {
                let base = self.program.code().base();
                base.and_then(|base| base.variables.get(at as usize))
            }
        };
        let value = match slot {
            Some(Slot::Variable(id)) => self.node(*id).map(|variable| variable.slot(0)),
            other => other,
        };
        value.unwrap_or(&Slot::Undefined)
    }

    pub(super) fn write_slot(self, slot: &Slot, depth: usize, text: &mut String) {
        let node = slot.as_node().and_then(|id| self.node(id));
        // Writing to a `String` cannot fail.
        match (self.measure(slot, 0), node, slot) {
            (_, _, Slot::Symbolic(symbolic)) => self.write(&Data::Symbolic(*symbolic), depth, text),
            (_, _, Slot::BigInt(integer)) => drop(write!(text, "{integer}n")),
            (Some(measure), Some(node), _) if measure.has_function => {
                self.write_node(node, depth, text);
            }
            (Some(_), ..) => self.write(&view(&|id| self.node(id), slot), depth, text),
            (None, ..) => {
                let digest = slot.reference().map(|id| self.digest(id).to_hex());
                let _ = write!(text, "#{}", digest.as_ref().map_or("", |hex| &hex[..16]));
            }
        }
    }

    /// Renders a function, or an array or object that contains one.
    fn write_node(self, node: &'a HeapNode, depth: usize, text: &mut String) {
        if node.class == Class::Closure {
            let code = self.program.code();
            text.push_str(&minified(
                self.program,
                code.function(FunctionIndex(node.word)).span,
            ));
            if depth == CAPTURE_DEPTH_MAX {
                return;
            }
            for outer in outer_variables(code, node.word) {
                text.push('|');
                self.write_slot(self.value_of(node, outer), depth + 1, text);
            }
            return text.push('|');
        }
        for item in node.slots.iter() {
            self.write_slot(item, depth, text);
            text.push(',');
        }
        let properties: PropertyTable<&Slot> = (node.properties.iter())
            .filter_map(|entry| Some((Key::of_entry(&entry.key).to_text()?, &entry.value)))
            .collect();
        for (key, part) in properties.iter() {
            let _ = write!(text, "{key}:");
            self.write_slot(part, depth, text);
            text.push(',');
        }
    }

    /// Measures a value, or returns `None` if only a standard program can hold it.
    fn measure(self, slot: &Slot, depth: usize) -> Option<Measure> {
        let id = match slot {
            Slot::Node(id) if depth < DEPTH_MAX => *id,
            Slot::Node(_) | Slot::Symbol(_) | Slot::Variable(_) | Slot::BigInt(_) => return None,
            Slot::Symbolic(_) => return None,
            scalar => {
                return Some(Measure {
                    bytes: scalar.stored_bytes(),
                    ..Measure::default()
                });
            }
        };
        if let Some(known) = self.cache.borrow().measures.get(&id.index()) {
            return *known;
        }
        self.cache.borrow_mut().measures.insert(id.index(), None);
        let measure = self.measure_node(id, depth);
        self.cache.borrow_mut().measures.insert(id.index(), measure);
        measure
    }

    fn measure_node(self, id: HeapId, depth: usize) -> Option<Measure> {
        let node = self.node(id).filter(|_| !is_intrinsic(id))?;
        let mut total = Measure {
            bytes: 8,
            ..Measure::default()
        };
        if node.class == Class::Closure {
            total.has_function = true;
            return self.is_plain_function(node).then_some(total);
        }
        for part in data_parts(node)? {
            let part = self.measure(part, depth + 1)?;
            total.has_function |= part.has_function;
            total.depth = total.depth.max(part.depth + 1);
            total.bytes = total.bytes.saturating_add(part.bytes);
        }
        let can_be_written =
            !total.has_function || matches!(node.class, Class::Object | Class::Array);
        (can_be_written && total.depth <= DEPTH_MAX && total.bytes <= BYTES_MAX).then_some(total)
    }

    /// Returns whether a closure belongs to the script, and is fully described by its text and its variables.
    fn is_plain_function(self, closure: &HeapNode) -> bool {
        let details = self.program.code().details(FunctionIndex(closure.word));
        let mut keys = closure
            .properties
            .iter()
            .map(|entry| Key::of_entry(&entry.key));
        details.is_some_and(|details| details.origin == FileOrigin::Script)
            && keys.all(|key| key.is("length") || key.is("name"))
    }

    /// Hashes all that a node reaches. Nodes are numbered as they are found, so their indices do not matter.
    fn digest(self, root: HeapId) -> blake3::Hash {
        if let Some(known) = self.cache.borrow().digests.get(&root.index()) {
            return *known;
        }
        let mut hasher = blake3::Hasher::new();
        let mut numbers = BTreeMap::from([(root.index(), 0)]);
        let (mut found, mut next) = (vec![root], 0);
        while let Some(id) = found.get(next).copied() {
            next += 1;
            let mut text = String::new();
            let parts = match self.node(id).filter(|_| !is_intrinsic(id)) {
                Some(node) => self.describe_node(node, &mut text),
                None => {
                    let _ = write!(text, "built-in {}", id.index());
                    Vec::new()
                }
            };
            for part in parts {
                let _ = match part.reference() {
                    Some(id) => {
                        let number = *numbers.entry(id.index()).or_insert_with(|| {
                            found.push(id);
                            found.len() - 1
                        });
                        write!(text, " @{number}")
                    }
                    None if matches!(part, Slot::Host(_)) => write!(text, " command"),
                    None => write!(text, " {part:?}"),
                };
            }
            hasher.update(&(text.len() as u64).to_le_bytes());
            hasher.update(text.as_bytes());
        }
        let digest = hasher.finalize();
        self.cache.borrow_mut().digests.insert(root.index(), digest);
        digest
    }

    /// Writes the contents of a node that are not values, and returns its values.
    fn describe_node(self, node: &'a HeapNode, text: &mut String) -> Vec<Slot> {
        let code = self.program.code();
        let mut parts = vec![Slot::from(node.prototype)];
        let _ = write!(text, "{:?} {} ", node.class, node.properties.len());
        if node.class == Class::Closure {
            text.push_str(&minified(
                self.program,
                code.function(FunctionIndex(node.word)).span,
            ));
            let outer = outer_variables(code, node.word).into_iter();
            parts.extend(outer.map(|outer| self.value_of(node, outer).clone()));
        } else {
            let _ = write!(text, "{}", node.word);
            parts.extend(node.slots.iter().cloned());
        }
        let entries = node
            .entries()
            .into_iter()
            .flat_map(|entries| entries.iter());
        for entry in node.properties.iter().chain(entries) {
            // A stack contains line numbers.
            if node.class != Class::Error || !Key::of_entry(&entry.key).is("stack") {
                parts.extend([entry.key.clone(), entry.value.clone()]);
            }
        }
        let _ = match &node.payload {
            Payload::None | Payload::Entries(_) => Ok(()),
            Payload::Bytes(bytes) => write!(text, "{:?}", bytes.iter().collect::<Vec<_>>()),
            Payload::RegExp(pattern) => write!(text, "/{}/{}", pattern.source(), pattern.flags()),
            Payload::Data(data) => write!(text, "{:?}", data.encode()),
        };
        parts
    }
}

fn is_intrinsic(id: HeapId) -> bool {
    (id.index() as usize) < INTRINSICS_MAX
}

/// Returns the values in an object, or `None` if [`view`] would omit something.
fn data_parts(node: &HeapNode) -> Option<Vec<&Slot>> {
    let is_visible = |entry: &js::image::Entry| {
        entry.key.reference().is_none() && entry.attributes().has(Attributes::ENUMERABLE)
    };
    let values = node.properties.iter().map(|entry| &entry.value);
    let is_object = node
        .prototype
        .is_none_or(|id| id == Intrinsic::ObjectPrototype.id());
    match node.class {
        _ if !node.prototype.is_none_or(is_intrinsic) => None,
        Class::Object if is_object && node.properties.iter().all(is_visible) => {
            Some(values.collect())
        }
        Class::Error => Some(values.collect()),
        Class::RegExp => Some(Vec::new()),
        _ if !node.properties.is_empty() || node.has(Flags::SPARSE) => None,
        Class::Array | Class::Date => Some(node.slots.iter().collect()),
        Class::Map | Class::Set => {
            let entries = node.entries()?.iter();
            Some(
                entries
                    .flat_map(|entry| [&entry.key, &entry.value])
                    .collect(),
            )
        }
        _ => None,
    }
}

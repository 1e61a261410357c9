//! Hashes the contents of a value, to compare objects that have different identities.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::script::Unit;
use js::data::Data;
use js::data::value::HeapId;
use js::image::{HeapNode, Payload, Slot};
use js::machine::Machine;

struct Hasher {
    hash: u64,
    /// The index of the run's first node. Those of the program count by their identity.
    first: u32,
    /// The order in which the run's nodes were found, which stands for their identity.
    numbers: BTreeMap<u32, usize>,
    open: Vec<HeapId>,
}

impl Hasher {
    fn add(&mut self, bytes: &[u8]) {
        self.hash = xxh3_64_with_seed(bytes, self.hash);
    }

    fn add_value(&mut self, value: &Slot) {
        let token = match (value.reference(), value.as_text()) {
            (Some(id), _) if id.index() < self.first => format!("base {}", id.index()),
            (Some(id), _) => {
                let next = self.numbers.len();
                let number = *self.numbers.entry(id.index()).or_insert(next);
                self.open.extend((number == next).then_some(id));
                format!("node {number}")
            }
            (None, Some(text)) => format!("text {text}"),
            (None, None) => format!("{value:?}"),
        };
        self.add(token.as_bytes());
    }

    fn add_node(&mut self, node: &HeapNode) {
        self.add(&[node.class as u8]);
        self.add(&node.word.to_le_bytes());
        self.add_value(&node.prototype.into());
        for slot in node.slots.iter() {
            self.add_value(slot);
        }
        let entries = node.entries().into_iter().flat_map(|it| it.iter());
        for entry in node.properties.iter().chain(entries) {
            self.add_value(&entry.key);
            self.add_value(&entry.value);
        }
        self.add(&match &node.payload {
            Payload::None | Payload::Entries(_) => Vec::new(),
            Payload::Bytes(bytes) => bytes.iter().copied().collect(),
            Payload::RegExp(expression) => Data::RegExp(expression.clone()).encode(),
            Payload::Data(data) => data.encode(),
        });
    }
}

/// Returns a hash of all that a value refers to. It is comparable only within one program.
pub(super) fn fingerprint(machine: &Machine<'_>, unit: Unit<'_>, value: &Slot) -> u64 {
    let mut hasher = Hasher {
        hash: 0,
        first: unit.base.nodes.len() as u32,
        numbers: BTreeMap::new(),
        open: Vec::new(),
    };
    hasher.add_value(value);
    while let Some(id) = hasher.open.pop() {
        hasher.add_node(machine.node(id));
    }
    hasher.hash
}

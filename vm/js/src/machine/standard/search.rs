//! Finds a property in the tables of an object and its prototypes, for the interpreter's shortcuts.

use super::properties::is_ordinary;
use crate::data::value::HeapId;
use crate::image::{Class, Entry, HeapNode, KeyRef, Lookup, Nodes, Slot};
use crate::text::Text;

/// The longest chain of prototypes that a shortcut follows. The general methods meter longer ones as they go.
pub(super) const CHAIN_MAX: u32 = 32;

pub(super) const LENGTH: u64 = u64::from_le_bytes(*b"length\0\0");
const NAME: u64 = u64::from_le_bytes(*b"name\0\0\0\0");

/// Returns whether a typed array may take a name for a number, which it does not look up in its table.
#[inline]
pub(super) fn may_be_numeric(name: &Text) -> bool {
    matches!(name.as_ascii_bytes(), Some([first, ..]) if may_start_number(*first))
}

#[inline(always)]
fn may_start_number(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'-' | b'I' | b'N')
}

/// Returns whether an object has the property with this key only if its table does.
#[inline(always)]
pub(super) fn uses_table(node: &HeapNode, key: KeyRef<'_>) -> bool {
    is_ordinary(node)
        || match (node.class, key) {
            (Class::Frozen | Class::Proxy, _) => false,
            (_, KeyRef::Symbol(_)) => true,
            (Class::Array, KeyRef::Index(at)) => {
                node.slots.get(at as usize).is_none_or(Slot::is_empty)
            }
            (_, KeyRef::Index(_)) => false,
            (Class::TypedArray, KeyRef::Short(word)) => !may_start_number(word as u8),
            (Class::TypedArray, KeyRef::Long(name)) => !may_be_numeric(name),
            (_, KeyRef::Short(word)) => word != LENGTH && word != NAME,
            (_, KeyRef::Long(name)) => name.len() != "prototype".len() || *name != *"prototype",
        }
}

/// Returns a property, or [`Entry::ABSENT`], with the number of steps to a prototype, each of which costs an instruction.
/// Returns `None` if the lookup needs the general method.
#[inline(always)]
pub(super) fn find<'m>(
    nodes: &'m Nodes<'_>,
    object: HeapId,
    key: KeyRef<'_>,
) -> Option<Lookup<'m>> {
    match key {
        KeyRef::Short(word) => find_cached(nodes, object, word),
        KeyRef::Long(name) => find_cached(nodes, object, name),
        KeyRef::Symbol(symbol) => find_cached(nodes, object, symbol),
        KeyRef::Index(index) => find_cached(nodes, object, index),
    }
}

/// The content of one variant of [`KeyRef`]. Each gets its own copy of the search, with the key in a register.
trait KeyKind: Copy {
    fn key(&self) -> KeyRef<'_>;
}

impl KeyKind for u64 {
    fn key(&self) -> KeyRef<'_> {
        KeyRef::Short(*self)
    }
}

impl KeyKind for &Text {
    fn key(&self) -> KeyRef<'_> {
        KeyRef::Long(self)
    }
}

impl KeyKind for HeapId {
    fn key(&self) -> KeyRef<'_> {
        KeyRef::Symbol(*self)
    }
}

impl KeyKind for u32 {
    fn key(&self) -> KeyRef<'_> {
        KeyRef::Index(*self)
    }
}

/// Handles a small new object and a cached result. It has no loop over prototypes, so it needs few registers.
#[inline(never)]
fn find_cached<'m>(
    nodes: &'m Nodes<'_>,
    mut object: HeapId,
    key: impl KeyKind,
) -> Option<Lookup<'m>> {
    let mut steps = 0;
    if let Some(node) = nodes.created(object) {
        if node.properties.has_index() || !uses_table(node, key.key()) {
            return walk(nodes, object, key, 0);
        }
        (object, steps) = match (node.properties.find(key.key()), node.prototype) {
            (Some((_, entry)), _) => return Some((entry, 0)),
            (None, None) => return Some((Entry::ABSENT, 0)),
            (None, Some(prototype)) => (prototype, 1),
        };
    }
    match nodes.lookups.get(object, key.key()) {
        Some((entry, more)) => Some((entry, steps + more)),
        None => walk(nodes, object, key, steps),
    }
}

/// Continues a lookup that has taken `steps` steps.
#[inline(never)]
fn walk<'m>(
    nodes: &'m Nodes<'_>,
    object: HeapId,
    key: impl KeyKind,
    steps: u32,
) -> Option<Lookup<'m>> {
    let (mut object, mut steps, key) = (object, steps, key.key());
    // An instance's own objects are many and change often, so only the rest of their lookups is cached.
    if steps == 0 && !nodes.is_shared(object) {
        let node = Some(nodes.get_inline(object)).filter(|node| uses_table(node, key))?;
        (object, steps) = match (node.properties.find(key), node.prototype) {
            (Some((_, entry)), _) => return Some((entry, 0)),
            (None, None) => return Some((Entry::ABSENT, 0)),
            (None, Some(prototype)) => (prototype, 1),
        };
        if let Some((entry, more)) = nodes.lookups.get(object, key) {
            return Some((entry, steps + more));
        }
    }
    let (entry, more) = match search(
        #[inline(always)]
        |id| nodes.stored(id).inspect(|_| nodes.lookups.depend_on(id)),
        object,
        key,
    ) {
        Some(result) => {
            nodes.lookups.insert(object, key, result);
            result
        }
        None => search(|id| Some(nodes.get(id)), object, key)?,
    };
    Some((entry, steps + more))
}

#[inline(always)]
fn search<'a>(
    nodes: impl Fn(HeapId) -> Option<&'a HeapNode>,
    mut object: HeapId,
    key: KeyRef<'_>,
) -> Option<Lookup<'a>> {
    for steps in 0..CHAIN_MAX {
        let node = nodes(object)?;
        if !uses_table(node, key) {
            break;
        }
        object = match (node.properties.find(key), node.prototype) {
            (Some((_, entry)), _) => return Some((entry, steps)),
            (None, None) => return Some((Entry::ABSENT, steps)),
            (None, Some(prototype)) => prototype,
        };
    }
    None
}

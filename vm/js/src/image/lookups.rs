//! A turn's cache of property lookups in the nodes that it has not modified: prototypes, modules and schemas.
//!
//! Those nodes are immutable, so a result holds until the turn copies one that a lookup has visited. A hit returns the cost of the lookup
//! that it replaces, so the cache affects neither results nor metering.

use std::cell::{Cell, OnceCell};

use super::{Bounds, Element, Entry, KeyRef};
use crate::data::value::HeapId;

/// A property, and the number of steps to the prototype that has it.
pub(crate) type Lookup<'a> = (&'a Entry, u32);

/// The typed array that was read last. A loop over its elements then finds the getter of `length` and checks the bounds of
/// the buffer only once. The limit on memory keeps buffers below 4 GiB.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecentView {
    pub(crate) array: HeapId,
    pub(crate) buffer: HeapId,
    pub(crate) element: Element,
    pub(crate) offset: u32,
    pub(crate) length: u32,
    /// The instructions that reading `length` costs, if it has been read.
    pub(crate) cost: Option<u32>,
}

impl RecentView {
    #[inline]
    pub(crate) fn new(array: HeapId, bounds: Bounds, cost: Option<u32>) -> Option<RecentView> {
        Some(RecentView {
            array,
            buffer: bounds.buffer,
            element: bounds.element,
            offset: bounds.offset.try_into().ok()?,
            length: bounds.length.try_into().ok()?,
            cost,
        })
    }
}

const LINES: usize = 512;
const VISITED_WORDS: usize = 16;
/// A turn with fewer lookups would not earn back the time to create the cache.
const MISSES_MIN: u32 = 96;

/// A direct-mapped cache by object and key.
#[derive(Debug, Default)]
pub(crate) struct LookupCache<'p> {
    lines: OnceCell<Box<[Cell<Line<'p>>; LINES]>>,
    misses: Cell<u32>,
    /// Counts the invalidations. Each copies a node, so a turn cannot overflow it.
    generation: u32,
    /// A bit for each remainder of an index, set if a cached lookup may have visited a node with it.
    visited: [Cell<u64>; VISITED_WORDS],
}

#[derive(Clone, Copy, Debug, Default)]
struct Line<'p> {
    key: u64,
    object: u32,
    generation: u32,
    result: Option<Lookup<'p>>,
}

/// Returns a word that differs for different keys, except for long names. No ASCII byte has its highest bit set.
#[inline(always)]
fn word_of(key: KeyRef<'_>) -> u64 {
    match key {
        KeyRef::Short(word) => word,
        KeyRef::Long(name) => u64::from(name.hash32()) << 8 | 0x80,
        KeyRef::Symbol(id) => u64::from(id.index()) << 8 | 0x81,
        KeyRef::Index(index) => u64::from(index) << 8 | 0x82,
    }
}

#[inline(always)]
fn position(object: HeapId, word: u64) -> usize {
    let hash = (word ^ u64::from(object.index()) << 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (hash >> (u64::BITS - LINES.ilog2())) as usize
}

impl<'p> LookupCache<'p> {
    #[inline(always)]
    pub(crate) fn get(&self, object: HeapId, key: KeyRef<'_>) -> Option<Lookup<'p>> {
        let word = word_of(key);
        let line = self.lines.get()?[position(object, word)].get();
        if line.key != word || line.object != object.index() || line.generation != self.generation {
            return None;
        }
        match key {
            KeyRef::Long(name) if !name.is_same_long(line.result?.0.key.as_text()?) => None,
            _ => line.result,
        }
    }

    /// Records a lookup that has visited only unmodified nodes.
    #[inline(always)]
    pub(crate) fn insert(&self, object: HeapId, key: KeyRef<'_>, result: Lookup<'p>) {
        let Some(lines) = self.lines.get() else {
            return self.count_miss();
        };
        let word = word_of(key);
        lines[position(object, word)].set(Line {
            key: word,
            object: object.index(),
            generation: self.generation,
            result: Some(result),
        });
    }

    #[inline(never)]
    fn count_miss(&self) {
        if self.misses.replace(self.misses.get() + 1) == MISSES_MIN
            && let Ok(lines) = vec![Cell::default(); LINES].try_into()
        {
            self.lines.get_or_init(|| lines);
        }
    }

    /// Notes that a lookup visits a node.
    #[inline(always)]
    pub(crate) fn depend_on(&self, node: HeapId) {
        let word = &self.visited[node.index() as usize / 64 % VISITED_WORDS];
        word.set(word.get() | 1 << (node.index() % 64));
    }

    /// Forgets all results if any may depend on the node with this index.
    pub(super) fn invalidate(&mut self, index: u32) {
        if self.visited[index as usize / 64 % VISITED_WORDS].get() >> (index % 64) & 1 == 1 {
            self.generation += 1;
            self.visited = Default::default();
        }
    }
}

//! An ordered set of changes that overrides a store's content.
//!
//! Most keys need no allocation and are compared as a few integers. A key that is created and deleted within one layer
//! leaves no trace in it.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;

use bytes::Bytes;

use super::range::Range;

/// The number of 64-bit words that hold the start of a key.
const WORDS: usize = 4;

/// The number of leading key bytes that are stored inline, without an allocation.
const FRONT: usize = 8 * WORDS;

/// A key. Its first bytes are stored as zero-padded big-endian words, whose order equals the order of the bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    front: [u64; WORDS],
    rest: Option<Box<[u8]>>,
    length: u16,
}

impl Ord for Key {
    // A derived comparison treats the words as a slice, which is slower, and every write does dozens of these.
    #[inline]
    fn cmp(&self, other: &Key) -> Ordering {
        let ([a, b, c, d], [w, x, y, z]) = (&self.front, &other.front);
        let front = (a, b, c, d).cmp(&(w, x, y, z));
        front.then_with(|| (&self.rest, self.length).cmp(&(&other.rest, other.length)))
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Key {
    /// Creates a key from at most [`super::KEY_BYTES_MAX`] bytes.
    #[must_use]
    pub fn new(bytes: &[u8]) -> Key {
        let mut padded = [0; FRONT];
        let front_bytes = bytes.len().min(FRONT);
        padded[..front_bytes].copy_from_slice(&bytes[..front_bytes]);
        let mut front = [0; WORDS];
        for (word, chunk) in front.iter_mut().zip(padded.as_chunks().0) {
            *word = u64::from_be_bytes(*chunk);
        }
        Key {
            front,
            rest: (bytes.len() > FRONT).then(|| bytes[FRONT..].into()),
            length: u16::try_from(bytes.len()).expect("keys are at most 65,534 bytes long"),
        }
    }

    /// Returns the length in bytes.
    #[must_use]
    pub fn length(&self) -> usize {
        usize::from(self.length)
    }

    /// Replaces the content of `bytes` with the key.
    pub fn write(&self, bytes: &mut Vec<u8>) {
        bytes.clear();
        for word in self.front {
            bytes.extend_from_slice(&word.to_be_bytes());
        }
        bytes.truncate(self.length());
        bytes.extend_from_slice(self.rest.as_deref().unwrap_or_default());
    }

    /// Returns the key's bytes.
    #[must_use]
    pub fn bytes(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.length().max(FRONT));
        self.write(&mut bytes);
        bytes.into()
    }
}

/// The newest change to each key; `None` is a deletion.
#[derive(Debug, Default)]
pub struct Layer {
    changes: BTreeMap<Key, Change>,
    bytes: u64,
}

#[derive(Debug)]
struct Change {
    value: Option<Bytes>,
    /// Whether the key is absent below this layer, so that deleting it needs no tombstone.
    is_new: bool,
}

impl Layer {
    /// Creates an empty layer.
    #[must_use]
    pub fn new() -> Layer {
        Layer::default()
    }

    /// Returns whether there are no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns the number of changed keys.
    #[must_use]
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// Returns the size of the changed keys and values.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the change to a key, or `None` if the layer has none.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        if self.is_empty() {
            return None;
        }
        self.changes.get(&Key::new(key)).map(|change| &change.value)
    }

    /// Sets a key. `is_new` means that the key is absent below this layer.
    pub fn put(&mut self, key: Key, value: Bytes, is_new: bool) {
        self.bytes += (key.length() + value.len()) as u64;
        let value = Some(value);
        match self.changes.entry(key) {
            Entry::Vacant(entry) => {
                entry.insert(Change { value, is_new });
            }
            Entry::Occupied(mut entry) => {
                let length = entry.key().length();
                let old = std::mem::replace(&mut entry.get_mut().value, value);
                self.bytes -= pair_bytes(length, &old);
            }
        }
    }

    /// Removes a key.
    pub fn delete(&mut self, key: Key) {
        self.bytes += key.length() as u64;
        match self.changes.entry(key) {
            Entry::Vacant(entry) => {
                entry.insert(Change {
                    value: None,
                    is_new: false,
                });
            }
            Entry::Occupied(mut entry) => {
                let length = entry.key().length();
                self.bytes -= pair_bytes(length, &entry.get_mut().value.take());
                if entry.get().is_new {
                    entry.remove();
                    self.bytes -= length as u64;
                }
            }
        }
    }

    /// Applies the changes of a newer layer to this one.
    pub fn lay_over(&mut self, newer: Layer) {
        if self.is_empty() {
            *self = newer;
            return;
        }
        for (key, change) in newer.changes {
            match change.value {
                Some(value) => self.put(key, value, change.is_new),
                None => self.delete(key),
            }
        }
    }

    /// Returns all changes, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (&Key, &Option<Bytes>)> {
        self.changes
            .iter()
            .map(|(key, change)| (key, &change.value))
    }

    /// Returns the changes in a range, in its direction.
    pub(crate) fn range(
        &self,
        range: &Range<'_>,
    ) -> Box<dyn Iterator<Item = (&Key, &Option<Bytes>)> + '_> {
        if range.is_empty() {
            return Box::new(std::iter::empty());
        }
        let until = match range.until {
            Some(until) => Bound::Excluded(Key::new(until)),
            None => Bound::Unbounded,
        };
        let from = Bound::Included(Key::new(range.from));
        let changes = self.changes.range((from, until));
        let entries = changes.map(|(key, change)| (key, &change.value));
        if range.back {
            Box::new(entries.rev())
        } else {
            Box::new(entries)
        }
    }
}

fn pair_bytes(key: usize, value: &Option<Bytes>) -> u64 {
    (key + value.as_ref().map_or(0, Bytes::len)) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns keys around the word boundaries, with and without zero bytes.
    fn keys() -> Vec<Vec<u8>> {
        let mut keys = vec![Vec::new()];
        for length in [1, 7, 8, 9, 31, 32, 33, 40] {
            for last in [0, 1, 255] {
                for fill in [0, 7] {
                    let mut key = vec![fill; length];
                    key[length - 1] = last;
                    keys.push(key);
                }
            }
        }
        keys
    }

    #[test]
    fn keys_are_ordered_as_their_bytes() {
        for left in keys() {
            for right in keys() {
                let order = Key::new(&left).cmp(&Key::new(&right));
                assert_eq!(order, left.cmp(&right), "{left:?} {right:?}");
            }
        }
    }

    #[test]
    fn keys_give_their_bytes_back() {
        for bytes in keys() {
            let key = Key::new(&bytes);
            assert_eq!(key.bytes(), bytes);
            assert_eq!(key.length(), bytes.len());
        }
    }

    #[test]
    fn a_range_is_that_of_the_bytes() {
        let mut layer = Layer::new();
        for key in keys() {
            layer.delete(Key::new(&key));
        }
        let (from, until) = ([7; 8], [7; 33]);
        let range = Range::forward(&from, Some(&until), 100);
        let found: Vec<Bytes> = layer.range(&range).map(|(key, _)| key.bytes()).collect();
        let mut wanted = keys();
        wanted.sort();
        wanted.dedup();
        wanted.retain(|key| (&from[..]..&until[..]).contains(&&key[..]));
        assert!(!wanted.is_empty());
        assert_eq!(found, wanted);
    }

    fn changes(layer: &Layer) -> Vec<(Bytes, Option<Bytes>)> {
        let bytes = layer
            .iter()
            .map(|(key, value)| pair_bytes(key.length(), value));
        assert_eq!(layer.bytes(), bytes.sum::<u64>());
        let changes = layer.iter();
        changes
            .map(|(key, value)| (key.bytes(), value.clone()))
            .collect()
    }

    #[test]
    fn deleting_a_new_key_leaves_no_tombstone_unless_one_is_needed() {
        let key = || Key::new(b"key");
        let value = |text: &'static str| Bytes::from_static(text.as_bytes());
        let gone = vec![(Bytes::from_static(b"key"), None)];
        let mut layer = Layer::new();
        layer.put(key(), value("1"), true);
        layer.put(key(), value("22"), false);
        layer.delete(key());
        assert_eq!(changes(&layer), []);
        layer.put(key(), value("1"), false);
        layer.delete(key());
        assert_eq!(changes(&layer), gone);
        // The key is new, but the layer below still has the value that was deleted earlier.
        layer.put(key(), value("1"), true);
        layer.delete(key());
        layer.delete(key());
        assert_eq!(changes(&layer), gone);
    }

    #[test]
    fn merged_layers_equal_their_changes_applied_in_order() {
        let work = |steps: &[u8], layer: &mut Layer| {
            for step in steps {
                let (key, value) = (
                    Key::new(&[1]),
                    Bytes::from(vec![*step; 1 + usize::from(*step)]),
                );
                match step {
                    0 => layer.delete(key),
                    1 => layer.put(key, value, true),
                    _ => layer.put(key, value, false),
                }
            }
        };
        // A key is new only if it does not exist.
        for first in [&[][..], &[1], &[1, 2], &[1, 0], &[2, 0], &[0], &[2]] {
            for second in [&[][..], &[0], &[2], &[0, 1], &[0, 1, 0], &[2, 0, 1, 0]] {
                let mut one = Layer::new();
                work(first, &mut one);
                work(second, &mut one);
                let (mut below, mut over) = (Layer::new(), Layer::new());
                work(first, &mut below);
                work(second, &mut over);
                below.lay_over(over);
                assert_eq!(changes(&below), changes(&one), "{first:?} {second:?}");
            }
        }
    }
}

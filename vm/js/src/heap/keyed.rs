//! Entries of mutable maps and sets.
//!
//! Keys compare by SameValueZero, except that frozen arrays and objects compare by content. Iteration follows insertion
//! order and never exposes hash order. Lookup takes constant time. A map created from a frozen map shares its index.

use std::sync::Arc;

use crate::data::MapData;
use crate::data::index::{Buckets, FrozenIndex, Index};
use crate::data::keys::{LINEAR_MAX, hash, is_same};
use crate::data::value::Value;

/// The entries of a map or set. In a set, each entry's value equals its key.
#[derive(Clone, Debug, Default)]
pub struct KeyedEntries<'p> {
    /// In insertion order. A removed entry leaves `None`.
    entries: Vec<Option<(Value<'p>, Value<'p>)>>,
    /// Empty while there are few enough entries for a linear search.
    index: Index,
    live: usize,
    /// Whether any key is a heap object. Such a key compares by identity, and hashes differently once it is frozen.
    has_identities: bool,
}

impl<'p> KeyedEntries<'p> {
    /// Copies the entries of a frozen map, whose keys are known to be distinct.
    pub(crate) fn of_map(map: &'p MapData) -> Self {
        let entries = map.entries().iter();
        let entries: Vec<_> = entries
            .map(|(key, value)| Some((Value::of(key), Value::of(value))))
            .collect();
        KeyedEntries {
            live: entries.len(),
            index: if entries.len() <= LINEAR_MAX {
                Index::default()
            } else {
                Index::Shared(Arc::clone(map.index().get_or_make(|| {
                    let keys = map.entries().iter().map(|(key, _)| hash(&Value::of(key)));
                    Buckets::of(keys.enumerate(), entries.len())
                })))
            },
            entries,
            has_identities: false,
        }
    }

    /// Returns the hash index for a frozen copy of the map, or an empty index if the copy would need a different one.
    pub(crate) fn freeze_index(&mut self) -> FrozenIndex {
        if self.has_identities || self.live < self.entries.len() {
            FrozenIndex::default()
        } else {
            self.index.share()
        }
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.live
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.live == 0
    }

    /// Returns the number of positions, including those of removed entries.
    pub fn position_count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the entry at a position: `None` past the end, `Some(None)` if it was removed.
    pub fn at(&self, position: usize) -> Option<&Option<(Value<'p>, Value<'p>)>> {
        self.entries.get(position)
    }

    /// Returns the first entry at or after a position, with its position.
    pub fn next(&self, position: usize) -> Option<(usize, &(Value<'p>, Value<'p>))> {
        let entries = self.entries.iter().enumerate().skip(position);
        entries
            .filter_map(|(at, entry)| entry.as_ref().map(|entry| (at, entry)))
            .next()
    }

    /// Iterates over the entries in insertion order.
    pub fn iter(&self) -> impl Iterator<Item = &(Value<'p>, Value<'p>)> {
        self.entries.iter().flatten()
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &Value<'p>) -> Option<&Value<'p>> {
        let position = self.find(key)?;
        self.entries[position].as_ref().map(|(_, value)| value)
    }

    /// Replaces the value of an existing key. Returns the value as an error if the key is absent.
    pub fn replace(&mut self, key: &Value<'p>, value: Value<'p>) -> Result<(), Value<'p>> {
        let position = self.find(key);
        match position.and_then(|position| self.entries[position].as_mut()) {
            Some((_, old)) => {
                *old = value;
                Ok(())
            }
            None => Err(value),
        }
    }

    /// Appends an entry whose key is absent. The key -0 is stored as 0.
    pub fn push(&mut self, key: Value<'p>, value: Value<'p>) {
        let key = match key.as_number() {
            Some(number) => Value::number(number + 0.0),
            None => key,
        };
        self.has_identities |= !matches!(key, Value::Frozen(_)) && !key.is_primitive();
        self.entries.push(Some((key, value)));
        self.live += 1;
        let count = self.entries.len();
        if count <= LINEAR_MAX {
            return;
        }
        let is_added = self
            .index
            .own()
            .is_some_and(|buckets| buckets.add(hash(&key), count - 1));
        if !is_added {
            let entries = self.entries.iter().enumerate();
            let hashes = entries.filter_map(|(at, entry)| Some((at, hash(&entry.as_ref()?.0))));
            self.index = Index::Own(Buckets::of(hashes, count * 2));
        }
    }

    /// Removes a key and returns whether it was present. Its position stays reserved for iterations in progress.
    pub fn remove(&mut self, key: &Value<'p>) -> bool {
        let Some(position) = self.find(key) else {
            return false;
        };
        self.entries[position] = None;
        self.live -= 1;
        true
    }

    /// Removes all entries. Their positions stay reserved.
    pub fn clear(&mut self) {
        self.entries.fill_with(|| None);
        self.live = 0;
    }

    fn find(&self, key: &Value<'p>) -> Option<usize> {
        let has_key = |position: usize| matches!(&self.entries[position], Some((name, _)) if is_same(name, key));
        match self.index.buckets() {
            Some(buckets) => buckets.find(hash(key), has_key),
            None => (0..self.entries.len()).find(|position| has_key(*position)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::Data;
    use crate::machine::memory::Memory;
    use crate::text::Text;

    #[test]
    fn many_entries_are_found_in_order_after_removals() {
        let memory = Memory::default();
        let mut entries = KeyedEntries::default();
        let key = |at: usize| match at % 3 {
            0 => Value::number(at as f64),
            1 => Value::Text(memory.keep_text(Text::from(format!("key number {at}")))),
            _ => Value::of(memory.keep(Data::array(vec![Data::Number(at as f64)]).unwrap())),
        };
        for at in 0..500 {
            entries.push(key(at), Value::number(at as f64));
        }
        for at in (0..500).step_by(2) {
            assert!(entries.remove(&key(at)) && !entries.remove(&key(at)));
        }
        for at in 0..500 {
            let expected = (at % 2 == 1).then_some(at as f64);
            assert_eq!(entries.get(&key(at)).and_then(Value::as_number), expected);
        }
        entries.push(key(0), Value::Null);
        assert_eq!((entries.len(), entries.position_count()), (251, 501));
        let first = entries.next(0).map(|(at, _)| at);
        assert_eq!((first, entries.iter().count()), (Some(1), 251));
    }

    #[test]
    fn nan_is_itself_and_zeros_are_one() {
        let mut entries = KeyedEntries::default();
        entries.push(Value::number(-0.0), Value::boolean(true));
        entries.push(Value::number(f64::NAN), Value::boolean(false));
        assert!(entries.get(&Value::number(0.0)).is_some());
        assert!(
            entries
                .replace(&Value::number(f64::NAN), Value::Null)
                .is_ok()
        );
        let zero = Text::from("0");
        assert!(entries.replace(&Value::Text(&zero), Value::Null).is_err());
        let zero = entries.iter().next().and_then(|(key, _)| key.as_number());
        assert!(zero.is_some_and(f64::is_sign_positive));
    }
}

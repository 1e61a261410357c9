//! A small map that is held in memory and written to the store once per entry.

use std::collections::{BTreeMap, BTreeSet, btree_map};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::keys;
use crate::query;
use crate::shard::ShardError;
use crate::store::{StateRead, StateStore};

/// An in-memory copy of the rows under one key prefix, which tracks the changed ones.
pub(crate) struct Table<K, V> {
    prefix: [u8; 2],
    rows: BTreeMap<K, V>,
    changed: BTreeSet<K>,
}

impl<K, V> Table<K, V>
where
    K: Clone + Ord + Serialize + DeserializeOwned,
    V: Serialize + DeserializeOwned,
{
    pub(crate) fn load(store: &dyn StateRead, prefix: [u8; 2]) -> Result<Self, ShardError> {
        Ok(Table {
            prefix,
            rows: query::rows(store, prefix)?.into_iter().collect(),
            changed: BTreeSet::new(),
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(crate) fn iter(&self) -> btree_map::Iter<'_, K, V> {
        self.rows.iter()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.rows.get(key)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let row = self.rows.get_mut(key)?;
        self.changed.insert(key.clone());
        Some(row)
    }

    pub(crate) fn get_or_insert_with(&mut self, key: &K, new: impl FnOnce() -> V) -> &mut V {
        self.changed.insert(key.clone());
        self.rows.entry(key.clone()).or_insert_with(new)
    }

    pub(crate) fn remove(&mut self, key: &K) {
        if self.rows.remove(key).is_some() {
            self.changed.insert(key.clone());
        }
    }

    /// Stores the rows that the entry changed.
    pub(crate) fn write(&mut self, store: &mut dyn StateStore) {
        for key in std::mem::take(&mut self.changed) {
            let stored = keys::row(self.prefix, &key);
            match self.rows.get(&key) {
                Some(row) => store.put(&stored, keys::encode_record(&(&key, row))),
                None => store.delete(&stored),
            }
        }
    }

    /// Adds the rows to the state hash. An empty table adds nothing, so hashes of earlier semantics stay the same.
    pub(crate) fn hash(&self, hasher: &mut blake3::Hasher) {
        for row in &self.rows {
            hasher.update(&keys::encode_record(&(self.prefix, row)));
        }
    }
}

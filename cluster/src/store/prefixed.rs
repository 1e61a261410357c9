//! Gives each shard of a group its own part of the group's store, by prefixing its keys.

use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use transport::ShardId;

use super::{
    GroupId, Pair, Range, StateRead, StateReader, StateStore, StoreError, StoreView, successor,
};
use crate::limits::SHARDS_MAX;

/// The first of all prefixes. Keys without a prefix start with a lower byte.
const FIRST_PREFIX: u16 = 0x8000;

const _: () = assert!(SHARDS_MAX < 0x8000, "a prefix has 15 bits for the shard");

/// Keys up to this length are prefixed without an allocation.
const STACK_KEY_BYTES: usize = 128;

/// The bytes in front of a shard's keys. Prefixes sort like their shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyPrefix(Option<u16>);

impl KeyPrefix {
    /// No prefix: the whole store.
    pub const NONE: KeyPrefix = KeyPrefix(None);

    /// Returns the prefix of a shard that may share its store.
    #[must_use]
    pub const fn of(shard: ShardId) -> KeyPrefix {
        KeyPrefix(Some(FIRST_PREFIX + shard.0 as u16))
    }

    /// Splits a stored key into its shard and the shard's key.
    #[must_use]
    pub fn parse(key: &[u8]) -> Option<(ShardId, &[u8])> {
        let (prefix, rest) = key.split_first_chunk()?;
        let shard = u16::from_be_bytes(*prefix).checked_sub(FIRST_PREFIX)?;
        Some((ShardId(shard.into()), rest))
    }

    /// Returns the stored form of `key`.
    #[must_use]
    pub fn key(self, key: &[u8]) -> Vec<u8> {
        self.with(key, <[u8]>::to_vec)
    }

    fn with<T>(self, key: &[u8], work: impl FnOnce(&[u8]) -> T) -> T {
        let Some(prefix) = self.0.map(u16::to_be_bytes) else {
            return work(key);
        };
        let mut buffer = [0; STACK_KEY_BYTES];
        let Some(stored) = buffer.get_mut(..prefix.len() + key.len()) else {
            return work(&[&prefix, key].concat());
        };
        stored[..prefix.len()].copy_from_slice(&prefix);
        stored[prefix.len()..].copy_from_slice(key);
        work(stored)
    }

    /// Runs `scan` on the stored form of a range, and removes the prefix from the keys that it finds.
    fn scan(
        self,
        range: &Range<'_>,
        scan: impl FnOnce(&Range<'_>) -> Result<Vec<Pair>, StoreError>,
    ) -> Result<Vec<Pair>, StoreError> {
        let Some(prefix) = self.0 else {
            return scan(range);
        };
        let between = |from: &[u8], until: &[u8]| {
            scan(&Range {
                from,
                until: Some(until),
                ..*range
            })
        };
        let mut pairs = self.with(range.from, |from| match range.until {
            Some(until) => self.with(until, |until| between(from, until)),
            None => between(from, &(prefix + 1).to_be_bytes()),
        })?;
        for (key, _) in &mut pairs {
            bytes::Buf::advance(key, size_of_val(&prefix));
        }
        Ok(pairs)
    }

    /// Returns the shard's part of a reader or a view.
    pub fn within<R>(self, whole: R) -> Prefixed<R> {
        Prefixed {
            whole,
            prefix: self,
            shared: self,
        }
    }
}

/// One shard's part of a reader or a view.
pub struct Prefixed<R> {
    whole: R,
    prefix: KeyPrefix,
    shared: KeyPrefix,
}

impl<R> Prefixed<R> {
    /// Sets the prefix of the group's first shard, for [`StateRead::get_shared`].
    #[must_use]
    pub fn sharing(self, shared: KeyPrefix) -> Prefixed<R> {
        Prefixed { shared, ..self }
    }
}

impl<R: Deref<Target: StateRead>> StateRead for Prefixed<R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.prefix.with(key, |key| self.whole.get(key))
    }

    fn get_shared(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.shared.with(key, |key| self.whole.get(key))
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.prefix
            .scan(range, |range| self.whole.scan_range(range))
    }
}

impl StateReader for Prefixed<Arc<dyn StateReader>> {
    fn committed(&self) -> u64 {
        self.whole.committed()
    }

    fn view(&self) -> Result<Box<dyn StoreView>, StoreError> {
        Ok(Box::new(
            self.prefix.within(self.whole.view()?).sharing(self.shared),
        ))
    }
}

impl StoreView for Prefixed<Box<dyn StoreView>> {
    fn index(&self) -> u64 {
        self.whole.index()
    }

    fn page(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<Vec<Pair>, StoreError> {
        let from = after.map(successor).unwrap_or_default();
        let all = Range::forward(&from, None, usize::MAX);
        self.prefix.scan(&all, |Range { until, .. }| {
            let after = self.prefix.key(after.unwrap_or_default());
            let after = Some(&*after).filter(|after| !after.is_empty());
            let mut page = self.whole.page(after, bytes_max)?;
            page.retain(|(key, _)| until.is_none_or(|until| **key < *until));
            Ok(page)
        })
    }
}

/// A handle to a group's store that reads and writes under one prefix. Commits, flushes, replacements and splits act on
/// the whole store.
#[derive(Clone)]
pub struct SharedStore {
    /// Only the shards of a parallel entry contend for the lock.
    whole: Arc<Mutex<Box<dyn StateStore>>>,
    prefix: KeyPrefix,
    shared: KeyPrefix,
}

impl SharedStore {
    /// Wraps a store. The handle has no prefix.
    #[must_use]
    pub fn new(store: Box<dyn StateStore>) -> SharedStore {
        SharedStore {
            whole: Arc::new(Mutex::new(store)),
            prefix: KeyPrefix::NONE,
            shared: KeyPrefix::NONE,
        }
    }

    /// Returns a handle to the same store with another prefix.
    #[must_use]
    pub fn at(&self, prefix: KeyPrefix) -> SharedStore {
        SharedStore {
            whole: Arc::clone(&self.whole),
            prefix,
            shared: prefix,
        }
    }

    /// Sets the prefix of the group's first shard, for [`StateRead::get_shared`].
    #[must_use]
    pub fn sharing(self, shared: KeyPrefix) -> SharedStore {
        SharedStore { shared, ..self }
    }
}

impl StateRead for SharedStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.prefix.within(&**self.whole.lock()).get(key)
    }

    fn get_shared(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.shared.within(&**self.whole.lock()).get(key)
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.prefix.within(&**self.whole.lock()).scan_range(range)
    }
}

impl StateStore for SharedStore {
    fn put(&mut self, key: &[u8], value: Bytes) {
        self.prefix
            .with(key, |key| self.whole.lock().put(key, value));
    }

    fn put_new(&mut self, key: &[u8], value: Bytes) {
        self.prefix
            .with(key, |key| self.whole.lock().put_new(key, value));
    }

    fn delete(&mut self, key: &[u8]) {
        self.prefix.with(key, |key| self.whole.lock().delete(key));
    }

    fn commit(&mut self, index: u64) -> Result<(), StoreError> {
        self.whole.lock().commit(index)
    }

    fn rollback(&mut self) {
        self.whole.lock().rollback();
    }

    fn committed(&self) -> u64 {
        self.whole.lock().committed()
    }

    fn flushed(&self) -> u64 {
        self.whole.lock().flushed()
    }

    fn unflushed_bytes(&self) -> u64 {
        self.whole.lock().unflushed_bytes()
    }

    fn request_flush(&mut self) {
        self.whole.lock().request_flush();
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        self.whole.lock().flush()
    }

    fn close(&mut self) {
        self.whole.lock().close();
    }

    fn reader(&self) -> Arc<dyn StateReader> {
        let reader = self.whole.lock().reader();
        match self.prefix {
            KeyPrefix::NONE => reader,
            prefix => Arc::new(prefix.within(reader).sharing(self.shared)),
        }
    }

    fn replace(
        &mut self,
        index: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), StoreError> {
        self.whole.lock().replace(index, pairs)
    }

    fn split(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError> {
        self.whole.lock().split(at, child)
    }
}

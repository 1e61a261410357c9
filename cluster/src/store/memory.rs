//! An in-memory state store for tests and simulations.
//!
//! It uses no threads, clock or files. [`MemoryStores::crash`] keeps a prefix of each group's units, chosen by a seed.

mod group;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};

use super::merge::{Range, changes, over};
use super::{
    GroupId, KeyRange, Layer, Pair, StateRead, StateReader, StateStore, StoreError, StoreProvider,
    StoreView, Unit, check_pair, check_split,
};
use group::{Committed, Group};

/// The policy for automatic flushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushMode {
    /// Flush only on request.
    OnDemand,
    /// Flush after this many commits of a group (at least 1).
    EveryUnits(usize),
}

/// The in-memory stores of one node. Clones share the same stores.
#[derive(Clone, Debug)]
pub struct MemoryStores {
    mode: FlushMode,
    groups: Arc<Mutex<BTreeMap<GroupId, Arc<Mutex<Group>>>>>,
}

impl MemoryStores {
    /// Creates a node without data.
    pub fn new(mode: FlushMode) -> Self {
        Self {
            mode,
            groups: Arc::default(),
        }
    }

    /// Crashes the node. In each group, a prefix of the unflushed units survives, chosen by `seed`. Existing handles
    /// return `Closed`, so the groups must be opened again.
    pub fn crash(&self, seed: u64) {
        let mut state = seed;
        for group in self.groups.lock().values() {
            let mut group = group.lock();
            let choices = group.pending.len() as u64 + 1;
            let kept = (next_random(&mut state) % choices) as usize;
            group.flush_units(kept);
            group.restart();
        }
    }

    /// Crashes the node like a faulty store: in a group with several unflushed units, the first is lost and the others
    /// survive.
    #[cfg(debug_assertions)]
    pub fn crash_out_of_order(&self, seed: u64) {
        for group in self.groups.lock().values() {
            let mut group = group.lock();
            if group.pending.len() > 1 {
                let lost = group.pending.pop_front();
                group.pending_bytes -= lost.map_or(0, |unit| unit.changes.bytes());
                group.flush_units(usize::MAX);
            }
        }
        self.crash(seed);
    }

    /// Crashes the node like a store that flushes ranges separately: unflushed units survive without their changes to
    /// the keys from `lost` on.
    #[cfg(debug_assertions)]
    pub fn crash_partly(&self, lost: &[u8]) {
        for group in self.groups.lock().values() {
            let mut group = group.lock();
            let mut old = (*group.durable).clone().split_off(lost);
            group.flush_units(usize::MAX);
            let durable = Arc::make_mut(&mut group.durable);
            durable.retain(|key, _| **key < *lost);
            durable.append(&mut old);
            group.restart();
        }
    }

    /// Returns independent stores with the flushed content of these, like a snapshot of the node's volume.
    #[must_use]
    pub fn durable_copy(&self) -> Self {
        let copy = Self::new(self.mode);
        for (id, group) in self.groups.lock().iter() {
            let (group, copied) = (group.lock(), copy.group(*id));
            let mut copied = copied.lock();
            copied.durable = Arc::clone(&group.durable);
            (copied.flushed, copied.range) = (group.flushed, group.range.clone());
            copied.restart();
        }
        copy
    }

    /// Makes the units of a group durable up to `index`, like a lagging disk.
    pub fn flush_up_to(&self, group: GroupId, index: u64) {
        let group = self.group(group);
        let mut group = group.lock();
        let units = group
            .pending
            .iter()
            .take_while(|unit| unit.index <= index)
            .count();
        group.flush_units(units);
    }

    /// Returns the highest committed key of a group, even if the group is open.
    pub fn last_key(&self, group: GroupId) -> Option<Bytes> {
        let group = self.group(group);
        group.lock().live.keys().next_back().cloned()
    }

    /// Makes all later writes to the existing groups fail, like a full disk.
    pub fn poison(&self, reason: &str) {
        for group in self.groups.lock().values() {
            group.lock().poisoned = Some(reason.into());
        }
    }

    fn group(&self, group: GroupId) -> Arc<Mutex<Group>> {
        Arc::clone(self.groups.lock().entry(group).or_default())
    }
}

impl StoreProvider for MemoryStores {
    fn open(&self, group: GroupId) -> Result<Box<dyn StateStore>, StoreError> {
        let shared = self.group(group);
        let mut inner = shared.lock();
        if inner.open {
            return Err(StoreError::InUse { group });
        }
        inner.open = true;
        let incarnation = inner.incarnation;
        drop(inner);
        let handle = Handle {
            group,
            incarnation,
            shared,
        };
        Ok(Box::new(MemoryStore {
            handle,
            stores: self.clone(),
            unit: Unit::default(),
        }))
    }

    fn remove(&self, group: GroupId) -> Result<(), StoreError> {
        if let Some(shared) = self.groups.lock().remove(&group) {
            let mut inner = shared.lock();
            inner.incarnation += 1;
            inner.open = false;
        }
        Ok(())
    }

    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError> {
        let mut groups = self.groups.lock();
        let Some(shared) = groups.get(&group).cloned() else {
            return Ok(false);
        };
        let mut inner = shared.lock();
        if inner.flushed == 0 {
            return Ok(false);
        }
        inner.restart();
        drop(inner);
        groups.remove(&group);
        if let Some(before) = groups.insert(group.aside(), shared) {
            before.lock().restart();
        }
        Ok(true)
    }

    fn unflushed_bytes(&self) -> u64 {
        let groups = self.groups.lock();
        groups
            .values()
            .map(|group| group.lock().pending_bytes)
            .sum()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        let groups = self.groups.lock();
        let durable = groups.iter().filter(|(_, inner)| inner.lock().flushed > 0);
        Ok(durable.map(|(group, _)| *group).collect())
    }
}

/// A handle to an open group, which becomes invalid when the group is closed.
#[derive(Clone, Debug)]
struct Handle {
    group: GroupId,
    incarnation: u64,
    shared: Arc<Mutex<Group>>,
}

impl Handle {
    /// Locks the group, or returns `Closed` if this handle is no longer valid.
    fn enter(&self) -> Result<MutexGuard<'_, Group>, StoreError> {
        let inner = self.shared.lock();
        if inner.incarnation != self.incarnation {
            return Err(StoreError::Closed { group: self.group });
        }
        Ok(inner)
    }

    /// Locks the group for writing.
    fn change(&self) -> Result<MutexGuard<'_, Group>, StoreError> {
        if self.group.is_aside() {
            return Err(StoreError::Closed { group: self.group });
        }
        let inner = self.enter()?;
        inner.check_writable()?;
        Ok(inner)
    }

    fn scan(&self, unit: &Layer, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        let inner = self.enter()?;
        scan_map(&inner.live, &[unit], range)
    }
}

struct MemoryStore {
    handle: Handle,
    stores: MemoryStores,
    unit: Unit,
}

impl StateRead for MemoryStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let inner = self.handle.enter()?;
        Ok(match self.unit.changes().get(key) {
            Some(change) => change.clone(),
            None => inner.live.get(key).cloned(),
        })
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.handle.scan(self.unit.changes(), range)
    }
}

impl StateStore for MemoryStore {
    fn put(&mut self, key: &[u8], value: Bytes) {
        self.unit.put(key, value, false);
    }

    fn put_new(&mut self, key: &[u8], value: Bytes) {
        debug_assert!(
            !matches!(self.get(key), Ok(Some(_))),
            "`put_new` of an existing key: {key:02x?}"
        );
        self.unit.put(key, value, true);
    }

    fn delete(&mut self, key: &[u8]) {
        self.unit.delete(key);
    }

    fn commit(&mut self, index: u64) -> Result<(), StoreError> {
        let mut inner = self.handle.change()?;
        self.unit.check(index, inner.committed)?;
        inner.range.check(self.unit.changes())?;
        inner.commit(Committed {
            index,
            changes: self.unit.take(),
        });
        if let FlushMode::EveryUnits(units) = self.stores.mode
            && inner.pending.len() >= units
        {
            inner.flush_units(usize::MAX);
        }
        Ok(())
    }

    fn rollback(&mut self) {
        self.unit.clear();
    }

    fn committed(&self) -> u64 {
        self.handle.shared.lock().committed
    }

    fn flushed(&self) -> u64 {
        self.handle.shared.lock().flushed
    }

    fn unflushed_bytes(&self) -> u64 {
        self.handle.shared.lock().pending_bytes
    }

    fn request_flush(&mut self) {
        // The error can be ignored here, because the next commit returns it.
        let _ = self.flush();
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let mut inner = self.handle.enter()?;
        inner.check_writable()?;
        inner.flush_units(usize::MAX);
        Ok(())
    }

    fn close(&mut self) {
        if let Ok(mut inner) = self.handle.enter() {
            inner.restart();
        }
    }

    fn reader(&self) -> Arc<dyn StateReader> {
        Arc::new(MemoryReader {
            handle: self.handle.clone(),
        })
    }

    fn replace(
        &mut self,
        index: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), StoreError> {
        self.unit.clear();
        drop(self.handle.change()?);
        let mut content: BTreeMap<Bytes, Bytes> = BTreeMap::new();
        for pair in pairs {
            let (key, value) = pair?;
            check_pair(&key, Some(&value))?;
            if content.last_key_value().is_some_and(|last| *last.0 >= key) {
                let pairs = content.len() as u64;
                return Err(StoreError::Order { pairs });
            }
            content.insert(key, value);
        }
        let mut inner = self.handle.enter()?;
        inner.pending = VecDeque::new();
        inner.pending_bytes = 0;
        inner.durable = Arc::new(content);
        inner.flushed = index;
        inner.range = KeyRange::default();
        inner.load();
        Ok(())
    }

    fn split(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError> {
        check_split(self.unit.changes(), self.get(at)?.as_ref())?;
        let mut groups = self.stores.groups.lock();
        let mut inner = self.handle.change()?;
        let halves = inner.range.split(at)?;
        inner.flush_units(usize::MAX);
        let Some((lower, upper)) = halves else {
            return Ok(false);
        };
        let content = inner.split_off(at, lower);
        drop(inner);
        let Some((id, index)) = child else {
            return Ok(false);
        };
        let mut child = groups.entry(id).or_default().lock();
        if child.open || child.flushed > 0 {
            return Ok(false);
        }
        child.durable = Arc::new(content);
        child.flushed = index;
        child.range = upper;
        child.load();
        Ok(true)
    }
}

impl Drop for MemoryStore {
    fn drop(&mut self) {
        self.close();
    }
}

struct MemoryReader {
    handle: Handle,
}

impl StateRead for MemoryReader {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.handle.enter()?.live.get(key).cloned())
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.handle.scan(&Layer::new(), range)
    }
}

impl StateReader for MemoryReader {
    fn committed(&self) -> u64 {
        self.handle.shared.lock().committed
    }

    fn view(&self) -> Result<Box<dyn StoreView>, StoreError> {
        let inner = self.handle.enter()?;
        Ok(Box::new(MemoryView {
            index: inner.flushed,
            content: Arc::clone(&inner.durable),
        }))
    }
}

/// The durable content at one index.
struct MemoryView {
    index: u64,
    content: Arc<BTreeMap<Bytes, Bytes>>,
}

impl StateRead for MemoryView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.content.get(key).cloned())
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        scan_map(&self.content, &[], range)
    }
}

impl StoreView for MemoryView {
    fn index(&self) -> u64 {
        self.index
    }

    fn page(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<Vec<Pair>, StoreError> {
        let start = after.map(super::successor).unwrap_or_default();
        let range = Range::forward(&start, None, usize::MAX);
        let mut bytes = 0;
        let page = range.of(&self.content).take_while(|(key, value)| {
            let fits = bytes < bytes_max || bytes == 0;
            bytes += key.len() + value.len();
            fits
        });
        Ok(page
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect())
    }
}

fn scan_map(
    map: &BTreeMap<Bytes, Bytes>,
    layers: &[&Layer],
    range: &Range<'_>,
) -> Result<Vec<Pair>, StoreError> {
    let base = range
        .of(map)
        .map(|(key, value)| Ok((key.clone(), value.clone())));
    over(changes(layers, range), base, range)
}

/// Returns the next number of splitmix64.
pub(super) fn next_random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut mixed = *state;
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests;

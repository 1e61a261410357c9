//! Wraps the in-memory state stores to trace every commit, and to crash the machine at each step of a split. A crash
//! loses unflushed commits.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use cluster::shard::group::is_group_key;
use cluster::store::memory::MemoryStores;
use cluster::store::{
    GroupId, KeyPrefix, Pair, Range, StateRead, StateReader, StateStore, StoreError, StoreProvider,
};
use tests::random::Random;
use transport::ShardId;

use crate::disk::CrashTrigger;
use crate::heirs::NewStores;
use crate::trace::Trace;
use crate::writers::Writers;

/// An injected bug in what a crash leaves of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreBug {
    None,
    /// One commit is lost, but later ones are kept.
    Disorder,
    /// The unflushed changes of the last shard are lost, but those of the other shards are kept.
    ShardsApart,
}

/// Decides whether a machine crashes during a split.
pub(crate) struct SplitCrashes {
    /// Whether the run is in its phase with faults.
    pub(crate) enabled: Arc<AtomicBool>,
    pub(crate) random: Mutex<Random>,
    pub(crate) trigger: Arc<CrashTrigger>,
}

/// A machine's state stores, from one start until the next crash.
pub(crate) struct TracedStores {
    pub(crate) inner: MemoryStores,
    pub(crate) machine: usize,
    pub(crate) trace: Trace,
    pub(crate) writers: Writers,
    pub(crate) new_stores: NewStores,
    pub(crate) crashes: Arc<SplitCrashes>,
}

impl StoreProvider for TracedStores {
    fn open(&self, group: GroupId) -> Result<Box<dyn StateStore>, StoreError> {
        Ok(Box::new(TracedStore {
            inner: self.inner.open(group)?,
            label: format!("{} {group}", self.machine),
            changes: blake3::Hasher::new(),
            trace: self.trace.clone(),
            group,
            shards: BTreeSet::new(),
            writers: self.writers.clone(),
            machine: self.machine,
            new_stores: self.new_stores.clone(),
            crashes: Arc::clone(&self.crashes),
        }))
    }

    fn remove(&self, group: GroupId) -> Result<(), StoreError> {
        let machine = self.machine;
        self.trace.record(format_args!("remove {machine} {group}"));
        self.inner.remove(group)
    }

    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError> {
        let machine = self.machine;
        self.trace.record(format_args!("aside {machine} {group}"));
        self.inner.set_aside(group)
    }

    fn unflushed_bytes(&self) -> u64 {
        self.inner.unflushed_bytes()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        self.inner.groups()
    }
}

struct TracedStore {
    inner: Box<dyn StateStore>,
    /// The machine number and Raft group, as shown in the trace.
    label: String,
    changes: blake3::Hasher,
    trace: Trace,
    group: GroupId,
    /// The shards that the open unit changes, if their keys name them.
    shards: BTreeSet<ShardId>,
    writers: Writers,
    machine: usize,
    new_stores: NewStores,
    crashes: Arc<SplitCrashes>,
}

impl TracedStore {
    fn note(&mut self, key: &[u8], value: &[u8]) {
        self.changes.update(key).update(value);
        let own = KeyPrefix::parse(key).filter(|(_, key)| !is_group_key(key));
        self.shards.extend(own.map(|(shard, _)| shard));
    }

    fn divide(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError> {
        let is_created = self.inner.split(at, child)?;
        if let Some((group, _)) = child.filter(|_| is_created) {
            self.new_stores.record(self.machine, group);
        }
        Ok(is_created)
    }

    fn crash(&self) -> StoreError {
        self.crashes.trigger.doom();
        StoreError::Closed { group: self.group }
    }
}

impl StateRead for TracedStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.inner.get(key)
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.inner.scan_range(range)
    }
}

impl StateStore for TracedStore {
    fn put(&mut self, key: &[u8], value: Bytes) {
        self.note(key, &value);
        self.inner.put(key, value);
    }

    fn put_new(&mut self, key: &[u8], value: Bytes) {
        self.note(key, &value);
        self.inner.put_new(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        self.note(key, &[]);
        self.inner.delete(key);
    }

    fn commit(&mut self, index: u64) -> Result<(), StoreError> {
        let changes = self.changes.finalize().to_hex();
        let label = &self.label;
        self.trace
            .record(format_args!("apply {label} {index} {}", &changes[..12]));
        self.changes = blake3::Hasher::new();
        let entries = (self.inner.committed() + 1, index);
        for shard in std::mem::take(&mut self.shards) {
            self.writers.record(shard, self.group, entries);
        }
        self.inner.commit(index)
    }

    fn rollback(&mut self) {
        self.changes = blake3::Hasher::new();
        self.shards.clear();
        self.inner.rollback();
    }

    fn committed(&self) -> u64 {
        self.inner.committed()
    }

    fn flushed(&self) -> u64 {
        self.inner.flushed()
    }

    fn unflushed_bytes(&self) -> u64 {
        self.inner.unflushed_bytes()
    }

    fn request_flush(&mut self) {
        self.inner.request_flush();
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        self.inner.flush()
    }

    fn close(&mut self) {
        self.inner.close();
    }

    fn reader(&self) -> Arc<dyn StateReader> {
        self.inner.reader()
    }

    fn replace(
        &mut self,
        index: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), StoreError> {
        let label = &self.label;
        self.trace.record(format_args!("install {label} {index}"));
        self.inner.replace(index, pairs)
    }

    fn split(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError> {
        let label = &self.label;
        let crashes = Arc::clone(&self.crashes);
        let mut random = crashes.random.lock().unwrap();
        let enabled = self.crashes.enabled.load(Ordering::Relaxed);
        let step = enabled.then(|| random.below(14));
        self.trace
            .record(format_args!("split {label} {child:?}, crash step {step:?}"));
        match step {
            Some(0) => Err(self.crash()),
            Some(1) => self.inner.flush().and(Err(self.crash())),
            Some(2) => self.divide(at, child).and(Err(self.crash())),
            // The next disk operations start the child's log.
            Some(3 | 4) => {
                self.crashes.trigger.doom_after(random.below(40) as u64);
                self.divide(at, child)
            }
            _ => self.divide(at, child),
        }
    }
}

//! Wraps the in-memory state stores to trace every commit, and to crash the machine at each step of a split. A crash
//! loses unflushed commits. Large values are read through `value_files`.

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
use crate::value_files::{ThroughFiles, ValueFiles};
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
    pub(crate) files: ValueFiles,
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
            files: self.files.clone(),
            large: Vec::new(),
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
        self.files.remove(group);
        self.inner.remove(group)
    }

    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError> {
        let machine = self.machine;
        self.trace.record(format_args!("aside {machine} {group}"));
        self.files.remove(group);
        self.inner.set_aside(group)
    }

    fn damage(&self, group: GroupId) -> Option<Arc<str>> {
        self.files.damage(group)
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
    files: ValueFiles,
    /// The values of the open unit that belong in a file.
    large: Vec<Pair>,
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

    fn note_put(&mut self, key: &[u8], value: &Bytes) {
        self.note(key, value);
        if ValueFiles::is_large(value) {
            self.large
                .push((Bytes::copy_from_slice(key), value.clone()));
        }
    }

    fn divide(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError> {
        let is_created = self.inner.split(at, child)?;
        if let Some((group, _)) = child.filter(|_| is_created) {
            self.new_stores.record(self.machine, group);
            self.files.share(self.group, group);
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
        self.files.get(self.group, &*self.inner, key)
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.files.check(self.group, self.inner.scan_range(range)?)
    }
}

impl StateStore for TracedStore {
    fn put(&mut self, key: &[u8], value: Bytes) {
        self.note_put(key, &value);
        self.inner.put(key, value);
    }

    fn put_new(&mut self, key: &[u8], value: Bytes) {
        self.note_put(key, &value);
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
        let large = std::mem::take(&mut self.large);
        self.files.append(self.group, self.inner.flushed(), large);
        self.inner.commit(index)
    }

    fn rollback(&mut self) {
        self.changes = blake3::Hasher::new();
        self.shards.clear();
        self.large.clear();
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
        Arc::new(ThroughFiles {
            inner: self.inner.reader(),
            group: self.group,
            files: self.files.clone(),
        })
    }

    fn replace(
        &mut self,
        index: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), StoreError> {
        let label = &self.label;
        self.trace.record(format_args!("install {label} {index}"));
        let mut large = Vec::new();
        let mut pairs = pairs.inspect(|pair| {
            large.extend(
                pair.iter()
                    .filter(|it| ValueFiles::is_large(&it.1))
                    .cloned(),
            );
        });
        self.inner.replace(index, &mut pairs)?;
        self.files.remove(self.group);
        self.files.append(self.group, 0, large);
        Ok(())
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

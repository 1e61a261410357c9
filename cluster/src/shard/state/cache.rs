//! The cache of decoded instances.
//!
//! A turn takes an instance out, changes it, and puts it back. Each changed instance is written once per entry. No
//! result depends on the cache's contents, and between entries it stays within its memory budget, except for
//! one large instance that is in use.

use std::ops::{Deref, DerefMut};

use bytes::Bytes;
use transport::Address;

use crate::engine::{Run, RunView};
use crate::hash;
use crate::invariants::{Violation, require};
use crate::keys;
use crate::record::{InstanceRecord, InstanceStatus, WaitRecord};
use crate::shard::state::index::{Facets, Index};
use crate::shard::state::instance_counts::{Counts, Tally};
use crate::shard::state::slot_map::SlotMap;
use crate::shard::state::stored::Stored;
use crate::shard::{Records, ShardError};
use crate::store::StateStore;

/// A persisted part of an instance. Mutable access marks it as changed, so that every change is written to the store.
pub(crate) struct Tracked<T> {
    value: T,
    is_changed: bool,
}

impl<T> Deref for Tracked<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Tracked<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.is_changed = true;
        &mut self.value
    }
}

/// An instance in memory.
pub(crate) struct Instance {
    /// The stored record. While `run` is decoded, the snapshot is created only when the record is written.
    pub record: Tracked<InstanceRecord>,
    pub run: Tracked<Option<Box<dyn Run>>>,
    stored: Stored,
    /// The instance's contribution to the instance counts when it was last read or written.
    tally: Option<Tally>,
    /// Its indexed properties when it was last read or written.
    facets: Option<Facets>,
    /// Its entry in the index of waits.
    waits: Option<Box<WaitRecord>>,
    /// Its approximate memory use when it was last read or written, in bytes.
    weight: usize,
    /// The encoded size of the run and its memory use, when they were last measured.
    measured: Option<(usize, usize)>,
    /// Whether the instance was used since eviction last visited it.
    used: bool,
}

/// The cache slot to which a taken instance returns.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CacheHandle(usize);

#[derive(Default)]
pub(crate) struct InstanceCache {
    slots: SlotMap<Box<Instance>>,
    changed: Vec<usize>,
    hand: usize,
    /// The number of instances that were taken or reserved and not yet put back.
    out: usize,
    /// The estimated memory use of all cached instances, in bytes.
    bytes: usize,
    /// The slot of the large instance that was written last, and the shard time of that write in milliseconds.
    last_large: Option<(usize, u64)>,
}

/// The weight from which an instance may stay cached beyond the budget. Decoding it for each entry would take
/// milliseconds.
const LARGE_WEIGHT_MIN: usize = 4 << 20;

/// How long after its last write a large instance stays cached beyond the budget.
const LARGE_RETENTION_MS: u64 = 10_000;

/// The fixed memory cost of an instance: its structures, its index entry, and allocator overhead.
const FIXED_WEIGHT: usize = size_of::<Instance>() + 512;

/// The memory that a decoded run takes per encoded byte. Small workers measured 5.4 to 6.1 (`cargo bench -p
/// troupe-compiler -- memory`), long strings less.
const WEIGHT_OF_RUN_BYTE: usize = 6;

/// The encoded size from which a run is measured, because large ones differ too much from that ratio.
const MEASURED_BYTES_MIN: usize = 16 << 10;

impl Instance {
    pub(crate) fn new(record: InstanceRecord) -> Box<Instance> {
        Box::new(Instance {
            record: Tracked {
                value: record,
                is_changed: true,
            },
            run: Tracked {
                value: None,
                is_changed: false,
            },
            stored: Stored::default(),
            tally: None,
            facets: None,
            waits: None,
            weight: 0,
            measured: None,
            used: true,
        })
    }

    /// Estimates the memory use from the sizes that were last read or written.
    fn weigh(&mut self) -> usize {
        let (record_bytes, run_bytes) = (self.stored.record_bytes, self.stored.run_bytes);
        let is_current = |(bytes, _): &(usize, usize)| bytes.abs_diff(run_bytes) <= bytes / 4;
        // A measurement visits the whole run, so it is repeated only after the size has changed much.
        self.measured = self.measured.filter(is_current).or_else(|| {
            let view = (run_bytes >= MEASURED_BYTES_MIN).then(|| self.view())?;
            Some((run_bytes, view.memory_bytes(run_bytes, WEIGHT_OF_RUN_BYTE)?))
        });
        let run_weight = match self.measured {
            _ if self.run.is_none() && self.record.status != InstanceStatus::Running => run_bytes,
            Some((bytes, memory)) => (memory as u64 * run_bytes as u64 / bytes as u64) as usize,
            None => run_bytes.saturating_mul(WEIGHT_OF_RUN_BYTE),
        };
        FIXED_WEIGHT + record_bytes + run_weight
    }

    /// Replaces the snapshot by the run that it encodes. The stored form does not change.
    pub(crate) fn set_decoded(&mut self, run: Box<dyn Run>) {
        self.record.value.snapshot = None;
        self.run.value = Some(run);
    }

    /// Encodes the decoded run, at a cost that depends on its changes if the instance is large.
    pub(crate) fn run_segments(&mut self) -> Option<Vec<Bytes>> {
        Some(self.stored.segments_of(self.run.as_deref()?))
    }

    /// Returns the work of the run, which is none unless the run is decoded.
    pub(crate) fn view(&self) -> RunView<'_> {
        self.run.as_ref().map(|run| run.view()).unwrap_or_default()
    }

    /// Returns the entry that the instance should have in the index of waits.
    pub(in crate::shard) fn current_waits(&self, now_ms: u64) -> Option<WaitRecord> {
        let waiting = self.run.as_ref().map(|run| run.view().waiting());
        WaitRecord::next(self.waits.as_deref(), &self.record, waiting, now_ms)
    }

    pub(in crate::shard) fn set_waits(
        &mut self,
        index: &mut Index,
        store: &mut dyn StateStore,
        now: Option<WaitRecord>,
    ) {
        if self.waits.as_deref() != now.as_ref() {
            index.update_waits(
                store,
                &self.record.address,
                self.waits.as_deref(),
                now.as_ref(),
            );
            self.waits = now.map(Box::new);
        }
    }

    /// Returns whether the instance can accept a message now.
    pub(crate) fn is_open(&self) -> bool {
        !self.record.holds_inputs() && self.run.as_ref().is_some_and(|run| run.accepts_messages())
    }
}

impl InstanceCache {
    /// Takes an instance from the cache or the store. It must be put back before it is taken again, and before the
    /// entry ends.
    ///
    /// # Panics
    ///
    /// If the instance is already taken. Treating it as missing would lose it.
    pub(crate) fn take(
        &mut self,
        address: &Address,
        store: &dyn StateStore,
    ) -> Result<Option<(CacheHandle, Box<Instance>)>, ShardError> {
        if let Some(at) = self.slots.find(hash::address(address), address) {
            let instance = self.slots.content(at).take();
            let instance = instance.expect("an instance is put back before it is taken again");
            self.out += 1;
            return Ok(Some((CacheHandle(at), instance)));
        }
        let key = keys::instance(address);
        let Some((record, stored)) = Stored::read(store, &key)? else {
            return Ok(None);
        };
        let mut instance = Instance::new(record);
        instance.record.is_changed = false;
        instance.tally = Some(Tally::of(&instance.record));
        instance.facets = Some(Facets::of(&instance.record));
        if instance.record.status == InstanceStatus::Running {
            instance.waits = crate::query::waits::record(store, address)?.map(Box::new);
        }
        instance.stored = stored;
        instance.weight = instance.weigh();
        self.bytes += instance.weight;
        Ok(Some((self.reserve(address.clone()), instance)))
    }

    /// Reserves a cache slot for an instance that is not cached.
    pub(crate) fn reserve(&mut self, address: Address) -> CacheHandle {
        self.out += 1;
        CacheHandle(self.slots.add(hash::address(&address), address))
    }

    /// Puts an instance back. It is written at the end of the entry if it was accessed mutably.
    pub(crate) fn put(&mut self, handle: CacheHandle, mut instance: Box<Instance>) {
        let changed = std::mem::take(&mut instance.record.is_changed)
            | std::mem::take(&mut instance.run.is_changed);
        // An ended run is rarely needed again, so it is evicted first.
        instance.used = instance.record.status == InstanceStatus::Running;
        if !changed && instance.measured.is_none() {
            self.bytes -= instance.weight;
            instance.weight = instance.weigh();
            self.bytes += instance.weight;
        }
        self.out -= 1;
        *self.slots.content(handle.0) = Some(instance);
        if changed && self.changed.last() != Some(&handle.0) {
            self.changed.push(handle.0);
        }
    }

    /// Deletes a taken instance from the cache and the store.
    pub(crate) fn remove(
        &mut self,
        handle: CacheHandle,
        instance: &Instance,
        records: &mut Records,
        counts: &mut Counts,
    ) {
        let store = &mut *records.store;
        records.meta.fold(instance.stored.hash, None);
        let address = &instance.record.address;
        let key = keys::instance(address);
        counts.update(store, (&key, address), instance.tally, None);
        records
            .index
            .update(store, (&key, address), instance.facets.as_ref(), None);
        records
            .index
            .update_waits(store, address, instance.waits.as_deref(), None);
        instance.stored.delete(store, &key);
        self.bytes -= instance.weight;
        self.out -= 1;
        self.last_large.take_if(|(at, _)| *at == handle.0);
        self.slots.free(handle.0);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Writes each changed instance once, and updates the shard's hash.
    pub(crate) fn write(&mut self, records: &mut Records, counts: &mut Counts) {
        let store = &mut *records.store;
        assert_eq!(self.out, 0, "every instance that was taken was put back");
        self.changed.sort_unstable();
        self.changed.dedup();
        for at in self.changed.drain(..) {
            let Some(instance) = self.slots.content(at).as_mut() else {
                continue;
            };
            let key = keys::instance(&instance.record.address);
            let (stored, record) = (&mut instance.stored, &mut instance.record.value);
            let hash = stored.hash;
            stored.write(
                store,
                &key,
                record,
                instance.run.as_deref(),
                records.semantics,
            );
            records.meta.fold(hash, stored.hash);
            self.bytes -= instance.weight;
            instance.weight = instance.weigh();
            self.bytes += instance.weight;
            if instance.weight >= LARGE_WEIGHT_MIN {
                self.last_large = Some((at, records.now_ms));
            }
            let address = &instance.record.address;
            let tally = Some(Tally::of(&instance.record));
            counts.update(store, (&key, address), instance.tally, tally);
            instance.tally = tally;
            let facets = Some(Facets::of(&instance.record));
            records.index.update(
                store,
                (&key, address),
                instance.facets.as_ref(),
                facets.as_ref(),
            );
            instance.facets = facets;
            if records.index.waits.progress.covers(&key) {
                let waits = instance.current_waits(records.now_ms);
                instance.set_waits(&mut records.index, store, waits);
            }
        }
    }

    /// Checks the cache's accounting, and the invariants of the decoded runs.
    pub(crate) fn validate(&self) -> Result<(), Violation> {
        require!(
            self.out == 0 && self.changed.is_empty(),
            "every instance must be put back and written before its entry ends"
        );
        let mut bytes = 0;
        for instance in self.slots.values() {
            bytes += instance.weight;
            if let Err(reason) = instance.view().validate() {
                return Err(Violation(format!("{}: {reason}", instance.record.address)));
            }
        }
        require!(
            bytes == self.bytes,
            "the cache must count the {bytes} bytes of its instances; it counts {}",
            self.bytes
        );
        Ok(())
    }

    /// Evicts instances that were not used recently, until the rest take at most `bytes_max` bytes. The large instance
    /// that was written last does not count if it would take over half of that, unless the budget is 0. Call it after
    /// [`InstanceCache::write`].
    pub(crate) fn evict(&mut self, bytes_max: usize, now_ms: u64) {
        let is_over = |written_ms: u64| now_ms.saturating_sub(written_ms) > LARGE_RETENTION_MS;
        self.last_large
            .take_if(|(_, written_ms)| is_over(*written_ms));
        let exempt = self.last_large.and_then(|(at, _)| {
            let weight = self.slots.content(at).as_ref()?.weight;
            (bytes_max > 0 && weight > bytes_max / 2).then_some((at, weight))
        });
        let bytes_max = bytes_max.saturating_add(exempt.map_or(0, |(_, weight)| weight));
        let mut looked_at = 0;
        while self.bytes > bytes_max && looked_at < 2 * self.slots.len() {
            looked_at += 1;
            self.hand = (self.hand + 1) % self.slots.len();
            if exempt.is_some_and(|(at, _)| at == self.hand) {
                continue;
            }
            let Some(instance) = self.slots.content(self.hand).as_mut() else {
                continue;
            };
            if std::mem::take(&mut instance.used) {
                continue;
            }
            self.bytes -= instance.weight;
            self.last_large.take_if(|(at, _)| *at == self.hand);
            self.slots.free(self.hand);
        }
    }
}

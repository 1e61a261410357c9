//! The state of one raft group: an in-memory overlay of unflushed changes on top of its fjall keyspace.
//!
//! While the overlay is locked, applying its `frozen` and then its `active` changes to the keyspace yields exactly the
//! committed state, regardless of the writer thread's progress.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use bytes::Bytes;
use cluster::store::{GroupId, Layer, StoreError};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::base::Base;
use super::damage::DamagedGroups;
use super::record::Record;

/// The part of a group that its store, its readers and the writer share.
pub(super) struct Group {
    pub(super) id: GroupId,
    overlay: RwLock<Overlay>,
    /// Held while a table file of this group is written. Installing a snapshot, removal and taking a view wait for it.
    pub(super) writing: Mutex<()>,
    committed: AtomicU64,
    flushed: AtomicU64,
    next_generation: AtomicU64,
    /// How often the group has given up keys on disk, by a snapshot, a split or closing.
    moves: AtomicU64,
    /// Bytes of all groups of the node that are committed but not durable.
    total: Arc<AtomicU64>,
    pub(super) damaged: DamagedGroups,
    /// When the scrubber last verified the checksums of this group's files.
    pub(super) scrubbed: Mutex<Option<Instant>>,
}

/// Changes that are visible but not durable, and the keyspace below them.
pub(super) struct Overlay {
    /// Committed changes that the writer thread has not started to persist.
    pub(super) active: Layer,
    /// Bytes of all commits in `active`, including overwritten values. Estimates the cost of replay after a crash.
    replay_bytes: u64,
    /// The time of the oldest commit in `active`.
    since: Option<Instant>,
    /// Whether a flush was requested since `active` was last handed to the writer thread.
    flush_requested: bool,
    /// Changes that the writer is making durable.
    pub(super) frozen: Arc<Layer>,
    /// Log index of the last commit that was handed to the writer thread.
    taken: u64,
    /// The keyspace with the durable content; `None` until the group is first written to disk.
    pub(super) base: Option<Base>,
    /// The name of `base`, and the group's part of it.
    pub(super) record: Record,
    /// Whether `record` is on disk already.
    pub(super) recorded: bool,
    /// Whether the group was removed, or its store dropped.
    pub(super) closed: bool,
}

/// A summary of the commits of a group that the writer thread has not started to persist.
pub(super) struct PendingUnits {
    pub(super) bytes: u64,
    pub(super) since: Instant,
    pub(super) flush_requested: bool,
    /// The group's keyspace, if it has one yet.
    pub(super) base: Option<Base>,
}

/// The changes of a group that the writer thread is persisting.
pub(super) struct FrozenChanges {
    pub(super) changes: Arc<Layer>,
    pub(super) index: u64,
    pub(super) record: Record,
    pub(super) recorded: bool,
    pub(super) bytes: u64,
}

impl Group {
    /// Creates a group from its keyspace and record. The group adds its unflushed bytes to the node's counter `total`.
    pub(super) fn new(
        id: GroupId,
        base: Option<(Base, Record)>,
        index: u64,
        total: Arc<AtomicU64>,
        damaged: DamagedGroups,
    ) -> Self {
        let (base, record) = base.unzip();
        let record = record.unwrap_or_else(|| Record::whole(id, 0));
        let generation = record.generation;
        Self {
            id,
            overlay: RwLock::new(Overlay {
                active: Layer::new(),
                replay_bytes: 0,
                since: None,
                flush_requested: false,
                frozen: Arc::default(),
                taken: index,
                recorded: base.is_some(),
                base,
                record,
                closed: false,
            }),
            writing: Mutex::new(()),
            committed: AtomicU64::new(index),
            flushed: AtomicU64::new(index),
            next_generation: AtomicU64::new(generation + 1),
            moves: AtomicU64::new(0),
            total,
            damaged,
            scrubbed: Mutex::default(),
        }
    }

    pub(super) fn committed(&self) -> u64 {
        self.committed.load(Ordering::Acquire)
    }

    pub(super) fn flushed(&self) -> u64 {
        self.flushed.load(Ordering::Acquire)
    }

    pub(super) fn moves(&self) -> u64 {
        self.moves.load(Ordering::Acquire)
    }

    pub(super) fn take_generation(&self) -> u64 {
        self.next_generation.fetch_add(1, Ordering::Relaxed)
    }

    /// Locks the overlay for reading.
    ///
    /// # Errors
    ///
    /// `Closed` once the group is removed or its store dropped.
    pub(super) fn read(&self) -> Result<RwLockReadGuard<'_, Overlay>, StoreError> {
        let overlay = self.overlay.read();
        if overlay.closed {
            return Err(StoreError::Closed { group: self.id });
        }
        Ok(overlay)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Overlay> {
        self.overlay.write()
    }

    pub(super) fn unflushed_bytes(&self) -> u64 {
        self.read().map_or(0, |overlay| overlay.bytes())
    }

    /// Updates the node-wide count of unflushed bytes. `before` is this group's share before `overlay` changed.
    fn update_total(&self, before: u64, overlay: &Overlay) {
        let now = overlay.bytes();
        // Adding first keeps the total from underflowing, whatever other groups do concurrently.
        self.total.fetch_add(now, Ordering::Relaxed);
        self.total.fetch_sub(before, Ordering::Relaxed);
    }

    /// Makes a batch of changes visible to readers as of log index `index`, and returns its size in bytes.
    pub(super) fn commit(&self, unit: Layer, index: u64) -> Result<u64, StoreError> {
        let mut overlay = self.write();
        if overlay.closed {
            return Err(StoreError::Closed { group: self.id });
        }
        let before = overlay.bytes();
        let bytes = unit.bytes();
        overlay.replay_bytes += bytes;
        overlay.since.get_or_insert_with(Instant::now);
        overlay.active.lay_over(unit);
        self.update_total(before, &overlay);
        self.committed.store(index, Ordering::Release);
        Ok(bytes)
    }

    /// Makes the writer thread persist this group in its next round.
    pub(super) fn want_flush(&self) {
        self.write().flush_requested = true;
    }

    /// Moves the `active` changes to `frozen` for the writer to persist. Returns `None` if nothing new was committed.
    pub(super) fn freeze(&self) -> Option<FrozenChanges> {
        let mut overlay = self.write();
        let index = self.committed();
        if overlay.closed || index == overlay.taken {
            return None;
        }
        assert!(overlay.frozen.is_empty(), "rounds do not overlap");
        overlay.frozen = Arc::new(std::mem::take(&mut overlay.active));
        overlay.taken = index;
        overlay.reset_pending();
        Some(FrozenChanges {
            changes: Arc::clone(&overlay.frozen),
            index,
            record: overlay.record.clone(),
            recorded: overlay.recorded,
            bytes: overlay.frozen.bytes(),
        })
    }

    /// Summarizes the commits that the writer thread has not started to persist, if any.
    pub(super) fn waiting(&self) -> Option<PendingUnits> {
        let overlay = self.read().ok()?;
        Some(PendingUnits {
            bytes: overlay.replay_bytes,
            since: overlay.since?,
            flush_requested: overlay.flush_requested,
            base: overlay.base.clone(),
        })
    }

    /// Sets the group's first keyspace. Called by the writer.
    pub(super) fn set_first_keyspace(&self, base: Base, record: Record) {
        let mut overlay = self.write();
        assert!(overlay.base.is_none(), "the group has no keyspace yet");
        overlay.base = Some(base);
        overlay.record = record;
    }

    /// Drops the frozen changes from memory and advances the flushed index. Called once the changes are durable.
    pub(super) fn finish(&self, taken: &FrozenChanges) {
        let mut overlay = self.write();
        if overlay.record == taken.record && !overlay.closed {
            let before = overlay.bytes();
            let done = std::mem::take(&mut overlay.frozen);
            self.update_total(before, &overlay);
            overlay.recorded = true;
            self.flushed.fetch_max(taken.index, Ordering::AcqRel);
            drop(overlay);
            // Freeing many changes is slow, so do it outside the lock.
            drop(done);
        }
    }

    /// Switches to a keyspace filled from a snapshot. The caller must hold `writing`.
    pub(super) fn switch(&self, base: Base, record: Record, index: u64) {
        let mut overlay = self.write();
        self.moves.fetch_add(1, Ordering::AcqRel);
        overlay.base = Some(base);
        let before = overlay.bytes();
        overlay.clear();
        self.update_total(before, &overlay);
        overlay.record = record;
        overlay.recorded = true;
        overlay.taken = index;
        self.committed.store(index, Ordering::Release);
        self.flushed.store(index, Ordering::Release);
    }

    /// Switches to the record of the lower half after a split. The caller must hold `writing`.
    pub(super) fn narrow(&self, record: Record) {
        let mut overlay = self.write();
        self.moves.fetch_add(1, Ordering::AcqRel);
        overlay.record = record;
    }

    /// Closes the group, so that reads and commits fail, and returns its keyspace. The caller must hold `writing`.
    pub(super) fn close(&self) -> Option<Base> {
        let mut overlay = self.write();
        self.moves.fetch_add(1, Ordering::AcqRel);
        overlay.closed = true;
        let before = overlay.bytes();
        overlay.clear();
        self.update_total(before, &overlay);
        overlay.base.take()
    }
}

impl Overlay {
    fn reset_pending(&mut self) {
        self.replay_bytes = 0;
        self.since = None;
        self.flush_requested = false;
    }

    /// Bytes of keys and values that are visible but not durable.
    fn bytes(&self) -> u64 {
        self.active.bytes() + self.frozen.bytes()
    }

    fn clear(&mut self) {
        self.reset_pending();
        self.active = Layer::new();
        self.frozen = Arc::default();
    }

    /// Returns the pending change of a key, or `None` if it has none.
    pub(super) fn change(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        self.active.get(key).or_else(|| self.frozen.get(key))
    }
}

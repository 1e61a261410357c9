//! The in-memory content of one group. The live content always equals the durable content with the pending units
//! applied in order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use crate::store::{KeyRange, Layer, StoreError};

#[derive(Debug)]
pub(super) struct Committed {
    pub(super) index: u64,
    pub(super) changes: Layer,
}

#[derive(Debug, Default)]
pub(super) struct Group {
    /// A counter that a crash or removal increments, to invalidate older handles.
    pub(super) incarnation: u64,
    pub(super) open: bool,
    pub(super) poisoned: Option<Arc<str>>,
    /// The content that always survives a crash.
    pub(super) durable: Arc<BTreeMap<Bytes, Bytes>>,
    pub(super) flushed: u64,
    pub(super) range: KeyRange,
    /// Units that a crash may lose, oldest first.
    pub(super) pending: VecDeque<Committed>,
    /// The size of the keys and values in `pending`.
    pub(super) pending_bytes: u64,
    /// The content that readers see.
    pub(super) live: BTreeMap<Bytes, Bytes>,
    pub(super) committed: u64,
}

impl Group {
    pub(super) fn check_writable(&self) -> Result<(), StoreError> {
        match &self.poisoned {
            Some(reason) => Err(StoreError::Poisoned {
                reason: Arc::clone(reason),
            }),
            None => Ok(()),
        }
    }

    /// Makes a unit visible.
    pub(super) fn commit(&mut self, unit: Committed) {
        apply(&mut self.live, &unit.changes);
        self.committed = unit.index;
        self.pending_bytes += unit.changes.bytes();
        self.pending.push_back(unit);
    }

    /// Makes the oldest `count` units durable.
    pub(super) fn flush_units(&mut self, count: usize) {
        let count = count.min(self.pending.len());
        if count == 0 || self.poisoned.is_some() {
            return;
        }
        // This copies the content if a view still holds it.
        let durable = Arc::make_mut(&mut self.durable);
        for unit in self.pending.drain(..count) {
            apply(durable, &unit.changes);
            self.pending_bytes -= unit.changes.bytes();
            self.flushed = unit.index;
        }
        assert!(self.flushed <= self.committed, "flushed past the last unit");
    }

    /// Narrows a flushed group to the range `lower`, and returns the content from `at` on.
    pub(super) fn split_off(&mut self, at: &[u8], lower: KeyRange) -> BTreeMap<Bytes, Bytes> {
        self.range = lower;
        self.live.split_off(at);
        Arc::make_mut(&mut self.durable).split_off(at)
    }

    /// Discards unflushed commits and invalidates all handles.
    pub(super) fn restart(&mut self) {
        self.incarnation += 1;
        self.open = false;
        self.poisoned = None;
        self.pending.clear();
        self.pending_bytes = 0;
        self.load();
    }

    /// Resets the visible content to the durable content.
    pub(super) fn load(&mut self) {
        self.live = (*self.durable).clone();
        self.committed = self.flushed;
    }
}

fn apply(content: &mut BTreeMap<Bytes, Bytes>, changes: &Layer) {
    for (key, change) in changes.iter() {
        match change {
            Some(value) => content.insert(key.bytes(), value.clone()),
            None => content.remove(&key.bytes()),
        };
    }
}

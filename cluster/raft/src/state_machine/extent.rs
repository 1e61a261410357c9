//! The shards that a replica has now, as its apply thread publishes them to the rest of the node.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use bytes::Bytes;
use cluster::placement::Layout;
use cluster::store::{Pair, StateRead, StateReader, StoreError, StoreView};
use transport::ShardId;

use crate::types::group_of;

/// The range of a replica. It only shrinks, except that a snapshot fills an empty replica.
pub struct Extent {
    layout: Layout,
    first: ShardId,
    end: AtomicU32,
    /// Like `end`, but it includes upper shards until their new group has its store.
    stored_end: AtomicU32,
    /// Whether a snapshot is replacing the store, and may have fewer shards than `end` says.
    is_replacing: AtomicBool,
}

impl Extent {
    /// Creates the range of the group at `first`, which is empty until the replica's state is opened.
    #[must_use]
    pub fn new(layout: Layout, first: ShardId) -> Arc<Self> {
        Arc::new(Self {
            layout,
            first,
            end: AtomicU32::new(first.0),
            stored_end: AtomicU32::new(first.0),
            is_replacing: AtomicBool::new(false),
        })
    }

    /// Returns the cluster's layout.
    pub(crate) fn layout(&self) -> Layout {
        self.layout
    }

    /// Returns the shards in the replica's state.
    #[must_use]
    pub fn shards(&self) -> Range<u32> {
        self.first.0..self.end.load(SeqCst)
    }

    /// Returns whether the replica's store has `shard`, or may yet hand it over.
    pub(crate) fn stores(&self, shard: ShardId) -> bool {
        (self.first.0..self.stored_end.load(SeqCst)).contains(&shard.0)
    }

    pub(super) fn begin_replacing(&self) {
        // A range of one shard cannot shrink, so it stays readable.
        self.is_replacing.store(self.shards().len() > 1, SeqCst);
    }

    /// Publishes the end of the state's range. Call this before any keys leave the store.
    pub(super) fn set_end(&self, end: u32) {
        self.stored_end.fetch_max(end, SeqCst);
        self.end.store(end, SeqCst);
        self.is_replacing.store(false, SeqCst);
    }

    /// Publishes that the store has only the state's range.
    pub(super) fn set_handed_over(&self) {
        self.stored_end.store(self.end.load(SeqCst), SeqCst);
    }

    /// Returns one shard's part of the group's reader. It fails with `Closed` once the shard has left the group, instead
    /// of finding nothing.
    pub(crate) fn reader(
        self: &Arc<Self>,
        whole: &Arc<dyn StateReader>,
        shard: ShardId,
    ) -> Arc<dyn StateReader> {
        Arc::new(ShardReader {
            reader: self
                .layout
                .prefix(shard)
                .within(Arc::clone(whole))
                .sharing(self.layout.prefix(self.first)),
            extent: Arc::clone(self),
            shard,
        })
    }
}

struct ShardReader<R> {
    reader: R,
    extent: Arc<Extent>,
    shard: ShardId,
}

impl<R> ShardReader<R> {
    /// Returns the result of a read that has ended, if the shard is still in the group.
    fn checked<T>(&self, read: Result<T, StoreError>) -> Result<T, StoreError> {
        let extent = &self.extent;
        if !extent.is_replacing.load(SeqCst) && extent.shards().contains(&self.shard.0) {
            read
        } else {
            Err(StoreError::Closed {
                group: group_of(extent.first),
            })
        }
    }
}

impl<R: StateRead> StateRead for ShardReader<R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.checked(self.reader.get(key))
    }

    fn get_shared(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.checked(self.reader.get_shared(key))
    }

    fn scan_range(&self, range: &cluster::store::Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.checked(self.reader.scan_range(range))
    }
}

impl<R: StateReader> StateReader for ShardReader<R> {
    fn committed(&self) -> u64 {
        self.reader.committed()
    }

    fn view(&self) -> Result<Box<dyn StoreView>, StoreError> {
        self.checked(self.reader.view())
    }
}

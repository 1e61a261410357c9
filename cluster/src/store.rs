//! The state store port: an ordered key-value store for the state of a group.
//!
//! Changes are committed in atomic batches called units, one per log index, and become durable later. A crash preserves
//! a prefix of the units, and the log replays the rest. The adapters are `memory` here and fjall in `cluster-store`.

mod cipher;
pub mod conformance;
mod error;
mod key_range;
mod keys;
mod layer;
pub mod memory;
pub mod merge;
mod prefixed;
mod range;
mod unit;

use std::sync::Arc;

use bytes::Bytes;

pub use cipher::{Cipher, DataKey};
pub use error::StoreError;
pub use key_range::{KeyRange, check_split};
pub use keys::{KEY_BYTES_MAX, VALUE_BYTES_MAX, check_pair, prefix_end, successor};
pub use layer::{Key, Layer};
pub use prefixed::{KeyPrefix, Prefixed, SharedStore};
pub use range::Range;
pub use unit::Unit;

/// A raft group: 0 is the system group, and a group of shards has the number of its first shard plus one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u32);

/// The bit that marks a group's quarantined content.
const ASIDE: u32 = 1 << 31;

impl GroupId {
    /// Returns the id under which this group's content is stored after it is quarantined.
    #[must_use]
    pub const fn aside(self) -> GroupId {
        GroupId(self.0 | ASIDE)
    }

    /// Returns whether this id refers to quarantined content, which is read-only.
    #[must_use]
    pub const fn is_aside(self) -> bool {
        self.0 & ASIDE != 0
    }

    /// Returns the group that this content belongs or belonged to.
    #[must_use]
    pub const fn home(self) -> GroupId {
        GroupId(self.0 & !ASIDE)
    }
}

impl std::fmt::Display for GroupId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}", self.0)
    }
}

/// A key and its value.
pub type Pair = (Bytes, Bytes);

/// Ordered reads. All ranges are `from ≤ key < until`, or unbounded without `until`.
///
/// Keys are compared as bytes. Each call is consistent in itself, but two calls may see different states.
pub trait StateRead {
    /// Returns the value of `key`.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Like [`StateRead::get`], for a key that the shards of a group share. It is stored with the group's first shard.
    fn get_shared(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.get(key)
    }

    /// Returns the pairs of a range, in its direction.
    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError>;

    /// Returns the first `limit` pairs of the range, ascending.
    fn scan(
        &self,
        from: &[u8],
        until: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Pair>, StoreError> {
        self.scan_range(&Range::forward(from, until, limit))
    }

    /// Returns the last `limit` pairs of the range, descending.
    fn scan_back(
        &self,
        from: &[u8],
        until: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Pair>, StoreError> {
        self.scan_range(&Range::backward(from, until, limit))
    }
}

/// The store of one group, changed in atomic units that are numbered by log index. Reads see all writes, including
/// those of the open unit.
///
/// After opening, `committed() == flushed()`, and the log must replay the rest. Dropping a store without
/// [`StateStore::flush`] loses unflushed units, as a crash does.
pub trait StateStore: StateRead + Send {
    /// Sets `key` in the uncommitted batch. Keys have 1 to [`KEY_BYTES_MAX`] bytes, and values at most
    /// [`VALUE_BYTES_MAX`]; otherwise the commit fails.
    fn put(&mut self, key: &[u8], value: Bytes);

    /// Like [`StateStore::put`], for a key that must not exist yet. If the key is deleted before it is durable, it
    /// never reaches the disk. If the key did exist, its old value may survive that deletion.
    fn put_new(&mut self, key: &[u8], value: Bytes);

    /// Removes `key` in the uncommitted batch, if it exists.
    fn delete(&mut self, key: &[u8]);

    /// Commits the open unit, which may be empty, as log index `index`. It is visible immediately and becomes durable
    /// later, in order.
    ///
    /// # Errors
    ///
    /// `StaleIndex` unless `index > committed()`, `Limit` if the unit had an oversized pair, and `Io` if it has a key
    /// that a split took away; these leave the unit open. `Poisoned` after a failed write, and `Closed` if the group
    /// was removed or is set aside.
    fn commit(&mut self, index: u64) -> Result<(), StoreError>;

    /// Discards the uncommitted changes.
    fn rollback(&mut self);

    /// Returns the log index of the last commit; 0 before the first.
    fn committed(&self) -> u64;

    /// Returns the log index of the last durable commit, up to which the log may be purged. Only
    /// [`StateStore::replace`] can decrease it.
    fn flushed(&self) -> u64;

    /// Returns the bytes of keys and values that are visible but not yet durable.
    fn unflushed_bytes(&self) -> u64;

    /// Requests a flush of all committed changes, without waiting for it.
    fn request_flush(&mut self);

    /// Makes all committed units durable, and waits for that.
    ///
    /// # Errors
    ///
    /// `Poisoned` if a write failed, `Closed` if the group was removed.
    fn flush(&mut self) -> Result<(), StoreError>;

    /// Closes the store, as dropping it does. Unflushed units are lost, later calls return `Closed`, and the group can
    /// be opened again.
    fn close(&mut self);

    /// Returns a read-only handle for queries on other threads.
    fn reader(&self) -> Arc<dyn StateReader>;

    /// Installs a snapshot: discards the open unit and replaces the content with `pairs` (strictly ascending keys) as
    /// of `index`, which may be below `committed()`. On return, the content is durable and `committed() == flushed() ==
    /// index`.
    ///
    /// # Errors
    ///
    /// The first error of `pairs`, or `Order` if the keys do not ascend. After an error or a crash, the old content
    /// remains intact.
    fn replace(
        &mut self,
        index: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), StoreError>;

    /// Flushes all committed units, then atomically and durably removes the keys from `at` on. Existing views keep
    /// them.
    ///
    /// With `child = Some((id, index))`, those keys become the content of group `id`, with `committed() == flushed() ==
    /// index`, and the result is true. If there is no child, or it is open or has content, they are discarded and the
    /// result is false. Repeating a split changes nothing and returns false.
    ///
    /// Until it is replaced, each half accepts only keys on its own side of `at`. Otherwise the halves are independent.
    ///
    /// # Errors
    ///
    /// `Limit` or `Io` if the open unit is not empty or `at` is invalid: it needs at least two bytes that are not all
    /// zero, must lie above the key at which this group was split off, and must never be used as a key. `Poisoned` if
    /// a write failed, `Closed` if the group was removed or is set aside.
    fn split(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError>;
}

/// A reader for threads other than the applying one. Each call sees all committed units up to one index, and no others.
/// Returns `Closed` once its store is closed.
pub trait StateReader: StateRead + Send + Sync {
    /// Returns the log index of the last commit that a read would see now.
    fn committed(&self) -> u64;

    /// Returns an immutable view of the durable content, for a snapshot.
    ///
    /// Its index is at least the store's `flushed()` before the call, and at most `flushed()` after it. The call may
    /// wait for disk writes, so the applying thread must not make it.
    ///
    /// # Errors
    ///
    /// `Closed` if the store is closed, `Io` or `Corrupt` if its index cannot be read.
    fn view(&self) -> Result<Box<dyn StoreView>, StoreError>;
}

/// The content of a group as of one durable index. It may keep the node's files open: drop it
/// before the node is opened again in the same process.
pub trait StoreView: StateRead + Send + Sync {
    /// Returns the log index of the last commit in the view; 0 if there is none.
    fn index(&self) -> u64;

    /// Returns the pairs after the key `after`, ascending, until they reach `bytes_max` bytes. Returns at least one
    /// pair, except at the end.
    fn page(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<Vec<Pair>, StoreError>;
}

/// The state of a requested compaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Compaction {
    /// Whether it has not finished yet.
    pub is_running: bool,
    /// The current size of the files.
    pub disk_bytes: u64,
    /// Why the last one that finished left deleted data behind.
    pub problem: Option<String>,
}

/// The stores of all groups on a node.
pub trait StoreProvider: Send + Sync {
    /// Opens the store of a group, which is empty if it was never written.
    ///
    /// # Errors
    ///
    /// `InUse` while the group is open, `Corrupt` or `Io` if its data cannot be read.
    fn open(&self, group: GroupId) -> Result<Box<dyn StateStore>, StoreError>;

    /// Permanently removes a group's content, if any, and closes its open store.
    fn remove(&self, group: GroupId) -> Result<(), StoreError>;

    /// Moves a group's durable content to [`GroupId::aside`] as read-only evidence, and leaves the group empty.
    ///
    /// Replaces any content set aside before, and closes the open store. Returns false and changes nothing if the group
    /// has no durable content.
    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError>;

    /// Returns the unflushed bytes of all open groups, which occupy about twice as much memory. Never blocks. Returns 0
    /// after a failed write, because no more writes are accepted.
    fn unflushed_bytes(&self) -> u64;

    /// Returns the reason if a group's content is known to be damaged: a checksum failed, or a file is missing. The
    /// reason persists until the content is removed or set aside. A provider without files never has one.
    fn damage(&self, _group: GroupId) -> Option<Arc<str>> {
        None
    }

    /// Allows large values to be stored in a form that releases before semantics version 6 cannot read.
    fn use_value_files(&self) {}

    /// Starts to remove all deleted data from the files, in the background.
    fn start_compaction(&self) {}

    /// Returns the state of the compaction that was started last.
    fn compaction(&self) -> Compaction {
        Compaction::default()
    }

    /// Returns the groups that have durable content, ascending, with set-aside ones last.
    fn groups(&self) -> Result<Vec<GroupId>, StoreError>;
}

//! The on-disk `StateStore` of one group, which `Shard::apply` writes through.
//!
//! A commit takes no lock that is held during I/O, so a slow disk never delays it.

use std::sync::Arc;

use bytes::Bytes;
use cluster::store::merge::Range;
use cluster::store::{
    GroupId, Pair, StateRead, StateReader, StateStore, StoreError, Unit, check_split,
};

use super::Running;
use super::group::Group;
use super::read::{get, scan};
use super::reader::DiskReader;
use super::replace::replace;
use super::split::split;

/// The writable handle to a raft group's state. Each group has at most one.
pub(super) struct DiskStore {
    running: Arc<Running>,
    group: Arc<Group>,
    unit: Unit,
}

impl DiskStore {
    pub(super) fn new(running: Arc<Running>, group: Arc<Group>) -> Self {
        Self {
            running,
            group,
            unit: Unit::default(),
        }
    }

    /// Fails if this is the read-only copy of a group that `set_aside` kept.
    fn check_writable(&self) -> Result<(), StoreError> {
        let group = self.group.id;
        if group.is_aside() {
            Err(StoreError::Closed { group })
        } else {
            Ok(())
        }
    }
}

impl StateRead for DiskStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        match self.unit.changes().get(key) {
            Some(change) => Ok(change.clone()),
            None => get(&self.group, key),
        }
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        let unit = Some(self.unit.changes());
        scan(&self.running.engine, &self.group, unit, range)
    }
}

impl StateStore for DiskStore {
    fn put(&mut self, key: &[u8], value: Bytes) {
        self.unit.put(key, value, false);
    }

    fn put_new(&mut self, key: &[u8], value: Bytes) {
        self.unit.put(key, value, true);
    }

    fn delete(&mut self, key: &[u8]) {
        self.unit.delete(key);
    }

    fn commit(&mut self, index: u64) -> Result<(), StoreError> {
        self.check_writable()?;
        self.group.read()?.record.range.check(self.unit.changes())?;
        self.running.engine.check()?;
        self.unit.check(index, self.group.committed())?;
        let bytes = self.group.commit(self.unit.take(), index)?;
        self.running.engine.committed(bytes);
        Ok(())
    }

    fn rollback(&mut self) {
        self.unit.clear();
    }

    fn committed(&self) -> u64 {
        self.group.committed()
    }

    fn flushed(&self) -> u64 {
        self.group.flushed()
    }

    fn unflushed_bytes(&self) -> u64 {
        self.group.unflushed_bytes()
    }

    fn request_flush(&mut self) {
        self.group.want_flush();
        self.running.engine.request_flush();
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let index = self.group.committed();
        self.running.engine.wait_for_flush(&self.group, index)
    }

    fn close(&mut self) {
        let mut groups = self.running.engine.groups.lock();
        // The group may have been removed and opened again by another store.
        let id = self.group.id;
        if groups
            .get(&id)
            .is_some_and(|open| Arc::ptr_eq(open, &self.group))
        {
            groups.remove(&id);
        }
        // Keep `groups` locked, so that the group cannot be reopened during a write.
        let _writing = self.group.writing.lock();
        self.group.close();
    }

    fn reader(&self) -> Arc<dyn StateReader> {
        Arc::new(DiskReader {
            engine: Arc::downgrade(&self.running.engine),
            group: Arc::clone(&self.group),
        })
    }

    fn replace(
        &mut self,
        index: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), StoreError> {
        self.unit.clear();
        self.check_writable()?;
        replace(&self.running.engine, &self.group, index, pairs)
    }

    fn split(&mut self, at: &[u8], child: Option<(GroupId, u64)>) -> Result<bool, StoreError> {
        self.check_writable()?;
        check_split(self.unit.changes(), self.get(at)?.as_ref())?;
        split(&self.running.engine, &self.group, at, child)
    }
}

impl Drop for DiskStore {
    fn drop(&mut self) {
        self.close();
    }
}

//! Reads a group's committed state from other threads than the one that applies entries.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use cluster::store::merge::Range;
use cluster::store::{Pair, StateRead, StateReader, StoreError, StoreView};

use super::engine::Engine;
use super::group::Group;
use super::read::{get, scan};
use super::view::DiskView;

/// A read-only handle to a group. Its engine reference is weak, so it does not keep the database open after shutdown.
pub(super) struct DiskReader {
    pub(super) engine: Weak<Engine>,
    pub(super) group: Arc<Group>,
}

impl StateRead for DiskReader {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        get(&self.group, key)
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        match self.engine.upgrade() {
            Some(engine) => scan(&engine, &self.group, None, range),
            None => Err(StoreError::Closed {
                group: self.group.id,
            }),
        }
    }
}

impl StateReader for DiskReader {
    fn committed(&self) -> u64 {
        self.group.committed()
    }

    fn view(&self) -> Result<Box<dyn StoreView>, StoreError> {
        match self.engine.upgrade() {
            Some(engine) => Ok(Box::new(DiskView::take(&engine, &self.group)?)),
            None => Err(StoreError::Closed {
                group: self.group.id,
            }),
        }
    }
}

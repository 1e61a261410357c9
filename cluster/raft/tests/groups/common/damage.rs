//! State stores that report damage when a test asks them to.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use cluster::store::memory::MemoryStores;
use cluster::store::{GroupId, StateStore, StoreError, StoreProvider};

/// The damaged groups of a machine.
pub type Damaged = Arc<Mutex<BTreeSet<GroupId>>>;

/// State stores in which a group marked as damaged reports corruption and fails to open, until it is set aside.
pub struct DamageableStores {
    pub inner: MemoryStores,
    pub damaged: Damaged,
}

impl StoreProvider for DamageableStores {
    fn open(&self, group: GroupId) -> Result<Box<dyn StateStore>, StoreError> {
        match self.damage(group) {
            Some(reason) => Err(StoreError::Corrupt { group, reason }),
            None => self.inner.open(group),
        }
    }

    fn remove(&self, group: GroupId) -> Result<(), StoreError> {
        self.inner.remove(group)
    }

    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError> {
        self.damaged.lock().unwrap().remove(&group);
        self.inner.set_aside(group)
    }

    fn unflushed_bytes(&self) -> u64 {
        self.inner.unflushed_bytes()
    }

    fn damage(&self, group: GroupId) -> Option<Arc<str>> {
        let is_damaged = self.damaged.lock().unwrap().contains(&group);
        is_damaged.then(|| "a checksum does not match".into())
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        self.inner.groups()
    }
}

//! The open unit of a store: changes that are not committed yet.
//!
//! An oversized pair is left out, and fails every commit until the unit is cleared.

use bytes::Bytes;

use super::{Key, Layer, StoreError, check_pair};

/// Changes since the last commit, the newest per key.
#[derive(Debug, Default)]
pub struct Unit {
    changes: Layer,
    rejected: Option<StoreError>,
}

impl Unit {
    /// Sets a key. `is_new` means that the store does not have it.
    pub fn put(&mut self, key: &[u8], value: Bytes, is_new: bool) {
        match check_pair(key, Some(&value)) {
            Ok(()) => self.changes.put(Key::new(key), value, is_new),
            Err(rejected) => self.rejected = Some(rejected),
        }
    }

    /// Removes a key.
    pub fn delete(&mut self, key: &[u8]) {
        match check_pair(key, None) {
            Ok(()) => self.changes.delete(Key::new(key)),
            Err(rejected) => self.rejected = Some(rejected),
        }
    }

    /// Returns the changes so far.
    pub fn changes(&self) -> &Layer {
        &self.changes
    }

    /// Checks that the unit can be committed as `index` after `committed`.
    ///
    /// # Errors
    ///
    /// `StaleIndex`, or the `Limit` of the last rejected pair.
    pub fn check(&self, index: u64, committed: u64) -> Result<(), StoreError> {
        if index <= committed {
            return Err(StoreError::StaleIndex { index, committed });
        }
        self.rejected.clone().map_or(Ok(()), Err)
    }

    /// Takes the changes and starts the next unit.
    pub fn take(&mut self) -> Layer {
        std::mem::take(&mut self.changes)
    }

    /// Discards the changes and any error.
    pub fn clear(&mut self) {
        *self = Self::default();
    }
}

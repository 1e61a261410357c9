//! Reference counts ("claims") that protect a payload file from garbage collection until a log entry refers to it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use parking_lot::Mutex;

/// The number of claims on each claimed payload.
#[derive(Default)]
pub(super) struct Claims(Mutex<BTreeMap<[u8; 32], u32>>);

impl Claims {
    pub(super) fn has(&self, hash: &[u8; 32]) -> bool {
        self.0.lock().contains_key(hash)
    }

    pub(super) fn add(&self, hash: [u8; 32]) {
        *self.0.lock().entry(hash).or_default() += 1;
    }

    pub(super) fn remove(&self, hash: [u8; 32]) {
        let mut claims = self.0.lock();
        if let Entry::Occupied(mut count) = claims.entry(hash) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

//! Remembers facts about files, because the entry files of a project share the runtime and most of their packages.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use vm::limits::BuildLimits;
use vm::source::Source;

/// The number of files after which all are forgotten.
const FILES_MAX: usize = 8192;

/// The results of one function that depends only on a file and on the limits.
pub(crate) struct Memo<T>(Mutex<BTreeMap<[u8; 32], Arc<T>>>);

impl<T> Memo<T> {
    pub(crate) const fn new() -> Memo<T> {
        Memo(Mutex::new(BTreeMap::new()))
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], Arc<T>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(
        &self,
        source: &Source,
        limits: &BuildLimits,
        compute: impl FnOnce() -> T,
    ) -> Arc<T> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&serde_json::to_vec(limits).unwrap_or_default());
        hasher.update(blake3::hash(source.name.as_bytes()).as_bytes());
        let key = hasher.update(source.text.as_bytes()).finalize().into();
        if let Some(known) = self.known().get(&key) {
            return Arc::clone(known);
        }
        let result = Arc::new(compute());
        let mut known = self.known();
        if known.len() >= FILES_MAX {
            known.clear();
        }
        known.insert(key, Arc::clone(&result));
        result
    }
}

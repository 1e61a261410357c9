//! An LRU cache of decoded programs for reads, bounded by count and size.
//!
//! Programs are keyed by content hash, so entries never become stale.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::message::ProgramId;
use parking_lot::Mutex;

const COUNT_MAX: usize = 64;
/// The maximum total encoded size. A single larger program is still cached.
const BYTES_MAX: usize = 32 << 20;

pub(crate) struct ProgramCache<T> {
    state: Mutex<CacheState<T>>,
    /// Finds a program that the node's shards have loaded. Decoding it again would stall the other requests of a thread.
    shared: Box<dyn Fn(ProgramId) -> Option<Arc<T>> + Send + Sync>,
}

struct CacheState<T> {
    programs: BTreeMap<ProgramId, Entry<T>>,
    bytes: usize,
    uses: u64,
}

struct Entry<T> {
    value: Arc<T>,
    bytes: usize,
    used: u64,
}

impl<T> ProgramCache<T> {
    pub(super) fn new(
        shared: impl Fn(ProgramId) -> Option<Arc<T>> + Send + Sync + 'static,
    ) -> ProgramCache<T> {
        let state = CacheState {
            programs: BTreeMap::new(),
            bytes: 0,
            uses: 0,
        };
        ProgramCache {
            state: Mutex::new(state),
            shared: Box::new(shared),
        }
    }

    pub(super) fn known(&self, id: ProgramId) -> Option<Arc<T>> {
        let cached = self.state.lock().used(id);
        cached.or_else(|| (self.shared)(id))
    }

    /// Returns the program, calling `decode` on a cache miss. `decode` returns the program and its encoded size, or
    /// `None` if it does not exist.
    pub(super) fn get<E>(
        &self,
        id: ProgramId,
        decode: impl FnOnce() -> Result<Option<(T, usize)>, E>,
    ) -> Result<Option<Arc<T>>, E> {
        if let Some(known) = self.known(id) {
            return Ok(Some(known));
        }
        // Decode outside the lock, so that cache hits are not blocked.
        let Some((value, bytes)) = decode()? else {
            return Ok(None);
        };
        Ok(Some(self.state.lock().insert(id, Arc::new(value), bytes)))
    }
}

impl<T> CacheState<T> {
    fn used(&mut self, id: ProgramId) -> Option<Arc<T>> {
        self.uses += 1;
        let entry = self.programs.get_mut(&id)?;
        entry.used = self.uses;
        Some(Arc::clone(&entry.value))
    }

    fn insert(&mut self, id: ProgramId, value: Arc<T>, bytes: usize) -> Arc<T> {
        let entry = Entry {
            value: Arc::clone(&value),
            bytes,
            used: self.uses,
        };
        let before = self.programs.insert(id, entry);
        self.bytes += bytes;
        self.bytes -= before.map_or(0, |before| before.bytes);
        while self.programs.len() > COUNT_MAX || (self.bytes > BYTES_MAX && self.programs.len() > 1)
        {
            let others = self.programs.iter().filter(|(other, _)| **other != id);
            let Some((oldest, _)) = others.min_by_key(|(_, entry)| entry.used) else {
                break;
            };
            let oldest = *oldest;
            let evicted = self.programs.remove(&oldest);
            self.bytes -= evicted.map_or(0, |evicted| evicted.bytes);
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gets a program and returns whether it had to be decoded.
    fn get(programs: &ProgramCache<u8>, number: u8, bytes: usize) -> bool {
        let mut decoded = false;
        let found = programs.get(ProgramId([number; 32]), || {
            decoded = true;
            Ok::<_, ()>(Some((number, bytes)))
        });
        assert_eq!(*found.unwrap().unwrap(), number);
        decoded
    }

    #[test]
    fn a_program_is_decoded_once() {
        let programs = ProgramCache::new(|_| None);
        assert!(get(&programs, 1, 10));
        assert!(!get(&programs, 1, 10));
        assert!(get(&programs, 2, 10));
        assert!(!get(&programs, 1, 10));
        let missing = programs.get(ProgramId([3; 32]), || Ok::<_, ()>(None));
        assert_eq!(missing, Ok(None));
        assert!(get(&programs, 3, 10), "a missing program is not cached");
    }

    #[test]
    fn a_program_that_a_shard_has_loaded_is_not_decoded() {
        let programs = ProgramCache::new(|id| (id == ProgramId([1; 32])).then(|| Arc::new(1)));
        assert!(!get(&programs, 1, 10));
        assert!(get(&programs, 2, 10));
    }

    #[test]
    fn the_least_recently_used_program_is_evicted() {
        let programs = ProgramCache::new(|_| None);
        for number in 0..COUNT_MAX as u8 {
            get(&programs, number, 1);
        }
        assert!(!get(&programs, 0, 1));
        assert!(get(&programs, 200, 1));
        assert!(!get(&programs, 0, 1));
        assert!(get(&programs, 1, 1), "the oldest entry was evicted");
        assert!(get(&programs, 201, BYTES_MAX + 1));
        assert!(
            !get(&programs, 201, BYTES_MAX + 1),
            "one entry is cached regardless of its size"
        );
        assert!(get(&programs, 0, 1));
        assert!(programs.state.lock().bytes <= BYTES_MAX);
    }
}

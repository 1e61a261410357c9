//! The decoded programs of a node. They are keyed by the hash of their content, so they never become stale.
//!
//! A program with npm packages takes long to verify and occupies megabytes, and every shard installs it at the same
//! time, so the shards and the gateway share it. Small programs are not shared, so their shards do not contend for one
//! pool of turn memory. The gateway also keeps the programs that it has decoded for reads.

mod lru;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use cluster::engine::script::{self, ScriptEngine};
use cluster::engine::{Engine, Program};
use cluster::message::ProgramId;
use lru::Lru;
use parking_lot::Mutex;

/// The encoded size from which a program is shared.
pub(crate) const SHARED_BYTES_MIN: usize = 64 << 10;

/// The number of programs that stay loaded without a user, until the shards have installed them.
const RECENT_MAX: usize = 4;

/// The script engine, with a cache of the large programs that are new, or that some shard still uses.
#[derive(Default)]
pub(crate) struct ProgramCache {
    programs: Mutex<BTreeMap<ProgramId, Weak<vm::Program>>>,
    /// Its lock is held during a load, so that other shards wait for it instead of repeating it.
    recent: Mutex<VecDeque<Arc<vm::Program>>>,
    for_reads: Mutex<Lru<vm::Program>>,
}

impl ProgramCache {
    /// Returns a program for a read, if it is decoded.
    pub(crate) fn known(&self, id: ProgramId) -> Option<Arc<vm::Program>> {
        let cached = self.for_reads.lock().get(id);
        cached.or_else(|| self.shared(id))
    }

    /// Returns a program for a read, and calls `decode` if it is not known. `decode` returns the program and its encoded
    /// size, or `None` if it does not exist.
    pub(crate) fn get<E>(
        &self,
        id: ProgramId,
        decode: impl FnOnce() -> Result<Option<(vm::Program, usize)>, E>,
    ) -> Result<Option<Arc<vm::Program>>, E> {
        if let Some(known) = self.known(id) {
            return Ok(Some(known));
        }
        // Decode outside the lock, so that cache hits are not blocked.
        let Some((program, bytes)) = decode()? else {
            return Ok(None);
        };
        let program = Arc::new(program);
        Ok(Some(self.for_reads.lock().insert(id, program, bytes)))
    }

    /// Returns a large program that a shard has loaded.
    fn shared(&self, id: ProgramId) -> Option<Arc<vm::Program>> {
        self.programs.lock().get(&id).and_then(Weak::upgrade)
    }
}

impl Engine for ProgramCache {
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        if bytes.len() < SHARED_BYTES_MIN {
            return ScriptEngine.load(bytes);
        }
        let id = ProgramId(blake3::hash(bytes).into());
        if let Some(program) = self.loaded(id) {
            return Ok(program);
        }
        let mut recent = self.recent.lock();
        if let Some(program) = self.loaded(id) {
            return Ok(program);
        }
        let program = Arc::new(script::decode(bytes)?);
        recent.push_front(Arc::clone(&program));
        recent.truncate(RECENT_MAX);
        let mut programs = self.programs.lock();
        programs.retain(|_, known| known.strong_count() > 0);
        programs.insert(id, Arc::downgrade(&program));
        Ok(script::decoded(program))
    }

    fn loaded(&self, id: ProgramId) -> Option<Arc<dyn Program>> {
        self.shared(id).map(script::decoded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(padding: usize) -> Vec<u8> {
        let text = format!("export const Big = act(noop()) // {}", "x".repeat(padding));
        let compiled = compiler::compile(
            &vm::Source::new("big.js", text),
            &vm::BuildLimits::default(),
        );
        compiled.unwrap().program.encode()
    }

    /// Reads a program, and returns whether it had to be decoded.
    fn read(cache: &ProgramCache, bytes: &[u8]) -> bool {
        let mut is_decoded = false;
        let found = cache.get(ProgramId(blake3::hash(bytes).into()), || {
            is_decoded = true;
            script::decode(bytes).map(|program| Some((program, bytes.len())))
        });
        assert!(found.unwrap().is_some());
        is_decoded
    }

    #[test]
    fn reads_decode_a_program_once() {
        let cache = ProgramCache::default();
        let bytes = encoded(0);
        let id = ProgramId(blake3::hash(&bytes).into());
        assert!(cache.get(id, || Ok::<_, ()>(None)).unwrap().is_none());
        assert!(read(&cache, &bytes), "a missing program is not cached");
        assert!(!read(&cache, &bytes));
    }

    #[test]
    fn reads_do_not_decode_a_program_that_a_shard_has_loaded() {
        let cache = ProgramCache::default();
        let bytes = encoded(SHARED_BYTES_MIN);
        drop(cache.load(&bytes).unwrap());
        assert!(!read(&cache, &bytes));
    }

    #[test]
    fn a_large_program_is_shared_while_it_is_in_use() {
        let bytes = encoded(SHARED_BYTES_MIN);
        let cache = ProgramCache::default();
        let id = ProgramId(blake3::hash(&bytes).into());
        drop(cache.load(&bytes).unwrap());
        let weak = Arc::downgrade(&cache.shared(id).unwrap());
        let second = cache.load(&bytes).unwrap();
        cache.recent.lock().clear();
        assert!(weak.upgrade().is_some());
        drop(second);
        assert!(weak.upgrade().is_none());
        assert!(cache.load(&bytes).unwrap().worker("Big").is_some());
    }
}

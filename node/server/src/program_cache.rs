//! Shares large programs between the shards of a node and its gateway.
//!
//! A program with npm packages takes long to verify and occupies megabytes, and every shard installs it at the same
//! time. Small programs are not shared, so their shards do not contend for one pool of turn memory.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use cluster::engine::script::{self, ScriptEngine};
use cluster::engine::{Engine, Program};
use cluster::message::ProgramId;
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
}

impl ProgramCache {
    /// Returns a large program that is loaded.
    pub(crate) fn shared(&self, id: ProgramId) -> Option<Arc<vm::Program>> {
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

    #[test]
    fn a_large_program_is_shared_while_it_is_in_use() {
        let text = format!(
            "export const Big = act(noop()) // {}",
            "x".repeat(SHARED_BYTES_MIN)
        );
        let compiled = compiler::compile(
            &vm::Source::new("big.js", text),
            &vm::BuildLimits::default(),
        );
        let bytes = compiled.unwrap().program.encode();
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

//! A cache of decoded programs that evicts the least recently used, and is bounded by count and size.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::message::ProgramId;

const COUNT_MAX: usize = 64;
/// The maximum total encoded size. A single larger program is still cached.
const BYTES_MAX: usize = 32 << 20;

pub(super) struct Lru<T> {
    programs: BTreeMap<ProgramId, Entry<T>>,
    bytes: usize,
    uses: u64,
}

struct Entry<T> {
    value: Arc<T>,
    bytes: usize,
    used: u64,
}

impl<T> Default for Lru<T> {
    fn default() -> Self {
        Self {
            programs: BTreeMap::new(),
            bytes: 0,
            uses: 0,
        }
    }
}

impl<T> Lru<T> {
    pub(super) fn get(&mut self, id: ProgramId) -> Option<Arc<T>> {
        self.uses += 1;
        let entry = self.programs.get_mut(&id)?;
        entry.used = self.uses;
        Some(Arc::clone(&entry.value))
    }

    pub(super) fn insert(&mut self, id: ProgramId, value: Arc<T>, bytes: usize) -> Arc<T> {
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

    /// Gets a program, and returns whether it had to be inserted.
    fn get(programs: &mut Lru<u8>, number: u8, bytes: usize) -> bool {
        let id = ProgramId([number; 32]);
        let cached = programs.get(id);
        let is_missing = cached.is_none();
        let found = cached.unwrap_or_else(|| programs.insert(id, Arc::new(number), bytes));
        assert_eq!(*found, number);
        is_missing
    }

    #[test]
    fn the_least_recently_used_program_is_evicted() {
        let mut programs = Lru::default();
        for number in 0..COUNT_MAX as u8 {
            get(&mut programs, number, 1);
        }
        assert!(!get(&mut programs, 0, 1));
        assert!(get(&mut programs, 200, 1));
        assert!(!get(&mut programs, 0, 1));
        assert!(get(&mut programs, 1, 1), "the oldest entry was evicted");
        assert!(get(&mut programs, 201, BYTES_MAX + 1));
        assert!(
            !get(&mut programs, 201, BYTES_MAX + 1),
            "one entry is cached regardless of its size"
        );
        assert!(get(&mut programs, 0, 1));
        assert!(programs.bytes <= BYTES_MAX);
    }
}

//! The open-addressing hash index of maps and sets.
//!
//! A frozen map keeps the index that it had on the heap. A decoded one builds its index on first use. Scripts cannot
//! observe the index.

use std::sync::{Arc, OnceLock};

/// A table from hashes to entry positions.
#[derive(Clone, Debug)]
pub(crate) struct Buckets {
    /// The key's hash in the high half and its position + 1 in the low half, or 0 if the bucket is empty.
    words: Vec<u64>,
    used: usize,
}

/// The index of a mutable map or set.
#[derive(Clone, Debug, Default)]
pub(crate) enum Index {
    #[default]
    None,
    Own(Buckets),
    /// Shared with frozen data until a key is added.
    Shared(Arc<Buckets>),
}

/// The lazily built index of a frozen map or set.
#[derive(Debug, Default)]
pub(crate) struct FrozenIndex(OnceLock<Arc<Buckets>>);

impl Buckets {
    /// Builds a table with the given capacity from positions and their hashes.
    pub(crate) fn of(positions: impl Iterator<Item = (usize, u32)>, capacity: usize) -> Buckets {
        let mut buckets = Buckets {
            words: vec![0; (capacity * 2).next_power_of_two()],
            used: 0,
        };
        for (position, hash) in positions {
            buckets.add(hash, position);
        }
        buckets
    }

    /// Adds a position. Returns false if the table is full.
    pub(crate) fn add(&mut self, hash: u32, position: usize) -> bool {
        if self.used >= self.words.len() / 2 {
            return false;
        }
        let mask = self.words.len() - 1;
        let mut at = hash as usize & mask;
        while self.words[at] != 0 {
            at = (at + 1) & mask;
        }
        self.words[at] = u64::from(hash) << 32 | (position as u64 + 1);
        self.used += 1;
        true
    }

    /// Returns the first position that has this hash and satisfies the predicate.
    pub(crate) fn find(&self, hash: u32, is_match: impl Fn(usize) -> bool) -> Option<usize> {
        let mask = self.words.len() - 1;
        let mut at = hash as usize & mask;
        loop {
            let word = self.words[at];
            let position = (word as u32 as usize).checked_sub(1)?;
            if (word >> 32) as u32 == hash && is_match(position) {
                return Some(position);
            }
            at = (at + 1) & mask;
        }
    }
}

impl Index {
    pub(crate) fn buckets(&self) -> Option<&Buckets> {
        match self {
            Index::None => None,
            Index::Own(buckets) => Some(buckets),
            Index::Shared(buckets) => Some(buckets),
        }
    }

    /// Returns the table for modification, copying it if it is shared.
    pub(crate) fn own(&mut self) -> Option<&mut Buckets> {
        if let Index::Shared(buckets) = self {
            *self = Index::Own(Buckets::clone(buckets));
        }
        match self {
            Index::Own(buckets) => Some(buckets),
            _ => None,
        }
    }

    /// Shares the index with frozen data.
    pub(crate) fn share(&mut self) -> FrozenIndex {
        *self = match std::mem::take(self) {
            Index::Own(buckets) => Index::Shared(Arc::new(buckets)),
            other => other,
        };
        match self {
            Index::Shared(buckets) => FrozenIndex(OnceLock::from(Arc::clone(buckets))),
            _ => FrozenIndex::default(),
        }
    }
}

impl FrozenIndex {
    /// Returns the index, building it on first use.
    pub(crate) fn get_or_make(&self, make: impl FnOnce() -> Buckets) -> &Arc<Buckets> {
        self.0.get_or_init(|| Arc::new(make()))
    }
}

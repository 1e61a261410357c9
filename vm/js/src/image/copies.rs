//! Finds the copy that replaces a node in a turn. Every access to an earlier node asks, and most have none.

use super::HeapNode;

/// The location of a node's current contents.
#[derive(Clone, Copy, Debug)]
pub(super) enum Location<'p> {
    /// In the base or the image.
    Stored(&'p HeapNode),
    /// At this position among the nodes that the turn has modified.
    Written(usize),
}

/// A hash table by node index, with linear probing. It is at most a quarter full, so a miss usually reads one bucket.
#[derive(Debug, Default)]
pub(super) struct Copies<'p> {
    buckets: Vec<Option<(u32, Location<'p>)>>,
    count: usize,
    /// A bit for each remainder of an index, set if a node with it has a copy. This rules out most nodes without hashing.
    filter: Option<Box<[u64; FILTER_WORDS]>>,
}

const BUCKETS_MIN: usize = 16;
const FILTER_WORDS: usize = 16;

impl<'p> Copies<'p> {
    pub(super) fn with_capacity(count: usize) -> Copies<'p> {
        let buckets = (count * 4).next_power_of_two().max(BUCKETS_MIN);
        Copies {
            buckets: vec![None; buckets],
            count: 0,
            filter: None,
        }
    }

    /// Neighbouring nodes are often modified together, so their indices must not be neighbouring buckets.
    #[inline(always)]
    fn first_bucket(&self, index: u32) -> usize {
        (u64::from(index).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize
            & self.buckets.len().wrapping_sub(1)
    }

    /// Returns false only if a node has no copy.
    #[inline(always)]
    pub(super) fn may_have(&self, index: u32) -> bool {
        self.filter.as_ref().is_some_and(|filter| {
            filter[index as usize / 64 % FILTER_WORDS] >> (index % 64) & 1 == 1
        })
    }

    #[inline(always)]
    pub(super) fn get(&self, index: u32) -> Option<Location<'p>> {
        let mut at = self.first_bucket(index);
        loop {
            let (found, location) = self.buckets.get(at)?.as_ref()?;
            if *found == index {
                return Some(*location);
            }
            at = (at + 1) & (self.buckets.len() - 1);
        }
    }

    pub(super) fn insert(&mut self, index: u32, location: Location<'p>) {
        if self.count * 4 >= self.buckets.len() {
            let old = std::mem::replace(self, Copies::with_capacity(self.count * 2));
            self.filter = old.filter;
            for (index, location) in old.buckets.into_iter().flatten() {
                self.insert(index, location);
            }
        }
        self.filter.get_or_insert_default()[index as usize / 64 % FILTER_WORDS] |=
            1 << (index % 64);
        let mut at = self.first_bucket(index);
        while self.buckets[at].is_some_and(|(found, _)| found != index) {
            at = (at + 1) & (self.buckets.len() - 1);
        }
        self.count += usize::from(self.buckets[at].replace((index, location)).is_none());
    }
}

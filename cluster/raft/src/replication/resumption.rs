//! Lets a snapshot transfer reuse the chunks of an interrupted one, even if another leader sent those.
//!
//! The two snapshots differ, but usually in few of their chunks. The receiver lists the key range and the hash of each
//! chunk that it has. The sender compares each with its own pairs in that range, and sends only a reference if they
//! are equal.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use bytes::Bytes;
use cluster::store::Pair;
use serde::{Deserialize, Serialize};

use crate::state_machine::spool::Position;

/// The size of the keys in one page of the list, which must fit into a message.
const PAGE_BYTES: usize = 128 << 10;

/// Describes the pairs of a chunk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkSummary {
    pub(super) first: Bytes,
    pub(super) last: Bytes,
    pub(super) bytes: u64,
    hash: [u8; 32],
}

impl ChunkSummary {
    pub(super) fn of(pairs: &[Pair]) -> Option<Self> {
        let (mut hasher, mut bytes) = (blake3::Hasher::new(), 0);
        for part in pairs.iter().flat_map(|(key, value)| [key, value]) {
            hasher
                .update(&(part.len() as u64).to_le_bytes())
                .update(part);
            bytes += part.len() as u64;
        }
        // Copy, because a key may be a slice of the whole message.
        Some(Self {
            first: Bytes::copy_from_slice(&pairs.first()?.0),
            last: Bytes::copy_from_slice(&pairs.last()?.0),
            bytes,
            hash: hasher.finalize().into(),
        })
    }
}

/// The chunks in a receiver's spool, by their first key. Their ranges do not overlap.
#[derive(Default)]
pub(super) struct Received(BTreeMap<Bytes, (ChunkSummary, Position)>);

impl Received {
    /// Adds a chunk in place of the older ones that it overlaps.
    pub(super) fn insert(&mut self, chunk: ChunkSummary, position: Position) {
        let earlier = self.0.range::<Bytes, _>(..=&chunk.last).rev();
        let overlapping = earlier.take_while(|(_, (older, _))| older.last >= chunk.first);
        for first in Vec::from_iter(overlapping.map(|(first, _)| first.clone())) {
            self.0.remove(&first);
        }
        self.0.insert(chunk.first.clone(), (chunk, position));
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.values().map(|(chunk, _)| chunk.bytes).sum()
    }

    pub(super) fn find(&self, chunk: &ChunkSummary) -> Option<Position> {
        let (known, position) = self.0.get(&chunk.first)?;
        (known == chunk).then_some(*position)
    }

    /// Lists some of the chunks that start after a key. The list is empty only if there are none.
    pub(super) fn page(&self, after: &[u8]) -> Vec<ChunkSummary> {
        let later = self
            .0
            .range::<[u8], _>((Bound::Excluded(after), Bound::Unbounded));
        let mut bytes = 0;
        let fits = |chunk: &ChunkSummary| {
            let fits = bytes < PAGE_BYTES;
            bytes += size_of::<ChunkSummary>() + chunk.first.len() + chunk.last.len();
            fits
        };
        later
            .map(|(_, (chunk, _))| chunk.clone())
            .take_while(fits)
            .collect()
    }
}

/// Shortens the sender's next page to the next chunk, and returns the receiver's chunk if that has the same pairs.
/// `received` is the rest of the receiver's list.
pub(super) fn align(
    page: &mut Vec<Pair>,
    received: &mut VecDeque<ChunkSummary>,
) -> Option<ChunkSummary> {
    let first = page.first()?.0.clone();
    while let Some(chunk) = received.pop_front_if(|chunk| chunk.first <= first) {
        let count = page.partition_point(|(key, _)| *key <= chunk.last);
        if chunk.first == first && ChunkSummary::of(&page[..count]).as_ref() == Some(&chunk) {
            page.truncate(count);
            return Some(chunk);
        }
    }
    let next = received.front()?;
    page.truncate(page.partition_point(|(key, _)| *key < next.first));
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    type State = BTreeMap<Bytes, Bytes>;

    /// Transfers up to `chunks_max` chunks of ten pairs. Returns all transferred pairs, and how many were sent.
    fn transfer(state: &State, received: &mut Received, chunks_max: usize) -> (Vec<Pair>, usize) {
        let mut list = VecDeque::from(received.page(b""));
        let (mut pairs, mut sent) = (Vec::new(), 0);
        for _ in 0..chunks_max {
            let mut page = Vec::from_iter(state.clone().into_iter().skip(pairs.len()).take(10));
            match align(&mut page, &mut list) {
                Some(chunk) => assert!(received.find(&chunk).is_some()),
                None if page.is_empty() => break,
                None => {
                    received.insert(ChunkSummary::of(&page).unwrap(), Position::default());
                    sent += page.len();
                }
            }
            pairs.extend(page);
        }
        (pairs, sent)
    }

    #[test]
    fn a_later_transfer_sends_only_the_changed_and_the_missing_chunks() {
        let key = |at: u32| Bytes::from(format!("{at:04}"));
        let mut state = State::from_iter((0..200).map(|at| (key(2 * at), key(at))));
        let mut received = Received::default();
        assert_eq!(transfer(&state, &mut received, 15).1, 150);
        state.remove(&key(20));
        state.insert(key(79), key(0));
        state.insert(key(150), key(0));
        assert_eq!(transfer(&state, &mut received, 3).1, 9);
        let (pairs, sent) = transfer(&state, &mut received, 99);
        assert_eq!(pairs, Vec::from_iter(state.clone()));
        assert_eq!(sent, 1 + 10 + 50);
    }
}

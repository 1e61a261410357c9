//! The in-memory index of a group's entries, at twelve bytes each. Entries are consecutive; unflushed ones come last.

use std::collections::{BTreeMap, VecDeque};

use smallvec::SmallVec;

use crate::types::Reference;

/// The position of an entry's record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Location {
    /// The segment's sequence number, or 0 if the entry is unflushed or absent.
    pub(super) segment: u32,
    /// The record's offset in the segment or, while it is unflushed, the id (ticket) of its append request.
    pub(super) offset: u32,
    /// The record's size in bytes, including its length and checksum fields.
    pub(super) length: u32,
}

impl Location {
    /// A placeholder for an entry whose record has not been found yet while the log is read at startup.
    pub(super) const ABSENT: Self = Self {
        segment: 0,
        offset: 0,
        length: 0,
    };

    pub(super) fn waiting(ticket: u32, length: u32) -> Self {
        Self {
            segment: 0,
            offset: ticket,
            length,
        }
    }

    pub(super) fn is_flushed(&self) -> bool {
        self.segment != 0
    }

    pub(super) fn is_waiting_for(&self, ticket: u32) -> bool {
        self.segment == 0 && self.offset == ticket
    }
}

/// The count and size of dropped flushed records, per segment.
#[derive(Debug, Default)]
pub(super) struct Dropped(SmallVec<[(u32, u64, u64); 2]>);

impl Dropped {
    fn add(&mut self, location: Location) {
        if !location.is_flushed() {
            return;
        }
        let bytes = u64::from(location.length);
        match self.0.last_mut() {
            Some((segment, count, sum)) if *segment == location.segment => {
                *count += 1;
                *sum += bytes;
            }
            _ => self.0.push((location.segment, 1, bytes)),
        }
    }

    /// Iterates over (segment, records, bytes). A segment may occur more than once.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, u64, u64)> + '_ {
        self.0.iter().copied()
    }
}

/// The locations of one group's entries.
#[derive(Debug, Default)]
pub(super) struct GroupIndex {
    /// Index of the first entry, or of the next one if there is none.
    first: u64,
    slots: VecDeque<Location>,
    /// The external payloads that entries refer to, by index.
    references: BTreeMap<u64, Reference>,
}

impl GroupIndex {
    pub(super) fn first(&self) -> u64 {
        self.first
    }

    /// Returns the index after the last entry.
    pub(super) fn next(&self) -> u64 {
        self.first + self.slots.len() as u64
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    pub(super) fn get(&self, index: u64) -> Option<Location> {
        let slot = index.checked_sub(self.first)?;
        self.slots.get(slot as usize).copied()
    }

    /// Replaces the location of an existing entry.
    pub(super) fn set(&mut self, index: u64, location: Location) {
        if let Some(slot) = index.checked_sub(self.first)
            && let Some(known) = self.slots.get_mut(slot as usize)
        {
            *known = location;
        }
    }

    /// Sets the next index of an empty group.
    pub(super) fn start_at(&mut self, index: u64) {
        debug_assert!(self.slots.is_empty(), "only an empty index can be moved");
        self.first = index;
    }

    pub(super) fn push(&mut self, location: Location) {
        self.slots.push_back(location);
    }

    /// Sets or clears the external payload that the entry at `index` refers to.
    pub(super) fn set_reference(&mut self, index: u64, references: Option<Reference>) {
        match references {
            Some(reference) => drop(self.references.insert(index, reference)),
            None => drop(self.references.remove(&index)),
        }
    }

    /// Returns the referenced payloads in entry order.
    pub(super) fn payloads(&self) -> impl Iterator<Item = Reference> + '_ {
        self.references.values().copied()
    }

    /// Drops the entries from `index` on.
    pub(super) fn truncate_from(&mut self, index: u64) -> Dropped {
        drop(self.references.split_off(&index));
        let kept = index.saturating_sub(self.first) as usize;
        let mut dropped = Dropped::default();
        if kept < self.slots.len() {
            self.slots
                .drain(kept..)
                .for_each(|location| dropped.add(location));
        }
        dropped
    }

    /// Drops the entries up to and including `index`. The next index is at least `index + 1`.
    pub(super) fn purge_to(&mut self, index: u64) -> Dropped {
        let mut dropped = Dropped::default();
        let first = index.saturating_add(1);
        if first <= self.first {
            return dropped;
        }
        self.references = self.references.split_off(&first);
        let gone = ((first - self.first) as usize).min(self.slots.len());
        self.slots
            .drain(..gone)
            .for_each(|location| dropped.add(location));
        self.first = first;
        if self.slots.capacity() > 1024 && self.slots.len() * 4 < self.slots.capacity() {
            self.slots.shrink_to(self.slots.len() * 2);
        }
        dropped
    }

    pub(super) fn drop_waiting(&mut self) {
        while self.slots.back().is_some_and(|slot| !slot.is_flushed()) {
            self.slots.pop_back();
        }
        drop(self.references.split_off(&self.next()));
    }

    /// Inserts a location while the log is read at startup, filling any gap with `Location::ABSENT`.
    pub(super) fn insert(&mut self, index: u64, location: Location) {
        while index < self.first {
            self.slots.push_front(Location::ABSENT);
            self.first -= 1;
        }
        self.extend_absent(index + 1);
        self.set(index, location);
    }

    /// Appends `Location::ABSENT` placeholders until the next index is `next`.
    pub(super) fn extend_absent(&mut self, next: u64) {
        while self.next() < next {
            self.slots.push_back(Location::ABSENT);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, Location)> + '_ {
        (self.first..).zip(self.slots.iter().copied())
    }
}

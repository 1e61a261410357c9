//! The checkpoint record at the start of each segment, which makes older segments removable.
//!
//! It repeats each group's vote, purge marker, commit marker and range of entry indexes. Older segments are then only
//! needed for the entries in those ranges.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::GroupId;
use super::state::{Group, Marks};

/// A group's state as of the last written record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct WrittenGroup {
    pub(super) marks: Marks,
    /// Index of the first entry.
    first: u64,
    /// The index after the last entry, or `first` if there are no entries.
    next: u64,
}

impl WrittenGroup {
    pub(super) fn of(group: &Group) -> Self {
        Self {
            marks: group.marks.clone(),
            first: group.index.first(),
            next: group.index.next(),
        }
    }

    /// Records that the entries `first..next` were written.
    pub(super) fn append(&mut self, first: u64, next: u64) {
        if self.first == self.next {
            self.first = first;
        }
        self.next = next;
    }

    pub(super) fn truncate_from(&mut self, from: u64) {
        self.next = self.next.min(from).max(self.first);
    }

    pub(super) fn purge(&mut self, index: u64, marker: Bytes) {
        self.first = self.first.max(index + 1);
        self.next = self.next.max(self.first);
        self.marks.purge(index, marker);
    }
}

/// One group in a checkpoint. Its fields are part of the format on disk.
#[derive(Serialize, Deserialize)]
struct StoredGroup {
    group: u64,
    vote: Option<Bytes>,
    purged: Option<(u64, Bytes)>,
    committed: Option<Bytes>,
    first: u64,
    next: u64,
}

/// Encodes the payload of a checkpoint.
pub(super) fn encode(written: &BTreeMap<GroupId, WrittenGroup>) -> Vec<u8> {
    let groups: Vec<StoredGroup> = written
        .iter()
        .map(|(group, written)| StoredGroup {
            group: group.0,
            vote: written.marks.vote.clone(),
            purged: written.marks.purged.clone(),
            committed: written.marks.committed.clone(),
            first: written.first,
            next: written.next,
        })
        .collect();
    postcard::to_stdvec(&groups).expect("lists of numbers and bytes always encode")
}

/// Applies a checkpoint to the groups. Entries in its ranges that were not seen yet are marked absent until a later
/// record supplies them.
pub(super) fn apply(
    groups: &mut BTreeMap<GroupId, Group>,
    payload: &[u8],
) -> Result<(), &'static str> {
    let stored: Vec<StoredGroup> =
        postcard::from_bytes(payload).map_err(|_| "cannot decode a checkpoint")?;
    for stored in stored {
        let group = groups.entry(GroupId(stored.group)).or_default();
        group.marks.vote = stored.vote;
        group.marks.committed = stored.committed;
        if let Some((index, marker)) = stored.purged {
            group.purge(index, marker);
        }
        if stored.first < stored.next {
            group.expect(stored.first, stored.next);
        }
    }
    Ok(())
}

impl Group {
    /// Drops the entries up to and including `index` during replay.
    pub(super) fn purge(&mut self, index: u64, marker: Bytes) {
        self.index.purge_to(index);
        self.marks.purge(index, marker);
    }

    fn expect(&mut self, first: u64, next: u64) {
        if self.index.is_empty() && self.marks.purged.is_none() {
            self.index.start_at(first);
        }
        self.index.extend_absent(next);
    }
}

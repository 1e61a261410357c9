//! Rebuilds each group's entry index and metadata at startup, from the log's records in order.
//!
//! The result does not depend on which old segments were removed: checkpoint records supply the metadata, and entries
//! copied by compaction fill the gaps. A remaining gap is reported as corruption.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::encoding::referenced_payload;
use super::format::{Kind, Record};
use super::index::Location;
use super::state::Group;
use super::{GroupId, checkpoint};
use crate::types::Reference;

/// The groups as of the records read so far.
#[derive(Default)]
pub(super) struct Replay {
    pub(super) groups: BTreeMap<GroupId, Group>,
}

impl Replay {
    /// Applies the record at `offset` of `segment`, or describes why it is invalid. The caller handles `Batch` records.
    pub(super) fn apply(
        &mut self,
        segment: u32,
        offset: usize,
        record: &Record,
        buffer: &[u8],
    ) -> Result<(), &'static str> {
        let payload = record.payload(buffer);
        let location = Location {
            segment,
            offset: offset as u32,
            length: (record.end - offset) as u32,
        };
        if record.kind == Kind::RemoveGroup {
            self.groups.remove(&record.group);
            return Ok(());
        }
        if record.kind == Kind::Checkpoint {
            return checkpoint::apply(&mut self.groups, payload);
        }
        let group = self.groups.entry(record.group).or_default();
        match record.kind {
            Kind::Entry | Kind::Moved => {
                let reference = referenced_payload(payload);
                group.insert(
                    record.index,
                    location,
                    (record.kind == Kind::Entry, reference),
                );
            }
            Kind::Truncate => drop(group.index.truncate_from(record.index)),
            Kind::Purge => group.purge(record.index, Bytes::copy_from_slice(payload)),
            Kind::Vote => group.marks.vote = Some(Bytes::copy_from_slice(payload)),
            Kind::Committed => {
                let some = !payload.is_empty();
                group.marks.committed = some.then(|| Bytes::copy_from_slice(payload));
            }
            Kind::Batch | Kind::Checkpoint | Kind::RemoveGroup => {
                return Err("unexpected record type");
            }
        }
        Ok(())
    }

    /// Returns the first missing entry.
    pub(super) fn first_hole(&self) -> Option<(GroupId, u64)> {
        self.groups.iter().find_map(|(group, entry)| {
            let hole = entry
                .index
                .iter()
                .find(|(_, location)| *location == Location::ABSENT);
            hole.map(|(index, _)| (*group, index))
        })
    }
}

impl Group {
    fn insert(
        &mut self,
        index: u64,
        location: Location,
        (is_new, reference): (bool, Option<Reference>),
    ) {
        let purged = self.marks.purged.as_ref();
        if purged.is_some_and(|(purged, _)| index <= *purged) {
            return;
        }
        if is_new && index < self.index.next() {
            // A new entry at an existing index implies a truncation, even if the truncation's own record was lost.
            self.index.truncate_from(index);
        }
        if self.index.is_empty() && purged.is_none() {
            self.index.start_at(index);
        }
        self.index.insert(index, location);
        self.index.set_reference(index, reference);
    }
}

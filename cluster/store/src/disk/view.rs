//! A consistent view of a group's durable content at one index, for raft snapshots.
//!
//! Later writes, splits and replacements do not affect the view.

use bytes::Bytes;
use cluster::store::merge::Range;
use cluster::store::{GroupId, KeyRange, Pair, StateRead, StoreError, StoreView, successor};
use fjall::{Readable, Snapshot};

use super::base::Base;
use super::damage::DamagedGroups;
use super::engine::Engine;
use super::group::Group;
use super::key;
use super::read::{pairs, value};
use super::values::ValueReader;

/// A fjall snapshot of one group's keyspace. Empty if the group has never been written to disk.
pub(super) struct DiskView {
    group: GroupId,
    damaged: DamagedGroups,
    index: u64,
    range: KeyRange,
    content: Option<(Snapshot, Base, ValueReader)>,
}

impl DiskView {
    /// Takes a view of the group's durable state. The data and the log index come from the same fjall snapshot.
    pub(super) fn take(engine: &Engine, group: &Group) -> Result<Self, StoreError> {
        // Wait for any table being written. It could get a sequence number below the snapshot's and appear in it later.
        let _writing = group.writing.lock();
        let overlay = group.read()?;
        let (base, record) = (overlay.base.clone(), overlay.record.clone());
        // A keyspace without a record is empty: the group's first write failed.
        let base = base.filter(|_| overlay.recorded);
        let base = base.map(|base| (base.values.reader(), base));
        drop(overlay);
        let snapshot = engine.database.snapshot();
        let empty = Self {
            group: group.id,
            damaged: group.damaged.clone(),
            index: 0,
            range: record.range.clone(),
            content: None,
        };
        let Some((values, base)) = base else {
            return Ok(empty);
        };
        let stored = snapshot.get(&*base, record.index_key());
        Ok(Self {
            index: record.index(group.id, stored, &group.damaged)?,
            content: Some((snapshot, base, values)),
            ..empty
        })
    }

    fn pairs(&self, range: &Range<'_>) -> impl Iterator<Item = Result<Pair, StoreError>> {
        let damage = (self.group, &self.damaged);
        (self.content.as_ref())
            .map(|(snapshot, base, values)| {
                pairs(
                    (snapshot, values.clone()),
                    (base, &self.range),
                    range,
                    damage,
                )
            })
            .into_iter()
            .flatten()
    }
}

impl StateRead for DiskView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let Some((snapshot, base, values)) =
            self.content.as_ref().filter(|_| self.range.contains(key))
        else {
            return Ok(None);
        };
        let stored = key::stored(key);
        let row = snapshot.get(&**base, &stored);
        value(&stored, row, &mut values.clone()).map_err(|error| {
            self.damaged
                .read_error(self.group, "read a key of a view", &error)
        })
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.pairs(range).take(range.limit).collect()
    }
}

impl StoreView for DiskView {
    fn index(&self) -> u64 {
        self.index
    }

    fn page(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<Vec<Pair>, StoreError> {
        let start = after.map(successor).unwrap_or_default();
        let mut page = Vec::new();
        let mut bytes = 0;
        for pair in self.pairs(&Range::forward(&start, None, usize::MAX)) {
            let (key, value) = pair?;
            bytes += key.len() + value.len();
            page.push((key, value));
            if bytes >= bytes_max {
                break;
            }
        }
        Ok(page)
    }
}

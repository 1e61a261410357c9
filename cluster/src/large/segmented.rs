//! Stores a large record in segments, and rewrites only those that have changed.
//!
//! The segments are numbered rows in a key range of their own, whose last row lists the numbers in the order of the
//! record. One scan therefore reads a consistent record, even while it is being rewritten. The record's own key holds
//! a [`Head`]. Replicas may split equal records differently, so the hash does not depend on the split.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::digest::Digest;
use crate::keys::{self, QueryError};
use crate::store::{StateRead, StateStore, successor};

/// The first byte of a [`Head`]. Records start with a version byte instead.
const SEGMENTED: u8 = 0xfe;

/// The largest row, and the largest summary. Longer segments are split.
const ROW_BYTES_MAX: usize = 64 << 10;

/// Shorter rows are not searched for, because they may occur by chance.
const REUSED_BYTES_MIN: usize = 1 << 10;
const SEARCHED_BYTES_MAX: usize = 3 * ROW_BYTES_MAX;

/// The number of the row that lists the others.
const ORDER_ROW: u32 = u32::MAX;

/// Consecutive row numbers, as the first and their count.
type Order = Vec<(u32, u32)>;

/// The value under the key of a segmented record.
#[derive(Serialize, Deserialize)]
pub(super) struct Head {
    /// Identifies the key range of the rows.
    id: u64,
    /// The record without its large fields, unless that is large too.
    pub(super) summary: Option<Bytes>,
}

/// Returns whether the value under a record's key is a [`Head`].
pub(crate) fn is_segmented(value: &[u8]) -> bool {
    value.first() == Some(&SEGMENTED)
}

impl Head {
    /// Decodes the value under a record's key. Returns `None` if the record is not segmented.
    pub(super) fn of(key: &[u8], value: &Bytes) -> Result<Option<Head>, QueryError> {
        match value.first() {
            Some(&SEGMENTED) => keys::decode(key, &value.slice(1..)).map(Some),
            _ => Ok(None),
        }
    }

    /// Reads the rows in the order of the record. Returns `None` if there are none, because the record has been
    /// deleted or is no longer segmented.
    pub(super) fn rows(
        &self,
        reader: &dyn StateRead,
    ) -> Result<Option<Vec<(u32, Bytes)>>, QueryError> {
        let last = row_key(self.id, ORDER_ROW);
        let mut rows = reader.scan(&row_key(self.id, 0), Some(&successor(&last)), usize::MAX)?;
        let Some((_, order)) = rows.pop_if(|(key, _)| *key == last) else {
            return Ok(None);
        };
        let order: Order = keys::decode(&last, &order)?;
        let number_of = |key: &[u8]| Some(u32::from_be_bytes(*key.last_chunk()?));
        let mut rows: BTreeMap<u32, Bytes> = rows
            .into_iter()
            .filter_map(|(key, bytes)| Some((number_of(&key)?, bytes)))
            .collect();
        let numbers = order
            .into_iter()
            .flat_map(|(first, count)| first..first.saturating_add(count));
        let row = |number: u32| match rows.remove(&number) {
            Some(bytes) => Ok((number, bytes)),
            None => Err(QueryError::Corrupt {
                key: last.clone(),
                reason: format!("segment {number} is missing"),
            }),
        };
        numbers.map(row).collect::<Result<_, _>>().map(Some)
    }

    pub(super) fn into_segments(self, rows: Vec<(u32, Bytes)>) -> Segments {
        let row = |(number, bytes): (u32, Bytes)| Row {
            number,
            digest: Digest::of(&bytes),
            bytes,
        };
        Segments {
            id: self.id,
            rows: rows.into_iter().map(row).collect(),
        }
    }
}

/// The keys of pieces continue with the family of their record, which is never `#`.
fn row_key(id: u64, number: u32) -> Vec<u8> {
    let mut range = [b'#'; 9];
    range[1..].copy_from_slice(&id.to_be_bytes());
    keys::piece(&range, number)
}

/// The stored rows of a segmented record, in its order.
pub(crate) struct Segments {
    id: u64,
    rows: Vec<Row>,
}

struct Row {
    number: u32,
    bytes: Bytes,
    digest: Digest,
}

/// A segment of the new record, with the number of the stored row that has the same bytes.
struct Matched {
    number: Option<u32>,
    bytes: Bytes,
    digest: Option<Digest>,
}

/// Returns the position of `row` in `part`. Preparing the search for a whole row takes longer than that search, and the
/// row's first bytes usually decide the result.
fn find(part: &[u8], row: &[u8]) -> Option<usize> {
    const PREFIX_BYTES: usize = 32;
    let prefix = &row[..row.len().min(PREFIX_BYTES)];
    let last_start = part.len().checked_sub(row.len())?;
    let first = memchr::memmem::find(&part[..last_start + prefix.len()], prefix)?;
    if part[first..].starts_with(row) {
        return Some(first);
    }
    memchr::memmem::find(&part[first..], row).map(|at| first + at)
}

impl Segments {
    /// Describes a record that has no rows yet. No other record may ever have the same `id`.
    pub(crate) const fn new(id: u64) -> Segments {
        let rows = Vec::new();
        Segments { id, rows }
    }

    /// Returns the hash of the record's bytes.
    pub(crate) fn hash(&self) -> u128 {
        let digests = self.rows.iter().map(|row| row.digest);
        digests.fold(Digest::EMPTY, Digest::then).finish()
    }

    /// Splits a part of the next record around the stored rows that it contains, so that they are not written again.
    pub(crate) fn split_like_rows(&self, mut part: Bytes) -> Vec<Bytes> {
        let mut segments = Vec::new();
        for row in self
            .rows
            .iter()
            .filter(|row| row.bytes.len() >= REUSED_BYTES_MIN)
        {
            let searched = &part[..part.len().min(SEARCHED_BYTES_MAX)];
            if let Some(at) = find(searched, &row.bytes) {
                segments.extend([part.split_to(at), part.split_to(row.bytes.len())]);
            }
        }
        segments.push(part);
        segments
    }

    /// Replaces the record. Segments that are clones of stored ones are recognised without reading their bytes.
    pub(crate) fn put(
        &mut self,
        store: &mut dyn StateStore,
        key: &[u8],
        segments: Vec<Bytes>,
        summary: Option<Bytes>,
    ) {
        let (matched, replaced) = match_rows(std::mem::take(&mut self.rows), split(segments));
        // New rows take the lowest free numbers, so that a changed segment usually overwrites its old row.
        let mut is_used = vec![false; matched.len()];
        for number in matched.iter().filter_map(|segment| segment.number) {
            if let Some(is_used) = is_used.get_mut(number as usize) {
                *is_used = true;
            }
        }
        let mut free = 0;
        let row = |segment: Matched| Row {
            number: segment.number.unwrap_or_else(|| {
                while std::mem::replace(&mut is_used[free], true) {
                    free += 1;
                }
                store.put(&row_key(self.id, free as u32), segment.bytes.clone());
                free as u32
            }),
            digest: segment.digest.unwrap_or_else(|| Digest::of(&segment.bytes)),
            bytes: segment.bytes,
        };
        self.rows = matched.into_iter().map(row).collect();
        for number in replaced {
            if is_used.get(number as usize) != Some(&true) {
                store.delete(&row_key(self.id, number));
            }
        }
        let order = keys::encode_record(&self.order());
        store.put(&row_key(self.id, ORDER_ROW), order);
        let head = keys::encode_record(&Head {
            id: self.id,
            summary: summary.filter(|it| it.len() <= ROW_BYTES_MAX),
        });
        store.put(key, [&[SEGMENTED], &head[..]].concat().into());
    }

    fn order(&self) -> Order {
        let mut order = Order::new();
        for row in &self.rows {
            match order.last_mut() {
                Some((first, count)) if *first + *count == row.number => *count += 1,
                _ => order.push((row.number, 1)),
            }
        }
        order
    }

    /// Deletes the rows, but not the head.
    pub(super) fn delete(&self, store: &mut dyn StateStore) {
        let numbers = self.rows.iter().map(|row| row.number);
        for number in numbers.chain([ORDER_ROW]) {
            store.delete(&row_key(self.id, number));
        }
    }
}

fn split(segments: Vec<Bytes>) -> Vec<Bytes> {
    let mut rows = Vec::with_capacity(segments.len());
    for mut segment in segments.into_iter().filter(|segment| !segment.is_empty()) {
        while segment.len() > ROW_BYTES_MAX {
            rows.push(segment.split_to(ROW_BYTES_MAX));
        }
        rows.push(segment);
    }
    rows
}

/// Pairs segments with stored rows that have the same bytes. Also returns the numbers of the remaining rows.
fn match_rows(stored: Vec<Row>, segments: Vec<Bytes>) -> (Vec<Matched>, Vec<u32>) {
    let mut stored: Vec<Option<Row>> = stored.into_iter().map(Some).collect();
    let shrinkage = stored.len().wrapping_sub(segments.len());
    let mut matched = Vec::with_capacity(segments.len());
    // Most segments keep their distance from the start or from the end of the record.
    for (at, bytes) in segments.into_iter().enumerate() {
        let is_same =
            |row: &mut Row| std::ptr::eq(&row.bytes[..], &bytes[..]) || row.bytes == bytes;
        let mut take = |at: usize| stored.get_mut(at)?.take_if(is_same);
        let row = take(at).or_else(|| take(at.wrapping_add(shrinkage)));
        let (number, digest) = row.map(|row| (row.number, row.digest)).unzip();
        matched.push(Matched {
            number,
            bytes,
            digest,
        });
    }
    let rest = stored.into_iter().flatten();
    let mut rest: BTreeMap<(Digest, u32), Bytes> = rest
        .map(|row| ((row.digest, row.number), row.bytes))
        .collect();
    let digests: BTreeMap<*const [u8], Digest> = rest
        .iter()
        .map(|((digest, _), bytes)| (&raw const bytes[..], *digest))
        .collect();
    for segment in matched.iter_mut().filter(|known| known.number.is_none()) {
        let bytes = &segment.bytes[..];
        let known = digests.get(&std::ptr::from_ref(bytes)).copied();
        let digest = known.unwrap_or_else(|| Digest::of(bytes));
        let first = rest.range((digest, 0)..=(digest, u32::MAX)).next();
        let equal = first.filter(|(_, row)| std::ptr::eq(&row[..], bytes) || row[..] == *bytes);
        segment.digest = Some(digest);
        if let Some((&(digest, number), _)) = equal {
            rest.remove(&(digest, number));
            segment.number = Some(number);
        }
    }
    let replaced = rest.into_keys().map(|(_, number)| number);
    (matched, replaced.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::large::{self, Layout};
    use crate::store::memory::{FlushMode, MemoryStores};
    use crate::store::{GroupId, StoreProvider};

    fn store() -> Box<dyn StateStore> {
        let stores = MemoryStores::new(FlushMode::OnDemand);
        stores.open(GroupId(1)).unwrap()
    }

    fn segment(seed: usize) -> Bytes {
        format!("{seed:1000}").into()
    }

    #[test]
    fn only_new_segments_are_written_however_the_others_move() {
        let (mut store, mut stored) = (store(), Segments::new(7));
        let mut segments: Vec<Bytes> = (0..40).map(|at| segment(at % 30)).collect();
        for round in 0..300 {
            let (at, other) = (round * 7 % segments.len(), round * 13 % segments.len());
            match round % 5 {
                0 => segments[at] = segment(100 + round),
                1 => segments.insert(at, segment(100 + round)),
                2 => drop(segments.remove(at)),
                3 => segments.swap(at, other),
                _ => segments.rotate_left(at),
            }
            let before = store.unflushed_bytes();
            stored.put(&mut *store, b"key", segments.clone(), Some(Bytes::new()));
            store.commit(round as u64 + 1).unwrap();
            assert!(round == 0 || store.unflushed_bytes() - before < 1300);
            assert_eq!(store.scan(&[], None, 99).unwrap().len(), segments.len() + 2);

            let (record, layout) = large::get_with_layout(&*store, b"key").unwrap().unwrap();
            assert_eq!(record, segments.concat());
            assert_eq!(stored.hash(), Digest::of(&record).finish());
            if let (Layout::Segments(read), 0) = (layout, round % 7) {
                stored = read;
            }
        }
        stored.delete(&mut *store);
        assert_eq!(store.scan(&[], None, 99).unwrap().len(), 1);
    }

    #[test]
    fn a_reader_with_an_outdated_head_gets_the_current_record() {
        let (mut store, mut stored) = (store(), Segments::new(7));
        stored.put(&mut *store, b"key", vec![segment(1)], Some(Bytes::new()));
        let head = store.get(b"key").unwrap().unwrap();
        let read = |store: &dyn StateStore| large::assemble_latest(store, b"key", head.clone());

        let long = Bytes::from(vec![2; 3 * ROW_BYTES_MAX + 1]);
        stored.put(&mut *store, b"key", vec![long.clone()], Some(long.clone()));
        assert_eq!(read(&*store).unwrap(), Some(long.clone()));
        assert_eq!(large::get_summary(&*store, b"key").unwrap(), Some(long));
        store.delete(&row_key(7, 1));
        assert!(read(&*store).is_err(), "a missing segment is corruption");
        stored.delete(&mut *store);
        assert!(read(&*store).is_err(), "so is a head without segments");
        store.put(b"key", segment(3));
        assert_eq!(read(&*store).unwrap(), Some(segment(3)));
        store.delete(b"key");
        assert_eq!(read(&*store).unwrap(), None);
    }
}

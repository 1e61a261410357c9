//! [`Records`]: a list of the records that grow with the completed steps of an `attempt` or a saga, with indexes.
//!
//! It is encoded like a `Vec`. Ids and indexes are not stored: an index is built when a long list is first searched by
//! it. A search returns the same records with and without an index, so a replica that has decoded the list agrees with
//! one that has not.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::{Index, IndexMut};
use std::sync::OnceLock;

use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use super::tree::Tree;
use js::data::value::HeapId;
use js::segments::Output;

/// The number of records up to which a search reads them all.
pub(crate) const UNINDEXED_MAX: usize = 32;

/// The number of indexes that a type of record can have.
const INDEXES_MAX: usize = 10;

/// Names a record until it is removed. Ids ascend in the order of the list; their values differ between replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordId(u64);

impl RecordId {
    pub(crate) const FIRST: RecordId = RecordId(0);
    /// Follows the id of every record.
    pub(crate) const END: RecordId = RecordId(u64::MAX);

    /// Leaves room for the ids of later records, even if the rank is corrupt.
    fn of_rank(rank: u64) -> RecordId {
        RecordId(rank.min(u64::MAX / 2))
    }

    /// Returns the lowest id that a later record can have.
    pub(crate) fn next(self) -> RecordId {
        RecordId(self.0.saturating_add(1))
    }
}

/// The value under which an index lists a record. If it is a hash, the caller must check the records that it finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tag {
    pub(crate) group: u64,
    pub(crate) variant: u32,
}

impl Tag {
    /// The tag of an index that only lists the records with some property.
    pub(crate) const SET: Tag = Tag::of(0);

    pub(crate) const fn of(group: u64) -> Tag {
        Tag { group, variant: 0 }
    }

    pub(crate) fn of_hash(hash: &[u8; 16]) -> Tag {
        Tag::of(u128::from_le_bytes(*hash) as u64)
    }

    pub(crate) fn of_node(node: Option<HeapId>) -> Tag {
        Tag::of(node.map_or(u64::MAX, |id| id.index().into()))
    }
}

/// The definition of an index.
pub(crate) struct By<T> {
    /// Distinguishes the indexes of one type. It is less than [`INDEXES_MAX`].
    pub(super) number: usize,
    /// Returns `None` for a record that the index omits.
    pub(super) tag_of: fn(&T) -> Option<Tag>,
}

/// An item of [`Records`].
pub(crate) trait Record: Clone {
    /// Returns the number by which the list is sorted, if [`Records::insert`] is used.
    fn rank(&self) -> u64 {
        0
    }

    /// Iterates over the nodes that the record names.
    fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        std::iter::empty()
    }

    /// Clears the [`Cached`] fields, because the record is about to change.
    fn clear_cache(&mut self) {}
}

/// A value that only saves work. It is neither stored nor compared, so no result and no charge may depend on it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Cached<T>(pub(crate) T);

impl<T> PartialEq for Cached<T> {
    fn eq(&self, _: &Cached<T>) -> bool {
        true
    }
}

impl<T> std::fmt::Debug for Cached<T> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("_")
    }
}

#[derive(Clone)]
pub(crate) struct Records<T> {
    rows: Tree<RecordId, T>,
    len: usize,
    indexes: OnceLock<Box<[OnceLock<BuiltIndex<T>>; INDEXES_MAX]>>,
}

#[derive(Clone)]
struct BuiltIndex<T> {
    tag_of: fn(&T) -> Option<Tag>,
    entries: Tree<(Tag, RecordId), ()>,
    /// The records that were last borrowed for modification, with the tags under which `entries` still lists them.
    stale: SmallVec<[(RecordId, Option<Tag>); 1]>,
}

impl<T: Clone> BuiltIndex<T> {
    fn new(by: &By<T>, rows: &Tree<RecordId, T>) -> BuiltIndex<T> {
        let rows = rows.iter_from(RecordId::FIRST);
        let mut keys: Vec<_> = rows
            .filter_map(|(id, row)| Some(((by.tag_of)(row)?, *id)))
            .collect();
        keys.sort_unstable();
        let mut entries = Tree::default();
        keys.into_iter().for_each(|key| entries.insert(key, ()));
        BuiltIndex {
            tag_of: by.tag_of,
            entries,
            stale: SmallVec::new(),
        }
    }

    fn replace(&mut self, id: RecordId, old: Option<Tag>, new: Option<Tag>) {
        if old == new {
            return;
        }
        if let Some(tag) = old {
            self.entries.remove((tag, id));
        }
        if let Some(tag) = new {
            self.entries.insert((tag, id), ());
        }
    }

    /// Iterates over the current tags of the stale records.
    fn changed(&self, rows: &Tree<RecordId, T>) -> impl Iterator<Item = (Tag, RecordId)> {
        let stale = self.stale.iter();
        stale.filter_map(|(id, _)| Some(((self.tag_of)(rows.get(*id)?)?, *id)))
    }

    fn is_current(&self, id: RecordId) -> bool {
        self.stale.iter().all(|(stale, _)| *stale != id)
    }
}

impl<T: Record> Records<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> + Clone {
        self.entries().map(|(_, row)| row)
    }

    /// Iterates over the records from the last to the first.
    pub(crate) fn latest(&self) -> impl Iterator<Item = &T> {
        self.rows.iter_before(RecordId::END).map(|(_, row)| row)
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (RecordId, &T)> + Clone {
        let rows = self.rows.iter_from(RecordId::FIRST);
        rows.map(|(id, row)| (*id, row))
    }

    pub(crate) fn last_id(&self) -> Option<RecordId> {
        Some(self.rows.iter_before(RecordId::END).next()?.0)
    }

    /// Returns the id of the first record whose key is at least `key`, or [`RecordId::END`]. The records must be sorted
    /// by that key.
    pub(crate) fn lower_bound<K: Ord + Copy>(&self, key: K, key_of: impl Fn(&T) -> K) -> RecordId {
        let found = self.rows.first_after(|row| key_of(row) < key);
        found.map_or(RecordId::END, |(id, _)| *id)
    }

    /// Finds a record by the key by which the records are sorted.
    pub(crate) fn find_sorted<K: Ord + Copy>(
        &self,
        key: K,
        key_of: impl Fn(&T) -> K,
    ) -> Option<RecordId> {
        let (id, row) = self.rows.first_after(|row| key_of(row) < key)?;
        (key_of(row) == key).then_some(*id)
    }

    /// Returns the total size of the records. `size_of` must always be the same function.
    pub(crate) fn total(&self, size_of: impl Fn(&T) -> u64) -> u64 {
        self.rows.total(size_of)
    }

    fn built(&self, by: &By<T>) -> Option<&BuiltIndex<T>> {
        (self.len > UNINDEXED_MAX).then(|| {
            let indexes = self.indexes.get_or_init(Box::default);
            indexes[by.number].get_or_init(|| BuiltIndex::new(by, &self.rows))
        })
    }

    /// Returns the first record with a tag whose id is at least `start`.
    fn first_tagged(&self, by: &By<T>, tag: Tag, start: RecordId) -> Option<RecordId> {
        let Some(index) = self.built(by) else {
            let mut rows = self.rows.iter_from(start);
            return Some(rows.find(|(_, row)| (by.tag_of)(row) == Some(tag))?.0);
        };
        let keys = index.entries.iter_from((tag, start)).map(|(key, ())| *key);
        let mut listed = keys.take_while(|(known, _)| *known == tag);
        let listed = listed.find(|(_, id)| index.is_current(*id));
        let keys = index.changed(&self.rows).chain(listed);
        let keys = keys.filter(|(known, id)| *known == tag && *id >= start);
        keys.map(|(_, id)| id).min()
    }

    /// Iterates over the records with a tag, in order.
    pub(crate) fn tagged(&self, by: &By<T>, tag: Tag) -> impl Iterator<Item = (RecordId, &T)> {
        self.tagged_from(by, tag, RecordId::FIRST)
    }

    /// Like `tagged`, without the records before `start`.
    pub(crate) fn tagged_from(
        &self,
        by: &By<T>,
        tag: Tag,
        mut start: RecordId,
    ) -> impl Iterator<Item = (RecordId, &T)> {
        std::iter::from_fn(move || {
            let id = self.first_tagged(by, tag, start)?;
            start = id.next();
            Some((id, &self[id]))
        })
    }

    /// Like `tagged_from`, for the records that have any of several different tags.
    pub(crate) fn tagged_any(
        &self,
        by: &By<T>,
        tags: Vec<Tag>,
        start: RecordId,
    ) -> impl Iterator<Item = (RecordId, &T)> {
        let first = move |tag, start| Some(Reverse((self.first_tagged(by, tag, start)?, tag)));
        let tags = tags.into_iter();
        let mut next: BinaryHeap<_> = tags.filter_map(|tag| first(tag, start)).collect();
        std::iter::from_fn(move || {
            let Reverse((id, tag)) = next.pop()?;
            next.extend(first(tag, id.next()));
            Some((id, &self[id]))
        })
    }

    /// Iterates backwards over the records with a tag whose ids are less than `end`.
    pub(crate) fn tagged_before(
        &self,
        by: &By<T>,
        tag: Tag,
        mut end: RecordId,
    ) -> impl Iterator<Item = &T> {
        std::iter::from_fn(move || {
            end = match self.built(by) {
                None => {
                    let mut rows = self.rows.iter_before(end);
                    rows.find(|(_, row)| (by.tag_of)(row) == Some(tag))?.0
                }
                Some(index) => {
                    let keys = index.entries.iter_before((tag, end)).map(|(key, ())| *key);
                    let mut listed = keys.take_while(|(known, _)| *known == tag);
                    let listed = listed.find(|(_, id)| index.is_current(*id));
                    let keys = index.changed(&self.rows).chain(listed);
                    keys.filter(|(known, id)| *known == tag && *id < end)
                        .max()?
                        .1
                }
            };
            Some(&self[end])
        })
    }

    /// Returns the different tags of a group that any record has.
    pub(crate) fn variants(&self, by: &By<T>, group: u64) -> Vec<Tag> {
        let mut tags: Vec<Tag> = match self.built(by) {
            None => (self.iter().filter_map(by.tag_of))
                .filter(|tag| tag.group == group)
                .collect(),
            Some(index) => {
                let first = |start: (Tag, RecordId)| {
                    let mut keys = index.entries.iter_from(start).map(|(key, ())| *key);
                    Some(keys.find(|(_, id)| index.is_current(*id))?.0)
                };
                let listed =
                    std::iter::successors(first((Tag::of(group), RecordId::FIRST)), |tag| {
                        first((*tag, RecordId::END))
                    });
                let changed = index.changed(&self.rows).map(|(tag, _)| tag);
                (listed.take_while(|tag| tag.group == group))
                    .chain(changed.filter(|tag| tag.group == group))
                    .collect()
            }
        };
        tags.sort_unstable();
        tags.dedup();
        tags
    }

    /// Returns the ids of the records with a tag, for a caller that changes them.
    pub(crate) fn ids(&self, by: &By<T>, tag: Tag) -> SmallVec<[RecordId; 2]> {
        self.tagged(by, tag).map(|(id, _)| id).collect()
    }

    /// Updates the indexes for the records that were borrowed for modification. Until then, each search reads those.
    pub(crate) fn reindex(&mut self) {
        for index in built_indexes(&mut self.indexes) {
            for (id, old) in std::mem::take(&mut index.stale) {
                index.replace(id, old, self.rows.get(id).and_then(index.tag_of));
            }
        }
    }

    fn add(&mut self, id: RecordId, row: T) {
        self.reindex();
        for index in built_indexes(&mut self.indexes) {
            index.replace(id, None, (index.tag_of)(&row));
        }
        self.rows.insert(id, row);
        self.len += 1;
    }

    /// Appends a record. Its id is its rank if possible, which leaves room for `insert`.
    pub(crate) fn push(&mut self, row: T) -> RecordId {
        let next = self.last_id().map_or(RecordId::FIRST, RecordId::next);
        let id = next.max(RecordId::of_rank(row.rank()));
        self.add(id, row);
        id
    }

    /// Adds a record after those whose key is not greater. The records must be sorted by that key.
    pub(crate) fn insert<K: Ord>(&mut self, row: T, key_of: impl Fn(&T) -> K) {
        let (id, key) = (RecordId::of_rank(row.rank()), key_of(&row));
        let previous = self.rows.iter_before(id).next();
        let next = self.rows.iter_from(id).next();
        if previous.is_none_or(|(_, other)| key_of(other) <= key)
            && next.is_none_or(|(other_id, other)| *other_id > id && key_of(other) > key)
        {
            return self.add(id, row);
        }
        let mut all: Vec<T> = self.iter().cloned().chain([row]).collect();
        all.sort_by_key(key_of);
        *self = all.into_iter().collect();
    }

    /// # Panics
    ///
    /// If there is no such record.
    pub(crate) fn remove(&mut self, id: RecordId) -> T {
        self.reindex();
        let row = self.rows.remove(id).expect("an id names a record");
        self.len -= 1;
        if self.len < UNINDEXED_MAX / 2 {
            self.indexes.take();
        }
        for index in built_indexes(&mut self.indexes) {
            index.replace(id, (index.tag_of)(&row), None);
        }
        row
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        Some(self.remove(self.last_id()?))
    }

    /// Removes the records with a tag that match.
    pub(crate) fn remove_tagged(&mut self, by: &By<T>, tag: Tag, matches: impl Fn(&T) -> bool) {
        for id in self.ids(by, tag) {
            if matches(&self[id]) {
                self.remove(id);
            }
        }
    }

    pub(crate) fn retain(&mut self, stays: impl Fn(&T) -> bool) {
        let leaving = self.entries().filter(|(_, row)| !stays(row));
        for id in leaving.map(|(id, _)| id).collect::<Vec<_>>() {
            self.remove(id);
        }
    }

    /// Returns a record so that the caller can set its [`Cached`] fields.
    pub(crate) fn cache_mut(&mut self, id: RecordId) -> &mut T {
        self.reindex();
        let row = self.rows.get_mut(id).expect("an id names a record");
        for index in built_indexes(&mut self.indexes) {
            index.stale.push((id, (index.tag_of)(row)));
        }
        row
    }

    /// Iterates over the records for modification, which copies them all and drops the indexes.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.indexes.take();
        let mut rows = Vec::with_capacity(self.len);
        self.rows.visit_mut(false, |_, row| {
            row.clear_cache();
            rows.push(row);
        });
        rows.into_iter()
    }

    /// Adds the nodes that the records name. Unless `first` is 0, it must be the first node of the turn that cloned the
    /// list, and earlier nodes may be omitted.
    pub(super) fn add_roots<'a>(&'a mut self, roots: &mut Vec<&'a mut HeapId>, first: u32) {
        if first == 0 {
            return roots.extend(self.iter_mut().flat_map(T::nodes));
        }
        self.reindex();
        let indexes = &mut self.indexes;
        self.rows.visit_mut(true, |id, row| {
            if row.nodes().any(|node| node.index() >= first) {
                for index in built_indexes(indexes) {
                    index.stale.push((id, (index.tag_of)(row)));
                }
                roots.extend(row.nodes());
            }
        });
    }
}

fn built_indexes<T>(
    indexes: &mut OnceLock<Box<[OnceLock<BuiltIndex<T>>; INDEXES_MAX]>>,
) -> impl Iterator<Item = &mut BuiltIndex<T>> {
    let indexes = indexes.get_mut().map_or(&mut [][..], |all| &mut all[..]);
    indexes.iter_mut().filter_map(OnceLock::get_mut)
}

impl<T: Send + Sync + 'static> Records<T> {
    /// Appends the same bytes as `Serialize`, if `write` does so for one record. The output must be segmented.
    pub(crate) fn write_segments(&self, out: &mut Output<'_>, write: impl Fn(&T, &mut Output<'_>)) {
        out.serialize(&self.len);
        self.rows.write(out, write);
    }

    pub(crate) fn serialize_segments(&self, out: &mut Output<'_>)
    where
        T: Serialize,
    {
        self.write_segments(out, |row, out| out.serialize(row));
    }
}

impl<T: Record> Index<RecordId> for Records<T> {
    type Output = T;

    fn index(&self, id: RecordId) -> &T {
        self.rows.get(id).expect("an id names a record")
    }
}

impl<T: Record> IndexMut<RecordId> for Records<T> {
    fn index_mut(&mut self, id: RecordId) -> &mut T {
        let row = self.cache_mut(id);
        row.clear_cache();
        row
    }
}

impl<T> Default for Records<T> {
    fn default() -> Records<T> {
        Records {
            rows: Tree::default(),
            len: 0,
            indexes: OnceLock::new(),
        }
    }
}

impl<T: Record> Extend<T> for Records<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, rows: I) {
        for row in rows {
            self.push(row);
        }
    }
}

impl<T: Record> FromIterator<T> for Records<T> {
    fn from_iter<I: IntoIterator<Item = T>>(rows: I) -> Records<T> {
        let mut records = Records::default();
        records.extend(rows);
        records
    }
}

impl<T: Record + PartialEq> PartialEq for Records<T> {
    fn eq(&self, other: &Records<T>) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<T: Record + std::fmt::Debug> std::fmt::Debug for Records<T> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_list().entries(self.iter()).finish()
    }
}

impl<T: Record + Serialize> Serialize for Records<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut sequence = serializer.serialize_seq(Some(self.len))?;
        self.iter()
            .try_for_each(|row| sequence.serialize_element(row))?;
        sequence.end()
    }
}

impl<'de, T: Record + Deserialize<'de>> Deserialize<'de> for Records<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Records<T>, D::Error> {
        Vec::deserialize(deserializer).map(Records::from_iter)
    }
}

#[cfg(test)]
mod tests {
    use js::segments::SegmentCache;

    use super::*;

    #[derive(Clone, Copy, Debug, PartialEq, Serialize)]
    struct Item {
        rank: u64,
        node: HeapId,
    }

    impl Record for Item {
        fn rank(&self) -> u64 {
            self.rank
        }

        fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
            [&mut self.node].into_iter()
        }
    }

    const BY_NODE: &By<Item> = &By {
        number: 0,
        tag_of: |item| {
            let index = item.node.index();
            (!index.is_multiple_of(7)).then_some(Tag {
                group: (index % 3).into(),
                variant: index % 7,
            })
        },
    };

    fn check(records: &Records<Item>, model: &[Item], group: u64) {
        let tagged = |wanted: &dyn Fn(Tag) -> bool| -> Vec<&Item> {
            let items = model.iter();
            items
                .filter(|item| (BY_NODE.tag_of)(item).is_some_and(wanted))
                .collect()
        };
        let tags = records.variants(BY_NODE, group);
        for tag in &tags {
            let expected = tagged(&|other| other == *tag);
            assert!(!expected.is_empty());
            let found = records.tagged(BY_NODE, *tag).map(|(_, item)| item);
            assert!(found.eq(expected.iter().copied()));
            let found = records.tagged_before(BY_NODE, *tag, RecordId::END);
            assert!(found.eq(expected.into_iter().rev()));
        }
        let found = records.tagged_any(BY_NODE, tags, RecordId::FIRST);
        assert!(
            found
                .map(|(_, item)| item)
                .eq(tagged(&|tag| tag.group == group))
        );
    }

    #[test]
    fn searches_and_the_encoding_agree_with_a_vector_after_every_change() {
        let (mut records, mut model) = (Records::<Item>::default(), Vec::<Item>::new());
        let mut cache = SegmentCache::default();
        for round in 1..900_u32 {
            let before = records.clone();
            let (node, rank) = (HeapId::new(round, false), u64::from(round * 37 % 101));
            let at = (round * round) as usize % model.len().max(1);
            let id = records.entries().nth(at).map(|(id, _)| id);
            match (round % 4, id) {
                (0, Some(id)) => (records[id].node, model[at].node) = (node, node),
                (remainder, Some(id)) if remainder == 1 || round > 500 => {
                    assert_eq!(records.remove(id), model.remove(at));
                }
                _ => {
                    records.insert(Item { rank, node }, |item| item.rank);
                    model.insert(
                        model.partition_point(|item| item.rank <= rank),
                        Item { rank, node },
                    );
                }
            }
            check(&records, &model, u64::from(round % 3));
            // A commit renumbers the nodes of its turn.
            let mut roots = Vec::new();
            records.add_roots(&mut roots, round);
            for root in roots
                .into_iter()
                .chain(model.iter_mut().map(|item| &mut item.node))
            {
                if *root == node {
                    *root = HeapId::new(round - 1, false);
                }
            }
            drop(before);
            check(&records, &model, u64::from(round % 3));
            let mut out = Output::segmented(&mut cache);
            records.serialize_segments(&mut out);
            let bytes = postcard::to_allocvec(&model).unwrap();
            assert_eq!(out.into_segments().concat(), bytes);
            assert_eq!(postcard::to_allocvec(&records).unwrap(), bytes);
        }
    }
}
